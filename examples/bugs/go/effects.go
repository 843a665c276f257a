package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

// serve answers GET /KEY on $PORT, in the background. An empty value is not found.
func serve(lookup func(key string) string) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if value := lookup(r.URL.Path); value != "" {
			_, _ = io.WriteString(w, value)
		} else {
			http.NotFound(w, r)
		}
	})
	go func() { log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), handler)) }()
}

// work does the leader's work in the background, up to the time that was last given to until.
func work() (until func(time.Time)) {
	var end atomic.Pointer[time.Time]
	end.Store(&time.Time{})
	go func() {
		for range time.Tick(500 * time.Millisecond) {
			if time.Now().Before(*end.Load()) {
				log.Println("working as the leader")
			}
		}
	}()
	return func(t time.Time) { end.Store(&t) }
}
