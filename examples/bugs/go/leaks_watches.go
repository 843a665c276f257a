package main

import (
	"context"
	"time"
)

// leaksWatches reads the settings, waits for a change, and reads them again. The bug: it never cancels the watch that it opens for each
// wait.
func leaksWatches(e *etcd, bug bool) {
	e.repeat(0, func(ctx context.Context) error {
		if err := e.read(ctx); err != nil {
			return err
		}
		wait, cancel := context.WithCancel(context.Background())
		defer time.AfterFunc(silence, cancel).Stop()
		response, open := <-e.watch(wait)
		if !bug {
			cancel()
		}
		if !open {
			return errSilent
		}
		return response.Err()
	})
}
