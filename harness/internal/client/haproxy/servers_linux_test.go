package haproxy

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/net/dns/dnsmessage"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/binaries"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var etcdVersion = flag.String("etcd", "3.5.21", "the version of etcd for -all, or the absolute path of a binary")

// server is a process of etcd or HAProxy.
type server struct {
	*os.Process
	address string // the address that clients connect to
	logFile string
}

func startServer(t *testing.T, address, path string, args ...string) *server {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()

	cmd := exec.CommandContext(t.Context(), path, args...)
	cmd.Stderr = log
	require.NoError(t, cmd.Start())

	s := &server{Process: cmd.Process, address: address, logFile: log.Name()}
	t.Cleanup(func() {
		// Wait returns an error, because the end of the test's context has killed the process.
		_ = cmd.Wait()
		if t.Failed() {
			output := s.output(t)
			t.Logf("%s at %s:\n%s", path, address, output[max(0, len(output)-2000):])
		}
	})

	return s
}

func (s *server) output(t *testing.T) string {
	text, err := os.ReadFile(s.logFile)
	require.NoError(t, err)

	return string(text)
}

func (s *server) awaitOutput(t *testing.T, text string) {
	t.Helper()
	testutil.Eventually(t, text, func() bool { return strings.Contains(s.output(t), text) })
}

func (s *server) freeze(t *testing.T) { require.NoError(t, s.Signal(syscall.SIGSTOP)) }

func freeAddress(t *testing.T) string {
	ports, err := proc.FreePorts(1)
	require.NoError(t, err)

	return fmt.Sprint("127.0.0.1:", ports[0])
}

func etcdPath(t *testing.T) string {
	if filepath.IsAbs(*etcdVersion) {
		return *etcdVersion
	}

	store, err := binaries.UserStore()
	require.NoError(t, err)
	if !store.Has(*etcdVersion) {
		_, err = store.Build(t.Context(), *etcdVersion, nil)
		require.NoError(t, err)
	}

	return store.Path(*etcdVersion)
}

// startMember starts an etcd member whose name is its peer address. peers lists the peer addresses of all members.
func startMember(t *testing.T, clientURL, peer string, peers []string, flags ...string) *server {
	var cluster []string
	for _, p := range peers {
		cluster = append(cluster, p+"=http://"+p)
	}

	args := []string{
		"--name", peer, "--data-dir", t.TempDir(), "--initial-cluster", strings.Join(cluster, ","),
		"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL,
		"--listen-peer-urls", "http://" + peer, "--initial-advertise-peer-urls", "http://" + peer,
	}
	_, address, _ := strings.Cut(clientURL, "://")

	return startServer(t, address, etcdPath(t), append(args, flags...)...)
}

const etcdIsReady = "ready to serve client requests"

// startSingle starts a cluster of one member.
func startSingle(t *testing.T, address string) *server {
	peer := freeAddress(t)
	member := startMember(t, "http://"+address, peer, []string{peer})
	member.awaitOutput(t, etcdIsReady)

	return member
}

// startCluster starts a cluster of three etcd members. It calls flags once for each member to get extra command-line flags.
func startCluster(t *testing.T, scheme string, flags func() []string) (members []*server) {
	peers := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	for _, peer := range peers {
		members = append(members, startMember(t, scheme+"://"+freeAddress(t), peer, peers, flags()...))
	}

	for _, m := range members {
		m.awaitOutput(t, etcdIsReady)
	}

	return members
}

func noFlags() []string { return nil }

// shippedFile is the HAProxy configuration that we ship, haproxy.cfg, with the addresses of a test filled in.
type shippedFile struct {
	text, address string
	dns           *nameServer
}

