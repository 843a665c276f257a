package proxy

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/soheilhy/cmux"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// This file implements a gRPC proxy in front of an etcd server, so that the harness can intercept calls outside etcd. It terminates TLS,
// and forwards every gRPC call and HTTP request. Begin with [NewServer].
//
//	client ──► Server ── gRPC, past interceptors on either side ──► etcd
//	                  ── all else over HTTP ──► etcd

// Dialer connects to the etcd server. protocol is "h2" for gRPC, and "http/1.1" otherwise.
type Dialer func(ctx context.Context, protocol string) (net.Conn, error)

// ServerOptions configure a proxy.
type ServerOptions struct {
	// Certificates are the proxy's TLS certificates. If it is nil, the proxy serves without TLS.
	Certificates *engine.Certificates
	// Dial connects to the etcd server, with TLS if it requires that.
	Dial Dialer
	// Server holds the interceptors for incoming calls, and Client the ones for forwarded calls.
	Server []grpc.ServerOption
	Client []grpc.DialOption
	// RoundTrip forwards each HTTP request to next, and may change its headers. Nil: requests are forwarded unchanged.
	RoundTrip func(r *http.Request, next http.RoundTripper) (*http.Response, error)
	// Advertise maps each client URL in a MemberList response to the URL that clients should see. If it is nil, the URLs are unchanged.
	Advertise func(url string) string
}

// Server is the proxy. Calls are forwarded as raw bytes, except for the messages that an interceptor reads.
type Server struct {
	options    ServerOptions
	listener   net.Listener
	etcd       *grpc.ClientConn
	grpcServer *grpc.Server
	http       http.Server
	wg         sync.WaitGroup
}

// These limits equal those of etcd's own server, so that clients see the same behaviour through the proxy.
const (
	minPingInterval = 5 * time.Second
	maxRecvSize     = 2 << 20
)

// FastReconnect is a dial option that makes gRPC redial within milliseconds. It is needed because etcd opens its sockets only some time
// after it starts.
var FastReconnect = grpc.WithConnectParams(grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: 5 * time.Millisecond, Multiplier: 1.2, MaxDelay: 25 * time.Millisecond},
	MinConnectTimeout: time.Second,
})

// NewServer starts a proxy on a free loopback port.
func NewServer(o ServerOptions) (*Server, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	f := &Server{options: o, listener: listener}
	// gRPC passes the target's path, "h2", to the dialer, which takes it as the protocol.
	f.etcd, err = grpc.NewClient("passthrough:///h2", append(o.Client,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(o.Dial), FastReconnect,
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(codec{}), grpc.MaxCallRecvMsgSize(math.MaxInt32),
			grpc.MaxCallSendMsgSize(math.MaxInt32)),
	)...)
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	f.grpcServer = grpc.NewServer(append([]grpc.ServerOption{
		grpc.ForceServerCodecV2(codec{}), grpc.UnknownServiceHandler(f.forwardStream),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPingInterval}),
		grpc.MaxRecvMsgSize(maxRecvSize), grpc.MaxSendMsgSize(math.MaxInt32), grpc.MaxConcurrentStreams(math.MaxUint32),
	}, o.Server...)...)
	for _, service := range []grpc.ServiceDesc{
		pb.KV_ServiceDesc, pb.Lease_ServiceDesc, pb.Cluster_ServiceDesc, pb.Maintenance_ServiceDesc, pb.Auth_ServiceDesc,
		v3lockpb.Lock_ServiceDesc, v3electionpb.Election_ServiceDesc,
	} {
		f.register(service)
	}
	f.http.Handler = restoreChunks(f.httpHandler())
	f.http.ErrorLog = discardLog
	if o.Certificates == nil {
		f.servePlain()
	} else if err := f.serveTLS(); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// servePlain serves gRPC and HTTP without TLS. Like serveTLS, it separates the two at the same layer as etcd does, so that clients meet the
// same limits. Without TLS, all HTTP/2 connections go to the gRPC server, which closes the connection of a client that pings too often.
func (s *Server) servePlain() {
	both := cmux.New(s.listener)
	requests, calls := both.Match(cmux.HTTP1()), both.Match(cmux.HTTP2())
	s.Serve(calls)
	// Each Serve returns when the proxy is closed, with an uninformative error.
	s.wg.Go(func() { _ = s.http.Serve(requests) })
	s.wg.Go(func() { _ = both.Serve() })
}

// serveTLS serves gRPC and HTTP over TLS. As in etcd, net/http handles all connections, so there is no limit on a client's pings.
func (s *Server) serveTLS() error {
	info := members.TLSInfo(s.options.Certificates)
	config, err := info.ServerConfig()
	if err != nil {
		return err
	}
	listener, err := transport.NewTLSListener(s.listener, &info)
	if err != nil {
		return err
	}
	others := s.http.Handler
	s.http.TLSConfig, s.http.HTTP2 = config, &http.HTTP2Config{MaxConcurrentStreams: math.MaxInt32}
	s.http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 && strings.Contains(r.Header.Get("Content-Type"), "application/grpc") {
			s.grpcServer.ServeHTTP(w, r)
		} else {
			others.ServeHTTP(w, r)
		}
	})
	s.wg.Go(func() { _ = s.http.Serve(listener) })
	return nil
}

