package transport

import (
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/internal/tracing"
)

const traceparentKey = "traceparent"

// traceCall records a call that a traced request makes to another node, and names its span to that node.
func traceCall(
	ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	ctx, span := tracing.StartClient(ctx, strings.TrimPrefix(method, "/"))
	if span.IsRecording() {
		ctx = metadata.AppendToOutgoingContext(ctx, traceparentKey, span.Traceparent())
	}
	err := invoke(ctx, method, request, reply, conn, options...)
	endCall(span, err)
	return err
}

// ContinueTraces makes a gRPC server record the calls that belong to another node's trace. tracer may be nil.
func ContinueTraces(tracer *tracing.Tracer) grpc.ServerOption {
	if tracer == nil {
		return grpc.EmptyServerOption{}
	}
	return grpc.UnaryInterceptor(func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		var span tracing.Span
		if parents := metadata.ValueFromIncomingContext(ctx, traceparentKey); len(parents) > 0 {
			ctx, span = tracer.StartServer(tracing.WithTraceparent(ctx, parents[0]), strings.TrimPrefix(info.FullMethod, "/"))
		}
		reply, err := handle(ctx, request)
		endCall(span, err)
		return reply, err
	})
}

func endCall(span tracing.Span, err error) {
	if err != nil {
		span.Fail(status.Code(err).String())
	}
	span.End()
}
