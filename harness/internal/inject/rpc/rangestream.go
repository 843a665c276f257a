package rpc

import (
	"context"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// serveRange passes the one request of a RangeStream like a unary read, so that faults can select it by its keys. It holds the responses
// back until the fault has ended, because a fault may change a key after the read and before the client's watch.
func (r *Requests) serveRange(member string, client grpc.ServerStream, handle func(grpc.ServerStream) error) error {
	if !r.isNeeded() && !hasFailpoints() {
		return handle(client)
	}

	read := new(pb.RangeRequest)
	if err := client.RecvMsg(read); err != nil {
		return err
	}

	held := &heldRange{ServerStream: client, read: read}
	apply := func(context.Context) (any, error) { return nil, handle(held) }
	atFailpoints := r.arrive(client.Context(), member, pb.KV_RangeStream_FullMethodName, read)
	if _, err := r.pass(client.Context(), pb.KV_RangeStream_FullMethodName, read, atFailpoints, apply); err != nil {
		return err
	}

	for _, response := range held.responses {
		if err := client.SendMsg(response); err != nil {
			return err
		}
	}
	return nil
}

// heldRange is a RangeStream whose request has already been received, and whose responses are collected instead of sent.
type heldRange struct {
	grpc.ServerStream
	read      *pb.RangeRequest // nil once etcd has received it
	responses []any
}

func (h *heldRange) RecvMsg(m any) error {
	if h.read == nil {
		return io.EOF
	}
	proto.Merge(m.(proto.Message), h.read)
	h.read = nil
	return nil
}

func (h *heldRange) SendMsg(m any) error {
	h.responses = append(h.responses, m)
	return nil
}
