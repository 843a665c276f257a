package lab

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
)

// Views is what a manager in any language serves as JSON at its --view URL: what it believes of each cluster now.
type Views = observe.Report

// Promises are what the user declares about a manager in another process, which the lab cannot inspect.
type Promises struct {
	// Within holds the user's limits on staleness and recovery. If it is empty, they are derived for a manager that does not probe its
	// watch.
	Within harness.Limits
	// Poll is the manager's polling interval, or zero if it watches.
	Poll time.Duration
	// Kinds are the kinds of entries that the manager's view contains. If it is empty, the view contains every kind that the workload
	// writes.
	Kinds []string
}

// awaitView blocks until the manager at a URL shows a view of every cluster, or ctx ends. It calls onError after each failed attempt.
func awaitView(ctx context.Context, url string, w *harness.Workload, clusters []string, every time.Duration, onError func(error)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	observe.PollReport(ctx, url, every, observe.ReadReport, func(v Views, err error) {
		if err == nil {
			err = checkComplete(v, w, clusters)
		}
		if err == nil {
			cancel()
			return
		}
		onError(err)
	})
}

// checkComplete returns an error unless there is a view of every cluster, and each shows something if the workload writes anything.
func checkComplete(v Views, w *harness.Workload, clusters []string) error {
	var errs []error
	for _, name := range clusters {
		c, ok := v.Of(name)
		switch {
		case !ok:
			errs = append(errs, fmt.Errorf("the view has no cluster %q", name))
		case len(c.Facts) == 0 && len(c.Keys) == 0 && len(w.Kinds) > 0:
			errs = append(errs, fmt.Errorf("the view of %s shows nothing yet: the workload %s writes below %s; if the client reads "+
				"other keys, name them with --write, or choose another --workload", name, w.Name, strings.Join(w.Prefixes, " and ")))
		default:
			_, err := c.Known(w.Kinds, func(keys map[string]string) map[harness.Subject]string { return w.Facts(keys) })
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
