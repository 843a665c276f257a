package failover_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/manager/failover"
)

// BenchmarkGet reports the time of a protected client's Get, divided by a plain client's. A serializable read is etcd's fastest, so it
// shows the most overhead.
func BenchmarkGet(b *testing.B) {
	config := startBareCluster(b)
	b.Run("linearizable", func(b *testing.B) { compareGets(b, config) })
	b.Run("serializable", func(b *testing.B) { compareGets(b, config, clientv3.WithSerializable()) })
}

func compareGets(b *testing.B, config clientv3.Config, options ...clientv3.OpOption) {
	plain := &reader{client: connect(b, config)}
	protected := &reader{client: connect(b, failover.Protect(config))}
	readers := []*reader{plain, protected}
	for _, r := range readers {
		_, err := r.client.Get(bounded(b), key) // waits for a connection
		require.NoError(b, err)
	}

	for b.Loop() {
		// In a fixed order, one client could always follow the other to a member that is awake.
		r := readers[rand.IntN(len(readers))]
		began := time.Now()
		_, err := r.client.Get(b.Context(), key, options...)
		r.times = append(r.times, time.Since(began))
		require.NoError(b, err)
	}

	if len(plain.times) == 0 || len(protected.times) == 0 {
		b.Skip("too few reads to compare; raise -benchtime")
	}
	b.ReportMetric(protected.median()/plain.median(), "median-ratio")
	b.ReportMetric(protected.mean()/plain.mean(), "mean-ratio")
}

// reader is a client with the times of its reads.
type reader struct {
	client *clientv3.Client
	times  []time.Duration
}

func (r *reader) median() float64 {
	slices.Sort(r.times)
	return r.times[len(r.times)/2].Seconds()
}

func (r *reader) mean() float64 {
	var sum time.Duration
	for _, d := range r.times {
		sum += d
	}
	return sum.Seconds() / float64(len(r.times))
}
