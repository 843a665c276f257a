//go:build linux

package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/proxy"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/internal/proc"
)

// incarnation is one lifetime of a member's etcd process, from a start to the next stop.
type incarnation struct {
	member    *member
	process   *proc.Trapped
	syncs     *syncHandler
	grpcProxy *proxy.Server
	log       *logTail
	// workDir is the working directory of etcd, in which it makes its socket files.
	workDir *os.File
	server  members.Server
	status  atomic.Pointer[engine.Status]
	ready   chan struct{} // closed when etcd serves
	killed  atomic.Bool
	// alive is canceled when the process ends. wg tracks the incarnation's goroutines.
	alive context.Context
	wg    sync.WaitGroup
}

// The socket files of a member. etcd wants names that look like a host and a port.
const (
	clientSocket = "client:0"
	peerSocket   = "peer:0"
	rootSocket   = "root:0"

	// These prefixes distinguish etcd's clientSocket and rootSocket from the gRPC proxy's. See swapSockets.
	etcdPrefix, proxyPrefix = "etcd-", "front-"
)

// startProcess starts a process for the member.
func (m *member) startProcess() (r *incarnation, err error) {
	r = &incarnation{member: m, ready: make(chan struct{}), log: &logTail{log: m.Env.Log.Named(m.Name)}}
	home := m.Dir + ".run"
	// etcd 3.4 cannot listen on a leftover socket file
	if err := errors.Join(os.RemoveAll(home), os.MkdirAll(home, 0o700)); err != nil {
		return nil, err
	}
	if r.workDir, err = os.Open(home); err != nil {
		return nil, err
	}
	advertised, err := m.AdvertisedAddress()
	if err != nil {
		return nil, errors.Join(err, r.workDir.Close())
	}
	if err := r.startProxy(); err != nil {
		return nil, errors.Join(err, r.workDir.Close())
	}
	cmd := exec.Command(*m.cluster.binary.Load())
	output := proc.NewLineWriter(r.log.handleLine)
	cmd.Dir, cmd.Stdout, cmd.Stderr = home, output, output
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "ETCD_") }),
		m.etcdEnv(advertised)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL} // etcd is killed if the harness dies
	if r.process, err = proc.StartTrapped(cmd); err != nil {
		r.grpcProxy.Close()
		return nil, errors.Join(fmt.Errorf("start etcd: %w", err), r.workDir.Close())
	}
	if interceptErr := r.process.InterceptErr(); interceptErr != nil {
		m.cluster.interceptErr.Store(&interceptErr)
	}
	alive, end := context.WithCancel(context.Background())
	r.alive = alive
	r.wg.Go(func() {
		<-r.process.Ended()
		end()
	})
	swapped := make(chan struct{})
	r.syncs = handleSyncs(r.process, m.Env.Board, m.Point(point.WALSave), m.Point(point.Apply), swapped)
	r.wg.Go(func() { r.swapSockets(swapped) })
	if r.server.Direct, err = r.direct(); err != nil {
		r.stop()
		return nil, err
	}
	r.server.Status = func() engine.Status { return *r.status.Load() }
	r.wg.Go(r.openToPeers)
	r.wg.Go(r.pollStatus)
	return r, nil
}

