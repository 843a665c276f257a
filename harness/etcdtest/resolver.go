package etcdtest

import (
	"context"
	"errors"
	"net"
	"sync"
)

// prepareResolvers makes package net create its global channels, which it does at the first lookup. If that were in a bubble, a lookup
// after the bubble would crash the process. It sends no query.
var prepareResolvers = sync.OnceFunc(func() {
	refuse := func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported }
	offline := &net.Resolver{PreferGo: true, Dial: refuse}
	_, _ = offline.LookupHost(context.Background(), "etcdtest.invalid.")     // the channels that guard resolv.conf and nsswitch.conf
	_, _ = new(net.Resolver).LookupPort(context.Background(), "tcp", "http") // the one that limits calls of the C library
})
