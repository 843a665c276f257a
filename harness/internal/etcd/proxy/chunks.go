package proxy

import (
	"bytes"
	"net/http"
	"strings"
)

// restoreChunks makes the proxy split the responses of the JSON API into the same HTTP chunks as etcd does. Some clients parse each chunk
// as one message, whereas a plain reverse proxy makes a chunk of whatever a single read returns.
func restoreChunks(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/v3") {
			next.ServeHTTP(w, r)
			return
		}

		messages := &messageWriter{ResponseWriter: w}
		next.ServeHTTP(messages, r)

		// A unary response does not end with a newline, so it is still buffered.
		if len(messages.pending) > 0 {
			_, _ = w.Write(messages.pending)
		}
	})
}

var newline = []byte("\n")

// messageWriter holds back each line until it is complete.
type messageWriter struct {
	http.ResponseWriter
	pending []byte
}

func (w *messageWriter) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		text, complete := bytes.CutSuffix(line, newline)
		w.pending = append(w.pending, text...)
		if !complete {
			break
		}

		if err := w.send(w.pending); err != nil {
			return 0, err
		}
		w.pending = nil
	}

	return len(p), nil
}

// send writes one message with the same sequence of calls as etcd's gRPC gateway, so that the chunks are identical. For example, after a
// message that exceeds the server's 2 kB buffer, the newline is a chunk of its own.
func (w *messageWriter) send(message []byte) error {
	if _, err := w.ResponseWriter.Write(message); err != nil {
		return err
	}
	if _, err := w.ResponseWriter.Write(newline); err != nil {
		return err
	}

	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap lets the reverse proxy flush the header, and take over the connection of a WebSocket.
func (w *messageWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