// etcdEnv returns the flags of etcd as environment variables, which a script can pass to a server whose flags have other names.
func (m *member) etcdEnv(advertised string) []string {
	state := "new"
	if m.joining {
		state = "existing"
	}
	listen := "unix://" + clientSocket
	var more []string
	if root := m.cluster.root; root != nil {
		listen += ",unixs://" + rootSocket
		files := root.Files()
		more = []string{
			"ETCD_CERT_FILE=" + files.Certificate, "ETCD_KEY_FILE=" + files.Key, "ETCD_TRUSTED_CA_FILE=" + files.ClientAuthority,
			"ETCD_CLIENT_CERT_AUTH=true",
		}
	}
	return append([]string{
		"ETCD_NAME=" + m.Name, "ETCD_DATA_DIR=" + m.Dir,
		"ETCD_LISTEN_CLIENT_URLS=" + listen, "ETCD_ADVERTISE_CLIENT_URLS=" + members.Scheme(m.Env.Certificates) + "://" + advertised,
		"ETCD_LISTEN_PEER_URLS=unix://" + peerSocket, "ETCD_INITIAL_ADVERTISE_PEER_URLS=" + m.PeerURL,
		"ETCD_INITIAL_CLUSTER=" + m.cluster.InitialCluster(), "ETCD_INITIAL_CLUSTER_STATE=" + state,
		"ETCD_INITIAL_CLUSTER_TOKEN=" + m.Cluster,
		fmt.Sprintf("ETCD_HEARTBEAT_INTERVAL=%d", m.Env.Timing.Heartbeat.Milliseconds()),
		fmt.Sprintf("ETCD_ELECTION_TIMEOUT=%d", m.Env.Timing.Election.Milliseconds()),
		// Sync the database after every entry, so that a hung sync blocks the very next entry. By default etcd batches for 100 ms.
		"ETCD_BACKEND_BATCH_LIMIT=1",
		fmt.Sprintf("ETCD_BCRYPT_COST=%d", members.BcryptCost), "ETCD_LOGGER=zap", "ETCD_LOG_OUTPUTS=stderr",
		"ETCD_UNSUPPORTED_ARCH=" + runtime.GOARCH, // etcd 3.4 refuses to start on arm64 without this
	}, more...)
}

// dialer connects to one of etcd's socket files.
func (i *incarnation) dialer(socket string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, _ string) (conn net.Conn, err error) {
		home, err := i.workDir.SyscallConn()
		if err != nil {
			return nil, err
		}
		// gRPC may still dial after the member has stopped. Control keeps the directory's descriptor open during the dial, so that the path
		// cannot refer to a reused descriptor.
		if ended := home.Control(func(fd uintptr) {
			conn, err = (&net.Dialer{}).DialContext(ctx, "unix", shortPath(fd, socket))
		}); ended != nil {
			return nil, ended
		}
		return conn, err
	}
}

// startProxy starts the gRPC proxy. It also listens for etcd's gateway, which turns JSON API requests into gRPC calls.
func (i *incarnation) startProxy() (err error) {
	m := i.member
	intercepted := rpc.Member{Board: m.Env.Board, Recorder: m.Env.Recorder, Cluster: m.Cluster, Name: m.Name}
	if i.grpcProxy, err = proxy.NewServer(proxy.ServerOptions{
		Certificates: m.Env.Certificates, Dial: i.dialer(etcdPrefix + clientSocket),
		Server: members.Intercept(m.Env, m.Name, intercepted.ServerOptions()),
	}); err != nil {
		return err
	}
	for _, socket := range m.clientSockets() {
		l, err := net.Listen("unix", shortPath(i.workDir.Fd(), proxyPrefix+socket))
		if err == nil && socket == rootSocket {
			files := m.cluster.root.Files()
			l, err = transport.NewTLSListener(l, &transport.TLSInfo{CertFile: files.Certificate, KeyFile: files.Key})
		}
		if err != nil {
			i.grpcProxy.Close()
			return fmt.Errorf("listen for etcd's gateway: %w", err)
		}
		i.grpcProxy.Serve(l)
	}
	return nil
}

// clientSockets returns the sockets on which etcd listens for clients. Its gateway may call any of them.
func (m *member) clientSockets() []string {
	if m.cluster.root == nil {
		return []string{clientSocket}
	}
	return []string{clientSocket, rootSocket}
}

// swapSockets waits until etcd listens on its client sockets, renames them, and moves the gRPC proxy's sockets to the original names. Then
// it closes swapped. etcd's JSON gateway dials the original names, so its calls go through the proxy and its failpoints. The gateway cannot
// dial too early, because etcd first opens its data, and the syncs for that are held until swapped is closed.
func (i *incarnation) swapSockets(swapped chan struct{}) {
	defer close(swapped)
	for _, socket := range i.member.clientSockets() {
		if !i.pollUntil(func() bool {
			return os.Rename(shortPath(i.workDir.Fd(), socket), shortPath(i.workDir.Fd(), etcdPrefix+socket)) == nil
		}) {
			return
		}
		if err := os.Rename(shortPath(i.workDir.Fd(), proxyPrefix+socket), shortPath(i.workDir.Fd(), socket)); err != nil {
			panic(err) // impossible: startProxy has made the file, and the directory is ours
		}
	}
}

