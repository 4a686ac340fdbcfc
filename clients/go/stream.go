package kvstore

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

var bothWays = &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}

// A stream outlives the attempt that opened it. It has no deadline, but each exchange has one.
type stream struct {
	raw   grpc.ClientStream
	close context.CancelFunc
	call  *call // that opened it
	node  *node
}

// open runs the call until a node has answered requests with a first reply. The stream ends with ctx.
// accept may be nil, or refuse that reply with a failure.
func (k *call) open(ctx context.Context, name string, requests []proto.Message, reply proto.Message, accept func() error) (*stream, error) {
	var s *stream
	err := k.run(ctx, func(limited context.Context, ch *channel) error {
		sent, _ := metadata.FromOutgoingContext(limited)
		lasting, cancel := context.WithCancel(metadata.NewOutgoingContext(ctx, sent))
		context.AfterFunc(lasting, k.client.pool.hold(ch))
		s = &stream{close: cancel, call: k, node: ch.node}
		deadline, _ := limited.Deadline()
		return s.within(time.Until(deadline), func() (err error) {
			if s.raw, err = ch.NewStream(lasting, bothWays, name); err != nil {
				return err
			}
			if err = sendAll(s.raw, requests, name != method.Interact); err != nil {
				return err
			}
			if err = s.raw.RecvMsg(reply); err != nil || accept == nil {
				return err
			}
			return accept()
		})
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// exchange sends requests and reads one reply. A failure closes the stream.
func (s *stream) exchange(limit time.Duration, reply proto.Message, requests ...proto.Message) *failure {
	err := s.within(limit, func() error {
		if err := sendAll(s.raw, requests, false); err != nil {
			return err
		}
		return s.raw.RecvMsg(reply)
	})
	if err != nil {
		return classify(err)
	}
	return nil
}

// finish waits for the end of a stream that has said everything, since servers limit cancellations.
func (s *stream) finish() {
	s.exchange(patience, &kvpb.Call{})
	s.close()
}

func (s *stream) within(limit time.Duration, work func() error) error {
	timer := time.AfterFunc(limit, s.close)
	err := work()
	if !timer.Stop() && err != nil {
		err = status.Error(codes.DeadlineExceeded, "")
	}
	if err != nil {
		s.close()
	}
	return err
}

func sendAll(raw grpc.ClientStream, requests []proto.Message, last bool) error {
	for _, request := range requests {
		if err := raw.SendMsg(request); errors.Is(err, io.EOF) {
			return nil // the next read tells why
		} else if err != nil {
			return err
		}
	}
	if last {
		return raw.CloseSend()
	}
	return nil
}

// mayResume reports whether a stream that has ended with f should be opened again.
func mayResume(f *failure) bool { return f.repeatable || f.kind == ErrUnauthenticated }