func fillIn(t *testing.T, m1, m2, m3 string) *shippedFile {
	text, err := os.ReadFile("haproxy.cfg")
	require.NoError(t, err)

	f := &shippedFile{text: string(text), address: freeAddress(t), dns: startNameServer(t)}
	f.replace("127.0.0.1:23790", f.address, "23791", portOf(freeAddress(t)), "parse-resolv-conf", "nameserver test "+f.dns.address,
		"192.0.2.1:2379", m1, "192.0.2.2:2379", m2, "192.0.2.3:2379", m3)

	return f
}

func portOf(address string) string {
	_, port, _ := strings.Cut(address, ":")
	return port
}

func (f *shippedFile) replace(oldAndNew ...string) {
	f.text = strings.NewReplacer(oldAndNew...).Replace(f.text)
}

// spawn starts HAProxy with this configuration, and does not wait until HAProxy listens.
func (f *shippedFile) spawn(t *testing.T, flags ...string) *server {
	path, err := Find()
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), configFile)
	require.NoError(t, os.WriteFile(file, []byte(f.text), 0o600))

	return startServer(t, f.address, path, append([]string{"-db", "-f", file}, flags...)...)
}

// start is like spawn, but blocks until HAProxy accepts connections.
func (f *shippedFile) start(t *testing.T, flags ...string) *server {
	proxy := f.spawn(t, flags...)
	testutil.Eventually(t, "HAProxy listens", func() bool {
		c, err := net.Dial("tcp", f.address)
		return err == nil && c.Close() == nil
	})

	return proxy
}

func (s *server) connect(t *testing.T, config clientv3.Config) *clientv3.Client {
	config.Endpoints = []string{s.address}
	config.Logger = zap.NewNop()
	config.DialTimeout = testutil.Timeout
	client, err := clientv3.New(config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })

	return client
}

func (s *server) client(t *testing.T) *clientv3.Client { return s.connect(t, clientv3.Config{}) }

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Timeout)
	t.Cleanup(cancel)

	return ctx
}

// memberID returns the member that a client is connected to.
func memberID(t *testing.T, client *clientv3.Client) uint64 {
	t.Helper()
	response, err := client.Get(bounded(t), "key", clientv3.WithSerializable())
	require.NoError(t, err)

	return response.Header.MemberId
}

// nameServer is a DNS server for IPv4 addresses.
type nameServer struct {
	address string
	hosts   sync.Map // maps a host name, with its trailing dot, to an IPv4 address of type [4]byte
	silent  atomic.Bool
}

func startNameServer(t *testing.T) *nameServer {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)

	s := &nameServer{address: conn.LocalAddr().String()}
	var serving sync.WaitGroup
	serving.Go(func() { s.serve(conn) })
	t.Cleanup(func() {
		_ = conn.Close()
		serving.Wait()
	})

	return s
}

func (s *nameServer) serve(conn net.PacketConn) {
	query := make([]byte, 512)
	for {
		n, from, err := conn.ReadFrom(query)
		if err != nil {
			return
		}

		response, err := s.response(query[:n])
		if err == nil && !s.silent.Load() {
			_, _ = conn.WriteTo(response, from) // an error is harmless, because HAProxy repeats its DNS query
		}
	}
}

func (s *nameServer) response(query []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil {
		return nil, fmt.Errorf("read a query: %w", err)
	}

	m.Response = true
	question := m.Questions[0]
	ip, found := s.hosts.Load(question.Name.String())
	switch {
	case !found:
		m.RCode = dnsmessage.RCodeNameError
	case question.Type == dnsmessage.TypeA:
		header := dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class}
		m.Answers = []dnsmessage.Resource{{Header: header, Body: &dnsmessage.AResource{A: ip.([4]byte)}}}
	}

	return m.Pack()
}

// requireNoDrop fails if HAProxy stops using a member within a period.
func (s *server) requireNoDrop(t *testing.T, period time.Duration) {
	t.Helper()
	before := len(s.output(t))
	<-time.After(period)
	require.NotRegexp(t, `Server etcd/\S+ is (going )?DOWN`, s.output(t)[before:])
}