// pollUntil polls until the condition holds. It returns false if the process ends first.
func (i *incarnation) pollUntil(cond func() bool) bool {
	return runstate.PollUntil(i.alive, 2*time.Millisecond, cond) == nil
}

// direct creates the harness's own client, which connects straight to etcd's socket and so bypasses network faults.
func (i *incarnation) direct() (engine.Direct, error) {
	socket, config := etcdPrefix+clientSocket, clientv3.Config{Endpoints: []string{"http://" + i.member.Name}, Logger: zap.NewNop()}
	if root := i.member.cluster.root; root != nil {
		socket, config.Endpoints, config.TLS = etcdPrefix+rootSocket, []string{"https://127.0.0.1"}, root.Client()
	}
	config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(i.dialer(socket)), proxy.FastReconnect}
	c, err := clientv3.New(config)
	if err != nil {
		return engine.Direct{}, err
	}
	conn := c.ActiveConnection()
	return engine.Direct{Client: c, Leases: pb.NewLeaseClient(conn), Maintenance: pb.NewMaintenanceClient(conn)}, nil
}

// pollStatus polls etcd's status until the process ends. While etcd does not respond, for example because a database sync hangs, the last
// status is kept.
func (i *incarnation) pollStatus() {
	timing := i.member.Env.Timing
	runstate.Poll(i.alive, timing.Heartbeat, func() {
		ctx, cancel := context.WithTimeout(i.alive, timing.Election)
		s, err := i.server.Direct.Maintenance.Status(ctx, &pb.StatusRequest{}, grpc.WaitForReady(true))
		cancel()
		if err == nil {
			first := i.status.Swap(&engine.Status{
				Up: true, ID: s.Header.GetMemberId(), Leader: s.GetLeader(), Term: s.GetRaftTerm(), Applied: s.GetRaftAppliedIndex(),
			}) == nil
			if first {
				i.member.Serving.Store(&i.server)
				close(i.ready)
			}
		}
	})
}

// openToPeers lets peers connect to this member once its etcd responds to peer requests. etcd listens before it can respond, and each
// founding member spends up to 1.5 s checking with the others whether the cluster already exists. If peers could connect earlier, members
// that start together would wait for each other.
func (i *incarnation) openToPeers() {
	client := http.Client{Timeout: i.member.Env.Timing.Election, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return i.dialer(peerSocket)(ctx, "")
		},
	}}
	answers := func() bool {
		request, err := http.NewRequestWithContext(i.alive, http.MethodGet, "http://peer/version", nil)
		if err != nil {
			panic(err) // the request is a constant
		}
		response, err := client.Do(request)
		if err == nil {
			_ = response.Body.Close()
		}
		return err == nil
	}
	if i.pollUntil(answers) {
		i.member.proxies.Peers.SetUpstream(shortPath(i.workDir.Fd(), peerSocket))
	}
}

// stop kills the process and blocks until nothing of the incarnation is left.
func (i *incarnation) stop() {
	i.killed.Store(true)
	i.process.Kill()
	i.wg.Wait()
	i.syncs.wait()
	i.grpcProxy.Close()
	if i.server.Direct.Client != nil {
		_ = i.server.Direct.Close() // Close only returns the error of the client's canceled context
	}
	_ = i.workDir.Close()
}

// exitError returns why etcd exited.
func (i *incarnation) exitError() error {
	err := fmt.Errorf("etcd exited (%w): %s", i.process.ExitError(), i.log.exitReason())
	if i.syncs.failed.Load() {
		err = fmt.Errorf("%w: %w", err, point.ErrFailed)
	}
	return err
}
