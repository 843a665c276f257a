package chart

import (
	"encoding/xml"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"gonum.org/v1/plot/vg"

	"github.com/stormwatch/stormwatch/harness/bench"
)

// svgPicture is the part of an SVG file that these tests read.
type svgPicture struct {
	Width string    `xml:"width,attr"`
	Texts []svgText `xml:"g>text"`
	Paths []struct {
		Outline string `xml:"d,attr"`
		Style   string `xml:"style,attr"`
	} `xml:"g>path"`
}

type svgText struct {
	X       float64 `xml:"x,attr"`
	Y       float64 `xml:"y,attr"`
	Length  float64 `xml:"textLength,attr"`
	Style   string  `xml:"style,attr"`
	Content string  `xml:",chardata"`
}

func (t svgText) center() float64 { return t.X + textStyle().Width(t.Content).Points()/2 }

func parseSVG(t *testing.T, text string) (p svgPicture) {
	t.Helper()
	require.NoError(t, xml.Unmarshal([]byte(text), &p))
	require.NotEmpty(t, p.Texts)
	return p
}

// find returns the text elements of the picture whose content equals content.
func (p svgPicture) find(content string) (list []svgText) {
	for _, text := range p.Texts {
		if text.Content == content {
			list = append(list, text)
		}
	}
	return list
}

// countNeverMarks counts the vermilion marks that stand for runs that never recovered, including the mark in the legend.
func (p svgPicture) countNeverMarks() (count int) {
	for _, path := range p.Paths {
		if path.Style == "fill:#D55E00" {
			count++
		}
	}
	return count
}

func seriesOf(name, manager string, took ...time.Duration) *bench.Series {
	s := &bench.Series{Case: bench.Case{Name: name, Fault: name}, Engine: "virtual", Manager: manager}
	for _, one := range took {
		s.Measured = append(s.Measured, bench.Measurement{Took: one, Bound: 12 * time.Second})
	}
	return s
}

func recoveriesPicture(t *testing.T, list ...*bench.Series) svgPicture {
	t.Helper()
	var svg strings.Builder
	require.NoError(t, Recoveries(&svg, "svg", list))
	return parseSVG(t, svg.String())
}

func TestNeverIsDrawnAtRightEdge(t *testing.T) {
	for name, took := range map[string][]time.Duration{
		"draws the mark for never if no run recovers":                    {-1, -1},
		"draws the mark for never if one of three runs does not recover": {time.Second, time.Second, -1},
	} {
		p := recoveriesPicture(t, seriesOf("frozen", "naive", took...))

		require.Len(t, p.find("never"), 1, name)
		require.Greater(t, p.find("never")[0].X, p.find("20")[0].X, name)
		require.Equal(t, 2, p.countNeverMarks(), "%s: want a mark in the row and one in the legend", name)
	}

	require.Zero(t, recoveriesPicture(t, seriesOf("frozen", "reference", time.Second)).countNeverMarks())
}

func TestRecoveryPanelsShareOneAxis(t *testing.T) {
	p := recoveriesPicture(t, seriesOf("fast", "a", 100*time.Millisecond), seriesOf("slow", "a-much-longer-name", 9*time.Second, -1))

	for _, label := range []string{"0.1", "10", "never"} {
		ticks := p.find(label)
		require.Len(t, ticks, 2, label)
		require.InDelta(t, ticks[0].center(), ticks[1].center(), 0.1, label)
	}
}

func TestLateQuantileOfSoakIsDrawn(t *testing.T) {
	require.Len(t, parseSVG(t, soakPicture(t, testSummary())).find("late"), 1)
}

func TestSweepDrawsNeverAtTopEdge(t *testing.T) {
	var svg strings.Builder
	require.NoError(t, Sweep(&svg, "svg", testSeries()[:4]))
	p := parseSVG(t, svg.String())

	require.Len(t, p.find("never"), 1)
	require.Less(t, p.find("never")[0].Y, p.find("10")[0].Y)
	require.Len(t, p.find("naive, p99"), 1)
}

func TestTextFitsWithAnyFont(t *testing.T) {
	long := strings.Repeat("a long name ", 20)
	for name, p := range map[string]svgPicture{
		"the texts of a recoveries chart fit": recoveriesPicture(t, testSeries()[2:]...),
		"a very long title fits":              recoveriesPicture(t, seriesOf(long, "naive", -1)),
		"a very long manager name fits":       recoveriesPicture(t, seriesOf("frozen", long, -1)),
		"the texts of a soak chart fit":       parseSVG(t, soakPicture(t, testSummary())),
	} {
		width, err := vg.ParseLength(p.Width)
		require.NoError(t, err)

		for _, text := range p.Texts {
			require.InDelta(t, textStyle().Width(text.Content).Points(), text.Length, 0.01, "%s: %s", name, text.Content)
			require.Contains(t, text.Style, "sans-serif", "%s: %s", name, text.Content)
			require.GreaterOrEqual(t, text.X, 0.0, "%s: %s", name, text.Content)
			require.Less(t, text.X+1.15*text.Length, width.Points(), "%s: no room for DejaVu Sans in %s", name, text.Content)
		}
	}
}