// Serve accepts gRPC calls from another listener, until the proxy is closed.
func (s *Server) Serve(calls net.Listener) { s.wg.Go(func() { _ = s.grpcServer.Serve(calls) }) }

// Address returns where the proxy listens.
func (s *Server) Address() string { return s.listener.Addr().String() }

// Close ends all connections, and blocks until the proxy has fully stopped.
func (s *Server) Close() {
	_ = s.listener.Close()
	_ = s.http.Close()
	s.grpcServer.Stop()
	_ = s.etcd.Close()
	s.wg.Wait()
}

// register routes a service's unary methods through the unary interceptor. Streams need no separate handler.
func (s *Server) register(service grpc.ServiceDesc) {
	unary := grpc.ServiceDesc{ServiceName: service.ServiceName}
	for _, m := range service.Methods {
		method := "/" + service.ServiceName + "/" + m.MethodName
		newRequest, _ := messageConstructors(method)
		forward := func(ctx context.Context, request any) (any, error) { return s.forward(ctx, method, request) }
		handle := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			request := newRequest()
			if err := decode(request); err != nil {
				return nil, err
			}
			if intercept == nil {
				return forward(ctx, request)
			}
			return intercept(ctx, request, &grpc.UnaryServerInfo{FullMethod: method}, forward)
		}
		unary.Methods = append(unary.Methods, grpc.MethodDesc{MethodName: m.MethodName, Handler: handle})
	}
	s.grpcServer.RegisterService(&unary, nil)
}

// forward makes a unary call to etcd.
func (s *Server) forward(ctx context.Context, method string, request any) (any, error) {
	_, newAnswer := messageConstructors(method)
	answer := newAnswer()
	var header, trailer metadata.MD
	err := s.etcd.Invoke(outgoingContext(ctx), method, request, answer, grpc.Header(&header), grpc.Trailer(&trailer))
	_ = grpc.SetHeader(ctx, header) // fails only if the response has already been sent
	_ = grpc.SetTrailer(ctx, trailer)
	if err != nil {
		return nil, err
	}
	if method == pb.Cluster_MemberList_FullMethodName && s.options.Advertise != nil {
		return s.rewriteMemberList(answer.(*frame))
	}
	return answer, nil
}

// rewriteMemberList returns the member list with the addresses that clients are to use.
func (s *Server) rewriteMemberList(answer *frame) (*frame, error) {
	var list pb.MemberListResponse
	if err := proto.Unmarshal(answer.bytes, &list); err != nil {
		return nil, err
	}
	for _, m := range list.GetMembers() {
		for i, url := range m.ClientURLs {
			m.ClientURLs[i] = s.options.Advertise(url)
		}
	}
	var err error
	answer.bytes, err = proto.Marshal(&list)
	return answer, err
}

// messageConstructors returns constructors for a method's messages: typed if an interceptor reads them, frames otherwise.
func messageConstructors(method string) (request, answer func() any) {
	call, read := delivery.CallOf(method)
	if !read {
		raw := func() any { return new(frame) }
		return raw, raw
	}
	return func() any { return call.Request.ProtoReflect().New().Interface() },
		func() any { return call.Response.ProtoReflect().New().Interface() }
}

// forwardStream relays messages between a client and etcd until one of them ends the stream.
func (s *Server) forwardStream(_ any, client grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(client) // always set on a server stream
	newRequest, newAnswer := messageConstructors(method)
	ctx, cancel := context.WithCancel(outgoingContext(client.Context()))
	defer cancel()
	etcd, err := s.etcd.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return err
	}
	// Forward the client's messages until the client ends the stream or forwardStream returns.
	go func() {
		for {
			m := newRequest()
			switch err := client.RecvMsg(m); {
			case errors.Is(err, io.EOF):
				_ = etcd.CloseSend()
				return
			case err != nil:
				cancel()
				return
			case etcd.SendMsg(m) != nil:
				return // the loop below gets the reason from RecvMsg
			}
		}
	}()
	for {
		m := newAnswer()
		if err := etcd.RecvMsg(m); err != nil {
			client.SetTrailer(etcd.Trailer())
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
		if err := client.SendMsg(m); err != nil {
			return err
		}
	}
}

// outgoingContext turns a client's context into the context for a call to etcd, keeping the metadata that the client set.
func outgoingContext(ctx context.Context) context.Context {
	sent, _ := metadata.FromIncomingContext(ctx)
	sent = sent.Copy()
	for _, own := range []string{":authority", "content-type", "user-agent", "grpc-accept-encoding"} {
		delete(sent, own)
	}
	return metadata.NewOutgoingContext(ctx, sent)
}
