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

// BenchmarkGet reports the time of a Get with failover.Protect, divided by the time without. A serializable read is etcd's fastest request,
// so the overhead is largest there.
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
		// The first read waits for a connection, so it is not measured.
		_, err := r.client.Get(bounded(b), key)
		require.NoError(b, err)
	}

	for b.Loop() {
		// Pick the client at random. In a fixed order, one client could always reach a member that the other client's read has just woken
		// up, and so seem faster.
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

// reader is an etcd client together with the duration of each of its reads.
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
