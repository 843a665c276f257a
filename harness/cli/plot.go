package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/internal/report/chart"
)

// plotFile is the file that --plot names. The zero value draws nothing.
type plotFile struct {
	file   *outFile
	format string
}

// plotFormatsHelp describes the valid names of a plot file.
func plotFormatsHelp() string {
	return "the name must end in ." + strings.Join(chart.Formats(), " or .")
}

// openPlot opens the file of --plot, or returns the zero plotFile if name is empty. Any error is a usage error.
func (o *outputs) openPlot(name string) (plotFile, error) {
	if name == "" {
		return plotFile{}, nil
	}
	format, err := chart.FormatOf(name)
	if err != nil {
		return plotFile{}, fmt.Errorf("--plot: %w", err)
	}
	file, err := o.open("--plot", name)
	if err != nil {
		return plotFile{}, err
	}
	return plotFile{file, format}, nil
}

// draw draws the picture. If paint is nil, it leaves the file unchanged.
func (p plotFile) draw(paint func(to io.Writer, format string) error) error {
	if p.file == nil || paint == nil {
		return nil
	}
	if err := paint(p.file, p.format); err != nil {
		return incompleteError{fmt.Errorf("write the picture to %s: %w", p.file.Name(), err)}
	}
	return nil
}

// plotter returns a function that draws the measured series: nil if nothing was measured.
func (b *benchmark) plotter(list []*series) func(io.Writer, string) error {
	var all []*bench.Series
	for _, s := range list {
		if len(s.Summary().Took) > 0 {
			all = append(all, &s.Series)
		}
	}
	switch {
	case len(all) == 0:
		return nil
	case all[0].Set != nil:
		return func(to io.Writer, format string) error { return chart.Sweep(to, format, all) }
	}
	return func(to io.Writer, format string) error { return chart.Recoveries(to, format, all) }
}
