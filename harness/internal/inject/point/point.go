// Package point defines a cluster's failpoints. A failpoint is a named place where the harness can delay, drop or
// fail an operation. [Name] lists the failpoints, and [Board] enables and evaluates them.
//
// The package builds on github.com/pingcap/failpoint. A test, the GO_FAILPOINTS variable and failpoint's own HTTP handler can all enable
// the same failpoints:
//
//	stormwatch/alpha/m1/wal-save            = return("hang")
//	stormwatch/alpha/m1/peer-send/m2        = 30%return("drop")
//	stormwatch/alpha/m1/client-write        = return(250)
//
//	          code that carries traffic or data                         who switches it on
//	   ┌───────────────────────────────────────────┐        ┌─────────────────────────────────┐
//	   │ board.Pass(done, path) ── Decide ─────────┼── ? ───┤ failpoint's registry            │
//	   │        │                                  │        │  test, GO_FAILPOINTS, HTTP,     │
//	   │        └─ waits here, on channels ◄───────┼── heal ┤  board.Throw                    │
//	   └───────────────────────────────────────────┘        └─────────────────────────────────┘
//
// Package failpoint only makes the decision, and any waiting happens in [Board.Pass]. Only the terms return(...) and off are allowed. The
// terms sleep and pause are refused, because package failpoint holds a lock during them that a later Disable needs.
//
// # Overlapping terms
//
// Several faults can use the same failpoint at once. Each fault then makes its own decision about every operation, with its own count and
// probability. Stormwatch combines the decisions as follows:
//
//  1. A reset, or a failure of wal-save, takes effect at once, because it ends the connection or the member.
//  2. Otherwise, the operation waits until the longest delay is over and every hang is healed. A delay counts from the moment when the
//     operation arrived.
//  3. After the wait, the operation is dropped, refused or failed if any fault has decided so. A fault counts if it was active when the
//     operation arrived, or if it is active after the wait. If one fault drops a request's response and another fault fails the request,
//     the request fails.
//
// A fault such as LoseResponse can hit a request only after the failpoints have let it through. A read is the exception, because
// request/N/KIND holds its response.
//
// A fault can also keep an operation from reaching a later failpoint. For example, FailRequest does not see a request that Blackhole holds
// back.
//
// You may have set terms through the library, for example with GO_FAILPOINTS. These terms keep applying while a fault uses the same
// failpoint. However, a count such as 2* starts again when the fault begins, and again when it ends. If you call failpoint.Enable or
// failpoint.Disable during a fault, your call overrides the fault at that failpoint. If a process executes several runs in parallel,
// failpoint.Enable affects only the first run.
//
// # Abandoned requests
//
// Some failpoints hold whole requests before the member receives them: unary/METHOD, request/N/KIND, watch-create, progress-request and
// lease-keepalive. If the client ends the call or the stream meanwhile, etcd does not carry the held request out.
//
// The other failpoints know nothing about calls, so etcd may carry out a request after its client has given up. For example, client-read
// holds bytes as a slow network does, and the client's cancellation arrives behind its request.
package point

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Name identifies a failpoint within a member, such as "wal-save" or "peer-send/m2". It is the last part of the failpoint's [Path].
type Name string

// The fault points. Some names take a suffix: a peer (see [PeerSend] and [PeerRecv]), a manager's number (see [Name.Of]), or a watched key
// (see [Name.OfKey]). "make docs" copies the comments below to docs/reference/failpoints.md.
const (
	// WALSave is evaluated before entries and hard state are written to the raft log. A delay simulates a slow disk, and a hang simulates a
	// hung disk. If the write fails, etcd exits, and that server writes nothing more.
	WALSave Name = "wal-save"
	// Apply is evaluated before each committed entry is applied. A delay simulates a slow backend, as during a long compaction, and a hang
	// simulates a backend that makes no progress. The raft loop keeps running meanwhile.
	Apply Name = "apply"
	// Resolve is evaluated for each look-up of the member's host name. With refuse, the look-up finds no such host. Members have host names
	// only on the virtual engine.
	Resolve Name = "resolve"
	// ClientAccept is evaluated for each new client connection. With refuse, the connection is closed at once. With hang, it gets no
	// answer.
	ClientAccept Name = "client-accept"
	// ClientRead is evaluated for bytes from clients to the member.
	ClientRead Name = "client-read"
	// ClientWrite is evaluated for bytes from the member to clients.
	ClientWrite Name = "client-write"
	// ProgressRequest is evaluated for each progress request of a watch, before the member receives it. Later requests on the
	// stream wait behind it.
	ProgressRequest Name = "progress-request"
	// ProgressResponse is evaluated for each progress response, before the client receives it. Events do not wait behind it.
	ProgressResponse Name = "progress-response"
	// WatchEvent is evaluated for each watch response with events, before the client receives it. If the watch is cancelled, its held
	// events are lost.
	WatchEvent Name = "watch-event"
	// WatchCreate is evaluated for each request to create a watch, before the member receives it. Later requests on the stream wait behind
	// it.
	WatchCreate Name = "watch-create"
	// LeaseKeepAlive is evaluated for each request to keep a lease alive, before the member receives it.
	LeaseKeepAlive Name = "lease-keepalive"

	// peerSend is evaluated for the member's raft traffic to a peer.
	peerSend = "peer-send"
	// peerRecv is evaluated for the member's raft traffic from a peer.
	peerRecv = "peer-recv"
	// unary is evaluated for each call of a unary gRPC method. With delay or hang, the request is held back. With fail, the request is
	// refused. With drop, the member carries out the request, but the response is lost.
	unary = "unary"
	// request is evaluated for each request of one kind from one instance of the client. With refuse, the request is refused. With drop,
	// the request is applied, but the client gets a timeout. With fail, the request times out. With delay or hang, the request is applied
	// late. A delayed read is instead carried out at once and answered late, so that keys can change before the client opens its watch. For
	// a watch, the failpoint is evaluated for each response with events. There, reset ends the stream, and fail compacts the cluster and
	// cancels the watch.
	request = "request"
)

