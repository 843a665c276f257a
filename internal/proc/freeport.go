package proc

import (
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
)

// Programs get ports below the ephemeral range, so that the kernel does not hand one out before its program listens on it. Each process
// starts at a different offset.
const (
	firstPort = 15000
	portCount = 15000
)

var portsTried atomic.Int64

// FreePorts returns n distinct unused ports.
func FreePorts(n int) (ports []int, err error) {
	for range portCount {
		if len(ports) == n {
			return ports, nil
		}
		port := firstPort + (64*os.Getpid()+int(portsTried.Add(1)))%portCount
		l, listenErr := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if listenErr != nil {
			err = listenErr
			continue
		}
		_ = l.Close()
		ports = append(ports, port)
	}
	return nil, fmt.Errorf("find a free port: %w", err)
}

// RefusingAddress returns a loopback address that refuses connections. Its port is reserved for as long as this process lives, so the
// kernel does not hand it out to another server.
var RefusingAddress = sync.OnceValues(func() (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("reserve a port: %w", err)
	}
	defer listener.Close()

	address := listener.Addr().String()
	if reservation.client, err = net.Dial("tcp", address); err == nil {
		reservation.server, err = listener.Accept()
	}
	if err != nil {
		return "", fmt.Errorf("reserve a port: %w", err)
	}
	return address, nil
})

// reservation is a connection to the port of RefusingAddress. It keeps the port in use after the listener is closed.
var reservation struct{ client, server net.Conn }
