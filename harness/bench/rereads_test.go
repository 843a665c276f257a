package bench

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

func TestRereadsCountReadsOfAllKeys(t *testing.T) {
	type ranges = []delivery.Range
	a := delivery.Range{Key: "a/", End: "a0"}
	b := delivery.Range{Key: "b/", End: "b0"}
	firstPage := delivery.Range{Key: "a/", End: "a/5\x00"}
	lastPage := delivery.Range{Key: firstPage.End, End: a.End}
	single := delivery.Range{Key: "config"}
	during := trouble.Span{From: time.Second, To: time.Minute}

	for _, c := range []struct {
		name          string
		watched, read ranges
		source        delivery.Source
		at            time.Duration
		want          float64
	}{
		{name: "all prefixes", watched: ranges{a, b}, read: ranges{a, b}, want: 1},
		{name: "one of two prefixes", watched: ranges{a, b}, read: ranges{b}, want: 0.5},
		{name: "pages", watched: ranges{a}, read: ranges{firstPage, lastPage}, want: 1},
		{name: "probes", watched: ranges{a}, read: ranges{firstPage, {Key: "a/1"}}},
		{name: "no values", watched: ranges{a}, read: ranges{a}, source: delivery.KeysOnly},
		{name: "keys that it does not follow", watched: ranges{a}, read: ranges{a, b}, want: 1},
		{name: "its own key", watched: ranges{a, single}, read: ranges{single}},
		{name: "its only key", watched: ranges{single}, read: ranges{single}, want: 1},
		{name: "after the measurement", watched: ranges{a}, read: ranges{a}, at: time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			log := delivery.New()
			for _, keys := range c.watched {
				log.RecordDelivery(1, keys, 1, delivery.Read)
				log.RecordWatch(1, delivery.Start{Range: keys})
			}

			log.Advance(during.From+c.at, 1, false)
			for _, keys := range c.read {
				log.RecordDelivery(1, keys, 2, c.source)
			}
			require.Equal(t, c.want, rereads(log, during))
		})
	}
	require.Negative(t, rereads(nil, during), "no traffic was seen")
}