// Of returns the variant of a client failpoint that affects only one manager, numbered from 1. That manager's connections also pass through
// the failpoint for all clients.
func (n Name) Of(manager int) Name { return n + Name("/"+strconv.Itoa(manager)) }

// OfKey returns the variant of the [WatchEvent] failpoint that affects only the watches on one key or prefix. Their events also pass
// through the failpoint for all watches.
func (n Name) OfKey(key string) Name { return n + Name("/"+key) }

// Managers is the number of managers in a run that can have their own client failpoints.
const Managers = 4

// Manager is the inverse of [Name.Of]. For "client-read/2" it returns "client-read" and 2. For any other kind of name it returns n and 0.
func (n Name) Manager() (of Name, manager int) {
	base, number, found := strings.Cut(string(n), "/")
	if !found || !isClient(Name(base)) {
		return n, 0
	}
	manager, err := strconv.Atoi(number)
	if err != nil || manager < 1 || manager > Managers || number != strconv.Itoa(manager) {
		return n, 0
	}
	return Name(base), manager
}

func isClient(n Name) bool { return n == ClientAccept || n == ClientRead || n == ClientWrite }

// Unary returns the failpoint for one of etcd's unary gRPC methods, such as "Txn"; [Methods] lists them. Delay and hang hold the request
// before the member executes it, fail rejects it, and drop loses the response after the member has executed it.
func Unary(method string) Name { return Name(unary + "/" + method) }

// Method returns the method of a failpoint that [Unary] returned. ok is false for other failpoints.
func (n Name) Method() (method string, ok bool) { return strings.CutPrefix(string(n), unary+"/") }

// PeerSend returns the failpoint for a member's raft traffic to the named peer.
func PeerSend(peer string) Name { return Name(peerSend + "/" + peer) }

// PeerRecv returns the failpoint for a member's raft traffic from the named peer.
func PeerRecv(peer string) Name { return Name(peerRecv + "/" + peer) }

// Peers returns the sender and the receiver of the raft traffic that passes a peer failpoint of the member. ok is false for other
// failpoints.
func (n Name) Peers(member string) (from, to string, ok bool) {
	if peer, found := strings.CutPrefix(string(n), peerSend+"/"); found {
		return member, peer, true
	}
	if peer, found := strings.CutPrefix(string(n), peerRecv+"/"); found {
		return peer, member, true
	}
	return "", "", false
}

// Path is the full name of a failpoint in the registry of package failpoint. [Board.Path] makes it.
type Path string

// Kind is the action that a failpoint takes on an operation, such as a message, a write or a new connection.
type Kind int

const (
	// Pass lets the operation through. The failpoint is disabled, or its probability or count did not apply this time.
	Pass Kind = iota
	// Drop discards the data. A byte stream cannot have a gap, so on a connection all later data is discarded too, and the connection is
	// cut when the failpoint is healed.
	Drop
	// Delay lets the operation through after some time.
	Delay
	// Hang blocks the operation until the failpoint is healed.
	Hang
	// Refuse rejects a new connection, a host name lookup or a request.
	Refuse
	// Reset cuts the connection at once, with a TCP reset where there is TCP.
	Reset
	// Fail returns an error. A write to the raft log fails with [ErrFailed], and a request fails with etcd's timeout error.
	Fail
	// Abandoned is not a decision of a failpoint, but a result of [Operation.Wait]: the operation's caller has left while a failpoint held
	// the operation. It must not be carried out, or a caller could get past a hang or a drop by giving up.
	Abandoned
)

// ErrFailed is the error of a write that a failpoint made fail.
var ErrFailed = errors.New("input/output error from a fault point")

var kindNames = map[Kind]string{
	Pass: "pass", Drop: "drop", Delay: "delay", Hang: "hang", Refuse: "refuse", Reset: "reset", Fail: "fail", Abandoned: "abandoned",
}

func (k Kind) String() string { return kindNames[k] }

// Decision is the result of evaluating a failpoint once.
type Decision struct {
	Kind  Kind
	Delay time.Duration // only for Kind Delay
	// Jitter is the maximum random time added to Delay. It is drawn each time.
	Jitter time.Duration
}

// Longest returns the longest delay that the decision can yield.
func (d Decision) Longest() time.Duration { return d.Delay + d.Jitter }

// Stops reports whether the decision lets nothing through.
func (d Decision) Stops() bool { return d.Kind != Pass && d.Kind != Delay }

// Terms returns the decision as failpoint terms for [Board.Throw].
func (d Decision) Terms() string {
	value := d.Kind.String()
	if d.Kind == Delay {
		value = d.Delay.String()
	}
	if d.Jitter > 0 {
		value += "+" + d.Jitter.String()
	}
	return fmt.Sprintf("return(%q)", value)
}
