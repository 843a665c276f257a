package main

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
)

// keepsOldValue indexes the keys by their values, as a registry of addresses does, and serves the values of a key. The bug: when a key
// changes, its old value stays in the index.
func keepsOldValue(e *etcd, bug bool) {
	type entry struct{ value, key string }
	var mu sync.Mutex
	index := map[entry]bool{}
	e.changed = func(key, value string) {
		mu.Lock()
		defer mu.Unlock()
		if !bug || value == "" {
			maps.DeleteFunc(index, func(old entry, _ bool) bool { return old.key == key })
		}
		if value != "" {
			index[entry{value, key}] = true
		}
	}
	serve(func(key string) string {
		mu.Lock()
		defer mu.Unlock()
		var values []string
		for listed := range index {
			if listed.key == key {
				values = append(values, listed.value)
			}
		}
		slices.Sort(values)
		return strings.Join(values, "\n")
	})
	e.repeat(0, func(ctx context.Context) error {
		if err := e.read(ctx); err != nil {
			return err
		}
		mu.Lock()
		clear(index)
		for key, value := range e.settings {
			index[entry{value, key}] = true
		}
		mu.Unlock()
		return e.follow(silence)
	})
}
