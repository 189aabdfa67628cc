package codec

import (
	"context"
	"path"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/api/failure/v1"
	"go.temporal.io/api/proxy"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// Configure has a client, and the workers that are made with it, encrypt what they send and decrypt
// what they get. Without a key they send what they would without Configure.
//
// A worker answers a task with the key that its job was started with, or with none, whichever key
// encrypts here: so all who could read the job can go on with it.
//
// A worker leaves alone a task that is encrypted with a key that it lacks: to begin and fail would
// fail the job. The server gives the task to another worker once it has timed out. Unless it is
// nil, unreadable is called with the reason each time, which wraps [ErrNoKey].
func (k *Keys) Configure(o *client.Options, unreadable func(error)) {
	o.DataConverter = converter.NewCodecDataConverter(converter.GetDefaultDataConverter(), k)
	o.FailureConverter = temporal.NewDefaultFailureConverter(temporal.DefaultFailureConverterOptions{
		DataConverter: o.DataConverter, EncodeCommonAttributes: len(k.all) > 0})
	o.ConnectionOptions.DialOptions = append(o.ConnectionOptions.DialOptions, grpc.WithChainUnaryInterceptor(k.intercept(unreadable)))
}

// intercept returns an interceptor for the answers that the client's converters come too late for,
// or never see.
func (k *Keys) intercept(unreadable func(error)) grpc.UnaryClientInterceptor {
	tasks := &taskKeys{keys: k}
	return func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		in, err := tasks.answer(ctx, in)
		if err != nil {
			return err
		}
		if err := invoke(ctx, method, in, out, cc, opts...); err != nil {
			return err
		}
		answer, ok := out.(proto.Message)
		if !ok {
			return nil
		}
		tasks.note(answer)
		switch path.Base(method) {
		case "PollWorkflowTaskQueue", "PollActivityTaskQueue", "GetWorkflowExecutionHistory":
			// Only checked: what a workflow passes on must stay encrypted.
			if err := k.checkAll(ctx, answer); err != nil {
				if unreadable != nil {
					unreadable(err)
				}
				return status.Error(codes.FailedPrecondition, err.Error())
			}
		case "DescribeWorkflowExecution", "ListWorkflowExecutions":
			return k.reveal(ctx, answer)
		}
		return nil
	}
}

// visit replaces the payloads in a message, apart from search attributes, by what f makes of them.
func visit(ctx context.Context, m proto.Message, f func([]*commonpb.Payload) ([]*commonpb.Payload, error)) error {
	return proxy.VisitPayloads(ctx, m, proxy.VisitPayloadsOptions{SkipSearchAttributes: true,
		Visitor: func(_ *proxy.VisitPayloadsContext, payloads []*commonpb.Payload) ([]*commonpb.Payload, error) {
			return f(payloads)
		}})
}

// checkAll returns an error if a payload in a message is encrypted with a key that is not here.
func (k *Keys) checkAll(ctx context.Context, m proto.Message) error {
	return visit(ctx, m, func(payloads []*commonpb.Payload) ([]*commonpb.Payload, error) {
		for _, p := range payloads {
			if err := k.check(p); err != nil {
				return nil, err
			}
		}
		return payloads, nil
	})
}

// reveal decrypts the payloads and failures in a message, as far as the keys allow.
func (k *Keys) reveal(ctx context.Context, m proto.Message) error {
	if err := visit(ctx, m, lenient{k}.Decode); err != nil {
		return err
	}
	return proxy.VisitFailures(ctx, m, proxy.VisitFailuresOptions{
		Visitor: func(_ *proxy.VisitFailuresContext, f *failure.Failure) error {
			converter.DecodeCommonFailureAttributes(converter.GetDefaultDataConverter(), f)
			return nil
		}})
}
