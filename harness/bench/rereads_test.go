package bench

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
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
	during := disruption.Span{From: time.Second, To: time.Minute}

	for _, c := range []struct {
		name           string
		watched, again reads
		delay          time.Duration
		want           float64
	}{
		{name: "counts one reread if both watched prefixes are read again", watched: reads{a, b}, again: reads{a, b}, want: 1},
		{name: "counts a quarter of a reread if 10 of 40 watched keys are read again", watched: reads{a, b}, again: reads{b}, want: 0.25},
		{name: "counts one reread if a prefix is read again in two pages", watched: reads{a}, again: reads{firstPage, lastPage}, want: 1},
		{
			name:    "counts no reread for reads of only a first page or one key of a prefix",
			watched: reads{a}, again: reads{firstPage, read("a/1", "", 1)},
		},
		{name: "counts no reread for a read of a prefix that returns no values", watched: reads{a}, again: reads{read("a/", "a0", 0)}},
		{name: "does not count the read of a prefix that the client does not watch", watched: reads{a}, again: reads{a, b}, want: 1},
		{name: "counts no reread for a single key that is watched beside a prefix", watched: reads{a, single}, again: reads{single}},
		{name: "counts one reread if the only watched key is read again", watched: reads{single}, again: reads{single}, want: 1},
		{name: "counts no reread for a read after the measured period", watched: reads{a}, again: reads{a}, delay: time.Minute},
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

// The summary reports the largest number of rereads of any seed. Most runs end as soon as the view is fresh and so miss a reread that comes
// a little later, which a mean would hide.
func TestSummaryHasTheMostRereads(t *testing.T) {
	s := Series{Measured: []Measurement{{Rereads: 1}, {}, {}}}
	require.Equal(t, 1.0, s.Summary().Rereads)
}
