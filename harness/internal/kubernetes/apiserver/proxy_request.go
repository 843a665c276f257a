package apiserver

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"path"
	"regexp"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
)

// Request is a request of a controller.
type Request struct {
	// Verb is [objects.Create], [objects.Update] or [objects.Delete]. It is empty for a read, and for a server-side apply, which may create
	// or update.
	Verb string
	// Resource may have a subresource, as in pods/status. Name is namespace/name, and only the namespace if the path has no name.
	Resource, Name string
	Body           []byte
	Arrived        time.Time

	group            string // the path of its API group and version
	isWrite, isWatch bool
}

var resourcePath = regexp.MustCompile(`^(/api/[^/]+|/apis/[^/]+/[^/]+)/(watch/)?(.+?)/?$`)

// parseRequest interprets a request's path and method as the API server does. Resource is empty if the request is not for a resource, as in
// discovery.
func parseRequest(r *http.Request) Request {
	match := resourcePath.FindStringSubmatch(r.URL.Path)
	if match == nil {
		return Request{}
	}
	request, parts, namespace := Request{group: match[1], Arrived: time.Now()}, strings.Split(match[3], "/"), ""
	if parts[0] == "namespaces" && len(parts) > 1 {
		if namespace = parts[1]; len(parts) > 2 && parts[2] != "status" && parts[2] != "finalize" {
			parts = parts[2:]
		}
	}
	parts = append(parts, "", "")
	request.Resource, request.Name = path.Join(parts[0], parts[2]), path.Join(namespace, parts[1])
	query := r.URL.Query()
	switch r.Method {
	case http.MethodPost:
		request.Verb = objects.Create
	case http.MethodDelete:
		request.Verb = objects.Delete
	case http.MethodPut, http.MethodPatch:
		if !strings.HasPrefix(r.Header.Get("Content-Type"), "application/apply-patch") {
			request.Verb = objects.Update
		}
	default:
		watch := strings.ToLower(query.Get("watch"))
		request.isWatch = match[2] != "" || query.Has("watch") && watch != "0" && watch != "false"
		return request
	}
	request.isWrite = !query.Has("dryRun") && request.Resource != "leases"
	return request
}

// These are the etcd errors that the faults RefuseRequest and LoseResponse produce. A real API server passes such an error's text on, with
// status 500 and no reason.
const (
	refusedMessage = "etcdserver: too many requests"
	lostMessage    = "etcdserver: request timed out, possibly due to previous leader failure"
)

const protobufType = "application/vnd.kubernetes.protobuf"

// errorResponse returns an API server's answer to a request that has failed in etcd.
func errorResponse(r *http.Request, message string) *http.Response {
	const code = http.StatusInternalServerError
	contentType := "application/json"
	body := fmt.Appendf(nil, `{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":%q,"code":%d}`+"\n",
		message, code)
	if strings.HasPrefix(r.Header.Get("Accept"), protobufType) {
		status := protowire.AppendTag(protobufFields("", "Failure", message, ""), 6, protowire.VarintType)
		envelope := protobufFields(string(protobufFields("v1", "Status")), string(protowire.AppendVarint(status, code)), "", "")
		contentType, body = protobufType, append([]byte("k8s\x00"), envelope...)
	}
	return &http.Response{
		StatusCode: code, Body: io.NopCloser(bytes.NewReader(body)), ContentLength: int64(len(body)), Request: r,
		Header: http.Header{"Content-Type": {contentType}, "Cache-Control": {"no-cache, private"}},
	}
}

// protobufFields encodes strings or messages as the fields 1, 2 and so on.
func protobufFields(values ...string) (message []byte) {
	for i, value := range values {
		message = protowire.AppendString(protowire.AppendTag(message, protowire.Number(i+1), protowire.BytesType), value)
	}
	return message
}
