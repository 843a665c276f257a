package wire

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"regexp"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// streamHistory adds the messages of a gRPC stream, or of a call to the JSON API, to the client's history. A nil one records nothing.
type streamHistory struct {
	ctx     context.Context
	caller  caller
	method  string
	opening *delivery.Request

	mu       sync.Mutex
	member   string
	hasEnded bool
	waiting  []streamRequest // oldest first; the log limits their number
	served   []streamRequest // the open watches or the renewed leases, which an error of the stream affects
}

// streamRequest is a request on a stream.
type streamRequest struct {
	// topic is what a response has in common with the request: the ID of a lease or an open watch, or one of the constants below.
	topic   int64
	message any
	entry   delivery.Request
	pending *delivery.Request
}

const (
	topicProgress int64 = -1 - iota // the watch ID of a progress response
	topicOther
)

// maxServed limits streamHistory.served.
const maxServed = 256

// newStreamHistory records that the caller begins to open a stream. A separate program's stream is opened by the proxy, so the time that
// this takes is not recorded.
func (c caller) newStreamHistory(ctx context.Context, method string) *streamHistory {
	if !c.hasHistory() {
		return nil
	}
	h := &streamHistory{ctx: ctx, caller: c, method: method, member: c.member(nil)}
	if c.conn == nil {
		h.opening = h.begin(delivery.Request{Method: path.Base(method) + " waits for a connection", Site: c.site()})
	}
	return h
}

// begin records that a request is sent on the stream.
func (h *streamHistory) begin(entry delivery.Request) *delivery.Request {
	entry.Stream = h.method
	return h.caller.begin(entry)
}

// onOpen records that the stream is open, or could not be opened.
func (h *streamHistory) onOpen(err error) {
	switch {
	case h == nil:
	case err == nil:
		h.caller.end(h.opening, delivery.Outcome{Result: "ok", IsRoutine: true})
	case h.caller.conn == nil:
		h.caller.fail(h.opening, "", err)
	default:
		h.caller.fail(h.begin(delivery.Request{Method: path.Base(h.method)}), h.member, err)
	}
}

// send records a message, and sends it on a gRPC stream.
func (h *streamHistory) send(stream grpc.ClientStream, message any) error {
	h.onSend(message)
	err := stream.SendMsg(message)
	if h == nil || err == nil {
		return err
	}

	// The client may never read from the stream again, so the request ends here.
	h.mu.Lock()
	defer h.mu.Unlock()
	if last := len(h.waiting) - 1; last >= 0 && h.waiting[last].message == message {
		h.caller.fail(h.waiting[last].pending, h.member, err)
		h.waiting = h.waiting[:last]
	}
	return err
}

// onRecvMsg records what a gRPC stream's RecvMsg has returned.
func (h *streamHistory) onRecvMsg(stream grpc.ClientStream, response any, err error) {
	if err == nil {
		h.onRecv(response)
	} else if h != nil {
		to, _ := peer.FromContext(stream.Context())
		h.onEnd(h.caller.member(to), err)
	}
}

// onSend records a message that the client is about to send.
func (h *streamHistory) onSend(message any) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	sent := streamRequest{topic: topicOther, message: message, entry: newEntry(h.method, message, h.caller.site())}
	switch r := message.(type) {
	case *pb.LeaseKeepAliveRequest:
		sent.topic = r.GetID()
		h.caller.log(func(l *delivery.Log) {
			// clientv3 renews on a goroutine of its own, long after KeepAlive has returned.
			if grant := l.GrantSite(r.GetID()); sent.entry.Site == "" && grant != "" {
				sent.entry.Site = grant + " (grant)"
			}
		})
	case *pb.WatchRequest:
		switch create := r.GetCreateRequest(); {
		case OfNothing(create):
			sent.entry.Method = "Watch of nothing"
		case create != nil:
			sent.entry = newEntry(h.method, create, sent.entry.Site)
			sent.entry.OpensWatch = true
			if sent.entry.Site == "" && h.caller.conn == nil {
				sent.entry.Site = h.caller.watchSite(h.ctx, create)
			}
		case r.GetProgressRequest() == nil:
			h.endWatch(r.GetCancelRequest().GetWatchId(), nil)
			return
		default:
			// etcd may ignore a progress request, so a response counts for all that wait.
			if i := indexOfTopic(h.waiting, topicProgress); i >= 0 {
				h.caller.log(func(l *delivery.Log) { l.RepeatRequest(h.waiting[i].pending) })
				return
			}
			sent.topic, sent.entry = topicProgress, h.aboutServed("RequestProgress", sent.entry.Site)
		}
	}

	if h.member != "" {
		sent.entry.Members = []string{h.member}
	}
	if sent.pending = h.begin(sent.entry); sent.pending != nil {
		h.waiting = append(h.waiting, sent)
	}
}

