package wire

import (
	"context"
	"fmt"
	"net"

	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/inject/link"
)

// WitnessOptions returns the dial options of the control client, which is the harness's own etcd client. The control client suffers the
// same network faults as the manager, but its traffic is not recorded as the manager's. w.Dial must return a [link.Conn].
func (w *Wire) WitnessOptions() []grpc.DialOption {
	unary := func(
		ctx context.Context, method string, request, response any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker,
		options ...grpc.CallOption,
	) error {
		return invoke(w.withManager(ctx, -w.Manager), method, request, response, cc, options...)
	}
	stream := func(
		ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		return open(w.withManager(ctx, -w.Manager), desc, cc, method, options...)
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		own := w.linkTo(w.At(address))
		if err := own.Admit(ctx.Done()); err != nil {
			return nil, fmt.Errorf("dial %s: %w", address, err)
		}
		raw, err := w.Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		raw.(*link.Conn).Unseen()
		return own.Wrap(raw)
	}
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(unary), grpc.WithChainStreamInterceptor(stream), grpc.WithContextDialer(dial)}
}
