package launch

import (
	"context"
	"path"
	"strings"
	"sync/atomic"

	"go.temporal.io/api/workflowservice/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// explainCalls returns an option for the calls to the Temporal server at an address: where a call
// is not answered in time, or the server is too old to know it, the error says so.
func explainCalls(address string) grpc.DialOption {
	var version atomic.Value // of the server, once it has been connected to
	version.Store("")
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := call(ctx, method, in, out, conn, opts...)
		if info, ok := out.(*workflowservice.GetSystemInfoResponse); ok { // the first call, whose error dial explains
			version.Store(" " + info.GetServerVersion())
			return err
		}
		st := status.Convert(err)
		switch {
		case st.Code() == codes.DeadlineExceeded:
			return status.Errorf(st.Code(), "the Temporal server at %s does not answer %s: %s", address, path.Base(method), st.Message())
		case st.Code() == codes.Unimplemented && strings.HasPrefix(st.Message(), "unknown "): // and not merely turned off
			return status.Errorf(st.Code(), "the Temporal server%s at %s is too old for this: it does not support %s", version.Load(), address, path.Base(method))
		}
		return err
	})
}