// onRecv records a message that the client receives, if it answers a request or ends a watch.
func (h *streamHistory) onRecv(response any) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	// The stream's Context has the member too, but calling it on a live stream would disable gRPC's retries.
	if r, ok := response.(interface{ GetHeader() *pb.ResponseHeader }); ok && h.member == "" {
		h.member = h.caller.Named(r.GetHeader().GetMemberId())
	}

	topic, servedTopic, refusal := topicOther, topicOther, error(nil)
	switch r := response.(type) {
	case *pb.LeaseKeepAliveResponse:
		topic, servedTopic = r.GetID(), r.GetID()
		if r.GetTTL() <= 0 {
			refusal = rpctypes.ErrGRPCLeaseNotFound
		}
	case *pb.WatchResponse:
		servedTopic, refusal = r.GetWatchId(), refusalOf(r)
		if !r.GetCreated() {
			topic = r.GetWatchId()
		}
		if !r.GetCreated() && refusal != nil {
			h.endWatch(r.GetWatchId(), refusal)
			return
		}
	}

	sent, found := take(&h.waiting, topic)
	if !found {
		return
	}
	if watch, _ := sent.message.(*pb.WatchRequest); topic == topicProgress || OfNothing(watch.GetCreateRequest()) {
		h.caller.answer(sent.pending, h.member, sent.message, response) // etcd's refusal is all that a watch of nothing waits for
		return
	}
	take(&h.served, servedTopic)
	if refusal != nil {
		h.caller.fail(sent.pending, h.member, refusal)
		return
	}
	h.caller.answer(sent.pending, h.member, sent.message, response)
	if len(h.served) < maxServed {
		h.served = append(h.served, streamRequest{topic: servedTopic, entry: sent.entry})
	}
}

// statusPrefix matches what etcd puts before some of its reasons for refusing a watch.
var statusPrefix = regexp.MustCompile(`^rpc error: code = \w+ desc = `)

// refusalOf returns why etcd has refused or ended a watch, or nil.
func refusalOf(r *pb.WatchResponse) error {
	if r.GetCompactRevision() > 0 {
		return rpctypes.ErrGRPCCompacted
	}
	if r.GetCancelReason() == "" {
		return nil
	}
	return status.Error(codes.Unknown, statusPrefix.ReplaceAllString(r.GetCancelReason(), ""))
}

// endWatch records the end of an open watch. why is etcd's reason, or nil if the client has ended it. The caller holds h.mu.
func (h *streamHistory) endWatch(id int64, why error) {
	watch, _ := take(&h.served, id)
	if !watch.entry.OpensWatch {
		return
	}
	watch.entry.Method, watch.entry.OpensWatch, watch.entry.EndsWatch = "Watch ends", false, true
	result := "closed"
	if h.hasEnded && h.caller.conn != nil { // the proxy cannot tell who has ended a program's stream
		result = "its stream ended"
	}
	if pending := h.begin(watch.entry); why != nil {
		h.caller.fail(pending, h.member, why)
	} else {
		h.caller.end(pending, delivery.Outcome{Member: h.member, Result: result, IsRoutine: h.caller.isStopping()})
	}
}

// onEnd records that the stream has ended with an error, which is [io.EOF] for a regular end. member may be empty.
func (h *streamHistory) onEnd(member string, err error) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hasEnded = true
	member = cmp.Or(member, h.member)
	for _, sent := range h.waiting {
		h.caller.fail(sent.pending, member, err)
	}

	isIntended := errors.Is(err, io.EOF) || status.Code(err) == codes.Canceled || h.ctx.Err() != nil
	if len(h.served) > 0 && !isIntended {
		site := h.served[0].entry.Site
		if slices.ContainsFunc(h.served, func(r streamRequest) bool { return r.entry.Site != site }) {
			site = ""
		}
		h.caller.fail(h.begin(h.aboutServed(path.Base(h.method)+" stream breaks", site)), member, err)
		h.served = nil
	}
	for len(h.served) > 0 {
		h.endWatch(h.served[0].topic, nil)
	}
	h.waiting = nil
}

// aboutServed returns an entry about all watches or leases of the stream. The caller holds h.mu.
func (h *streamHistory) aboutServed(method, site string) delivery.Request {
	entry := delivery.Request{Method: method, Site: site}
	if len(h.served) == 1 {
		entry.Key = h.served[0].entry.Key
	}
	for i := range h.served {
		entry.AddSubjects(&h.served[i].entry)
	}
	return entry
}

func indexOfTopic(requests []streamRequest, topic int64) int {
	for i := range requests {
		if requests[i].topic == topic {
			return i
		}
	}
	return -1
}

// take removes the oldest request with a topic from a list, and returns it.
func take(requests *[]streamRequest, topic int64) (r streamRequest, found bool) {
	i := indexOfTopic(*requests, topic)
	if i < 0 {
		return r, false
	}
	r = (*requests)[i]
	*requests = slices.Delete(*requests, i, i+1)
	return r, true
}
