package bench

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

func TestRereadsCountReadsOfAllKeys(t *testing.T) {
	type reads = []delivery.Update
	read := func(key, end string, values int) delivery.Update {
		return delivery.Update{Range: delivery.Range{Key: key, End: end}, Values: values}
	}
	a := read("a/", "a0", 30)
	b := read("b/", "b0", 10)
	firstPage := read("a/", "a/5\x00", 15)
	lastPage := read("a/5\x00", "a0", 15)
	single := read("config", "", 1)
	during := trouble.Span{From: time.Second, To: time.Minute}

	for _, c := range []struct {
		name           string
		watched, again reads
		delay          time.Duration
		want           float64
	}{
		{name: "all prefixes", watched: reads{a, b}, again: reads{a, b}, want: 1},
		{name: "the smaller prefix", watched: reads{a, b}, again: reads{b}, want: 0.25},
		{name: "pages", watched: reads{a}, again: reads{firstPage, lastPage}, want: 1},
		{name: "probes", watched: reads{a}, again: reads{firstPage, read("a/1", "", 1)}},
		{name: "no values, or only the newest", watched: reads{a}, again: reads{read("a/", "a0", 0)}},
		{name: "keys that it does not follow", watched: reads{a}, again: reads{a, b}, want: 1},
		{name: "its own key", watched: reads{a, single}, again: reads{single}},
		{name: "its only key", watched: reads{single}, again: reads{single}, want: 1},
		{name: "after the measurement", watched: reads{a}, again: reads{a}, delay: time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			log := delivery.New()
			for _, u := range c.watched {
				log.Updates = append(log.Updates, u)
				log.RecordWatch(1, delivery.Start{Range: u.Range})
			}
			for _, u := range c.again {
				u.At = during.From + c.delay
				log.Updates = append(log.Updates, u)
			}
			require.Equal(t, c.want, rereads(log, during))
		})
	}
	require.Negative(t, rereads(nil, during), "no traffic was seen")
}

// Most seeds end as soon as the view is fresh, so a mean would hide a reread that comes a little later.
func TestSummaryHasTheMostRereads(t *testing.T) {
	s := Series{Measured: []Measurement{{Rereads: 1}, {}, {}}}
	require.Equal(t, 1.0, s.Summary().Rereads)
}
