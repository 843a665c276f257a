package attend

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// The Prometheus metrics of --metrics. An alert should compare viewAge with knowableAge, because a stale view is not the program's fault if
// the control client could not read newer data either.
var (
	viewAge      = metric("view_age_seconds", "Age of the oldest update that the program does not show yet.", "program")
	knowableAge  = metric("knowable_age_seconds", "Age of the newest data that the control client could read.")
	answering    = metric("program_answers", "Whether the program reports its state, and answers its probe.", "program")
	owners       = metric("owners", "How many programs claim to own it.", "thing")
	probesRun    = metric("probes_total", "How many probes have run.", "program")
	probesFailed = metric("probes_failed_total", "How many probes have failed.", "program")
	allowedAge   = metric("allowed_age_seconds", "How much older a view may be than what could be read.")
)

func metric(name, about string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("stormwatch_"+name, about, append([]string{"cluster"}, labels...), nil)
}

// Describe implements [prometheus.Collector].
func (sess *Session) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{viewAge, knowableAge, answering, owners, allowedAge, probesRun, probesFailed} {
		to <- d
	}
}

// Collect implements [prometheus.Collector].
func (sess *Session) Collect(to chan<- prometheus.Metric) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, append([]string{sess.Cluster}, labels...)...)
	}
	gauge(allowedAge, sess.Within.Seconds())
	old := sess.Now() - sess.lastRead
	// The control client reads once a second, so a last read that is this recent means that current data is available.
	if old < 2*time.Second {
		old = 0
	}
	gauge(knowableAge, old.Seconds())
	for i, m := range sess.monitors {
		if sess.Programs[i].Probe != "" {
			to <- prometheus.MustNewConstMetric(probesRun, prometheus.CounterValue, float64(m.probes), sess.Cluster, strconv.Itoa(i+1))
			to <- prometheus.MustNewConstMetric(probesFailed, prometheus.CounterValue, float64(m.failed), sess.Cluster, strconv.Itoa(i+1))
		}
	}
	if len(sess.windows) == 0 {
		return
	}
	claims := map[string]float64{}
	for i, p := range sess.programs {
		name, answers := strconv.Itoa(i+1), 0.0
		if !sess.unresponsive[i] {
			if sess.monitors[i].last.Error == "" {
				answers = 1
			}
			gauge(viewAge, sess.viewAge(i).Seconds(), name)
			owns, _ := p.Claims(sess.Cluster)
			for _, o := range owns {
				claims[o.Lock.Name]++
			}
		}
		gauge(answering, answers, name)
	}
	for _, t := range sess.Locks {
		gauge(owners, claims[t.Subject.Name], t.Subject.Name)
	}
}

// viewAge returns the age of program i's view. A window counts that age only from its own start, so the oldest window that still observes
// the program decides. The caller holds sess.mu, and there is at least one window.
func (sess *Session) viewAge(i int) time.Duration {
	oldest := slices.IndexFunc(sess.windows, func(w *window) bool { return !w.ended })
	return sess.windows[max(oldest, 0)].managers[i].Age(sess.Cluster)
}

// Serve serves the metrics at an address until stop is called.
func (sess *Session) Serve(address string) (stop func(), err error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--metrics: %w", err)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(sess)
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(listener) // Serve always returns an error once stop closes the server
	}()
	return func() { _ = server.Close(); <-served }, nil
}
