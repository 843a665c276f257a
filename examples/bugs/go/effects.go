package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

// serve starts an HTTP server on $PORT that responds to GET /KEY with lookup's value, or with 404 if that value is empty.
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

// work starts a goroutine that logs the leader's work twice a second, until the deadline most recently passed to the returned function.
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
