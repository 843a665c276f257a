package chart

import (
	"fmt"
	"math"
	"strconv"

	"gonum.org/v1/plot"
)

// minSeconds is the lowest value on a duration axis. Shorter durations are drawn at this value.
const minSeconds = 0.01

// maxLabelChars is the number of label characters that fit along a duration axis. Each label is counted as being as long as the longest.
const maxLabelChars = 33

// offScale is the coordinate of a recovery that did not happen.
var offScale = math.Inf(1)

// durationAxis is a logarithmic axis of seconds. Beyond its last number, it has a separate position for values that are [offScale].
type durationAxis struct {
	ticks         []plot.Tick
	offScaleLabel string // empty if no value is off the scale
}

// newDurationAxis returns an axis that covers some values.
func newDurationAxis(values []float64, offScaleLabel string) *durationAxis {
	a := &durationAxis{}
	least := math.Inf(1)
	most := minSeconds
	for _, value := range values {
		if value == offScale {
			a.offScaleLabel = offScaleLabel
			continue
		}
		least = min(least, value)
		most = max(most, value)
	}

	a.ticks = durationTicks(min(least, most), most)
	return a
}

func (a *durationAxis) first() float64 { return a.ticks[0].Value }

func (a *durationAxis) last() float64 { return a.ticks[len(a.ticks)-1].Value }

// at returns the value at a fraction of the axis's length, where 0 is the first tick and 1 is the last.
func (a *durationAxis) at(share float64) float64 {
	return a.first() * math.Pow(a.last()/a.first(), share)
}

// place returns where a value is drawn.
func (a *durationAxis) place(value float64) float64 {
	if value == offScale {
		return a.at(1.14)
	}
	return max(value, minSeconds)
}

// apply sets the range and the ticks of a plot's axis. It adds margins that keep all shapes and labels inside the plot. Otherwise gonum
// would pad each panel differently, and the axes would not line up.
func (a *durationAxis) apply(to *plot.Axis) {
	ticks := append(plot.ConstantTicks{}, a.ticks...)
	to.Min = a.at(-0.05)
	to.Max = a.at(1.05)
	if a.offScaleLabel != "" {
		ticks = append(ticks, plot.Tick{Value: a.place(offScale), Label: a.offScaleLabel})
		to.Max = a.at(1.21)
	}

	to.Scale = plot.LogScale{}
	to.Tick.Marker = ticks
}

// durationTicks returns ticks at 0.01, 0.02, 0.05, 0.1 and so on, covering a range. If they are many, only powers of ten have a label.
func durationTicks(least, most float64) []plot.Tick {
	values := roundValues(least, most)

	longest := max(len(tickLabel(values[0])), len(tickLabel(values[len(values)-1])))
	allFit := len(values)*longest <= maxLabelChars

	var ticks []plot.Tick
	for _, value := range values {
		tick := plot.Tick{Value: value}
		isPowerOfTen := fmt.Sprintf("%e", value)[0] == '1'
		if isPowerOfTen || allFit {
			tick.Label = tickLabel(value)
		}
		ticks = append(ticks, tick)
	}
	return ticks
}

func tickLabel(value float64) string { return strconv.FormatFloat(value, 'f', -1, 64) }

// roundValues returns the shortest part of 0.01, 0.02, 0.05, 0.1 and so on that covers a range, but at least two values.
func roundValues(least, most float64) (list []float64) {
	for decade := minSeconds; ; decade *= 10 {
		for _, factor := range []float64{1, 2, 5} {
			value, _ := strconv.ParseFloat(fmt.Sprintf("%.3g", decade*factor), 64)
			if value <= least {
				list = nil
			}
			list = append(list, value)
			if value >= most && len(list) > 1 {
				return list
			}
		}
	}
}
