package wire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Request records a request to etcd's JSON API. It also adds a header with the manager's number, which etcd's gateway turns into gRPC
// metadata for the member. Other HTTP requests, such as /version, are ignored.
func (w *Wire) Request(r *http.Request) {
	if !strings.HasPrefix(r.URL.Path, "/v3") {
		return
	}
	what := delivery.Requests
	if strings.HasSuffix(r.URL.Path, "/watch") {
		what = delivery.Watches
	}
	w.recordSend(what, r.URL.Path)
	if w.Manager > 0 {
		r.Header.Set("Grpc-Metadata-"+request.ManagerKey, strconv.Itoa(w.Manager))
	}
}

// RoundTrip forwards an HTTP request, and records JSON API messages like gRPC messages, also on a WebSocket.
func (w *Wire) RoundTrip(r *http.Request, next http.RoundTripper) (*http.Response, error) {
	w.Request(r)
	call, known := w.jsonCall(r.URL.Path)
	send := func() (*http.Response, error) {
		pending := w.beginCall(cmp.Or(call.Method, "other"))
		resp, err := next.RoundTrip(r)
		pending.end(err != nil || resp.StatusCode >= http.StatusBadRequest)
		return resp, err
	}
	if !known {
		return send()
	}
	from := w.callerByAddr(r.RemoteAddr, r.Context().Value(http.LocalAddrContextKey).(net.Addr).String())
	requireLeader := r.Header.Get("Grpc-Metadata-"+rpctypes.MetadataRequireLeaderKey) == rpctypes.MetadataHasLeader
	watches := &watchStream{caller: from, requireLeader: requireLeader, open: map[int64]*watch{}}
	var history *streamHistory
	if from.conn != nil { // a load balancer's health check has none
		history = from.newStreamHistory(r.Context(), call.Method)
	}
	var request atomic.Value
	sent := &jsonScanner{onValue: func(text []byte) {
		if m := decode(text, call.Request); m != nil {
			request.Store(m)
			w.recordWrites(m)
			watches.onSend(m)
			history.onSend(m)
		}
	}}
	if r.Body != nil {
		r.Body = &jsonBody{r.Body, sent, func() {}}
	}
	resp, err := send()
	if err != nil {
		watches.closeAll()
		history.onEnd("", io.EOF)
		return nil, err
	}
	onClose := func() {
		watches.closeAll()
		if resp.StatusCode >= http.StatusBadRequest {
			history.onEnd("", errors.New(resp.Status))
		}
		history.onEnd("", io.EOF)
	}
	received := &jsonScanner{onValue: func(text []byte) {
		// On a WebSocket there is no HTTP status for each message, so an error shows only in the fields Error and Code.
		var outer struct{ Result, Error, Code json.RawMessage }
		if _ = json.Unmarshal(text, &outer); outer.Result != nil {
			text = outer.Result
		}
		switch m := decode(text, call.Response); {
		case resp.StatusCode > http.StatusOK || outer.Error != nil || outer.Code != nil:
			w.log(func(l *delivery.Log) { l.RecordError(path.Base(call.Method), request.Load(), string(text)) })
			history.onEnd("", jsonError(text))
		case m == nil || request.Load() == nil:
		case call.Method == pb.Watch_Watch_FullMethodName:
			watches.onRecv(m.(*pb.WatchResponse))
			history.onRecv(m)
		default:
			from.recordResponse(request.Load(), m)
			history.onRecv(m)
		}
	}}
	if socket, ok := resp.Body.(io.ReadWriteCloser); ok && resp.StatusCode == http.StatusSwitchingProtocols {
		resp.Body = &webSocket{socket, payloadScanner{onData: sent.scan}, payloadScanner{onData: received.scan}, onClose}
	} else {
		resp.Body = &jsonBody{resp.Body, received, onClose}
	}
	return resp, nil
}

// jsonError returns the gRPC error that a response of the JSON API stands for. On a stream, the error is nested in the field "error".
func jsonError(text []byte) error {
	var body struct {
		Code    codes.Code
		Message string
		Error   json.RawMessage
	}
	if _ = json.Unmarshal(text, &body); body.Message == "" && body.Error != nil {
		return jsonError(body.Error)
	}
	return status.Error(cmp.Or(body.Code, codes.Unknown), cmp.Or(body.Message, "error"))
}

// jsonCall returns the call that a URL path stands for. If the harness cannot decode the call, it records that for a later warning.
func (w *Wire) jsonCall(urlPath string) (delivery.Call, bool) {
	version, rest, _ := strings.Cut(strings.TrimPrefix(urlPath, "/"), "/")
	call, known := delivery.CallOf(rest)
	switch {
	case known && (version == "v3" || version == "v3beta") && rest != call.Method:
		return call, true
	case version == "v2":
		w.log(func(l *delivery.Log) { l.RecordUnknownCall(delivery.V2) })
	case strings.HasPrefix(version, "v3"):
		w.log(func(l *delivery.Log) { l.RecordUnknownCall(format.Value(urlPath)) })
	}
	return delivery.Call{}, false
}

// decode parses JSON text into a new message of the same type as like. It returns nil if the text is not such a message.
func decode(text []byte, like proto.Message) proto.Message {
	m := like.ProtoReflect().New().Interface()
	if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(text, m) != nil {
		return nil
	}
	return m
}

// jsonScanner calls onValue with every JSON value in a stream.
type jsonScanner struct {
	onValue func(text []byte)
	buf     []byte
}

// scan consumes the next bytes of the stream, and calls onValue for each JSON value that they complete.
func (s *jsonScanner) scan(b []byte) {
	s.buf = append(s.buf, b...)
	for complete := bytes.Contains(b, []byte("\n")) || bytes.HasSuffix(bytes.TrimSpace(b), []byte("}")); complete; {
		var text json.RawMessage
		values := json.NewDecoder(bytes.NewReader(s.buf))
		if complete = values.Decode(&text) == nil; complete {
			s.buf = s.buf[values.InputOffset():]
			s.onValue(text)
		}
	}
}

// jsonBody wraps an HTTP body and scans the data as it is read, so each JSON value is recorded before the reader receives its last byte.
type jsonBody struct {
	io.ReadCloser
	values  *jsonScanner
	onClose func()
}

func (b *jsonBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.values.scan(p[:n])
	return n, err
}

func (b *jsonBody) Close() error {
	b.onClose()
	return b.ReadCloser.Close()
}
