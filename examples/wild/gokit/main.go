// Command gokit is a service that uses go-kit's sd/etcdv3 as its documentation shows: it registers itself, and follows the instances of
// another service, which it lists over HTTP. examples/programs/go-kit.yaml runs it.
//
//	gokit URL,URL,... ADDRESS
package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-kit/kit/sd"
	"github.com/go-kit/kit/sd/etcdv3"
	"github.com/go-kit/log"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: gokit URL,URL,... ADDRESS")
		os.Exit(2)
	}
	fmt.Fprintln(os.Stderr, serve(strings.Split(os.Args[1], ","), os.Args[2]))
	os.Exit(1)
}

func serve(endpoints []string, address string) error {
	logger := log.NewLogfmtLogger(os.Stderr)
	options := etcdv3.ClientOptions{DialTimeout: 3 * time.Second, DialKeepAlive: 3 * time.Second}
	client, err := etcdv3.NewClient(context.Background(), endpoints, options)
	if err != nil {
		return err
	}
	etcdv3.NewRegistrar(client, etcdv3.Service{Key: "/services/shop/" + address, Value: address}, logger).Register()

	instancer, err := etcdv3.NewInstancer(client, "/services/orders/", logger)
	if err != nil {
		return err
	}
	var orders atomic.Value
	events := make(chan sd.Event)
	go func() {
		for event := range events {
			if event.Err == nil {
				orders.Store(event.Instances)
			}
		}
	}()
	instancer.Register(events)
	return http.ListenAndServe(address, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, orders.Load())
	}))
}
