package record

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
)

func TestDroppedFactPostponesRecovery(t *testing.T) {
	busy := Subject{Name: "busy"}
	quiet := Subject{Name: "quiet"}
	for name, c := range map[string]struct{ back, deleted, want time.Duration }{
		"the view never recovers if the dropped entry never returns": {want: -1},
		"the view recovers when the dropped entry returns":           {back: 9 * time.Second, want: 8 * time.Second},
		"the view recovers when etcd deletes the dropped entry":      {deleted: 7 * time.Second, want: 6 * time.Second},
		"the recovery is not postponed if etcd had deleted the entry before the view dropped it": {
			deleted: 3 * time.Second, want: time.Second,
		},
	} {
		r := Empty()
		r.Timing = bound.Production()
		r.End = time.Minute
		r.Tenures = []Tenure{{Cluster: "alpha", To: -1}}
		commit := func(at time.Duration, s Subject, value string) {
			r.Commits = append(r.Commits, Commit{Cluster: "alpha", Begun: at, At: at, Subject: s, Value: value})
		}
		show := func(at time.Duration, s Subject, value string) {
			r.Views = append(r.Views, View{Cluster: "alpha", At: at, Changes: []Change{{Subject: s, Value: value}}})
		}

		commit(0, quiet, "1")
		show(0, quiet, "1")
		commit(2*time.Second, busy, "1")
		show(2*time.Second, busy, "1")
		show(4*time.Second, quiet, "")
		if c.back > 0 {
			show(c.back, quiet, "1")
		}
		if c.deleted > 0 {
			commit(c.deleted, quiet, "")
		}

		took, ok := r.Recovery("alpha", time.Second)
		require.Equal(t, c.want >= 0, ok, name)
		require.Equal(t, max(c.want, 0), took, name)
	}
}
