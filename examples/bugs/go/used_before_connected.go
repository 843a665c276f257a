package main

import (
	"context"
	"log"
	"sync/atomic"
	"time"
)

// usedBeforeConnected connects to etcd in the background while it opens its database, and then follows the settings. The bug: it takes
// the client without waiting for the connection, so it gets nil if etcd is slower than the database.
func usedBeforeConnected(e *etcd, bug bool) {
	const openDatabase = time.Second
	var shared atomic.Pointer[etcd]
	connected := make(chan struct{})
	go func() {
		defer close(connected)
		for {
			e.connect(e.members...)
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			_, err := e.client.MemberList(ctx)
			cancel()
			if err == nil {
				shared.Store(e)
				return
			}
			log.Println("cannot connect:", err)
			time.Sleep(250 * time.Millisecond)
		}
	}()
	time.Sleep(openDatabase)
	if !bug {
		<-connected
	}
	client := shared.Load()
	client.repeat(0, func(ctx context.Context) error {
		if err := client.read(ctx); err != nil {
			return err
		}
		return client.follow(silence)
	})
}
