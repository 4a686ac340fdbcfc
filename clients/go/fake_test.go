package kvstore

import (
	"cmp"
	"errors"
	"net"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A script says how a fake node answers, by method.
type script map[string]func(grpc.ServerStream) error

// answering calls reply for each request, with their count so far.
func answering[Request any](reply func(n int, q *Request) (proto.Message, error)) func(grpc.ServerStream) error {
	var count atomic.Int64
	return func(s grpc.ServerStream) error {
		for {
			q := new(Request)
			if s.RecvMsg(q) != nil {
				return nil
			}
			message, err := reply(int(count.Add(1)), q)
			if message != nil {
				err = cmp.Or(s.SendMsg(message), err)
			}
			if err != nil {
				return err
			}
		}
	}
}

func holding(value string) func(grpc.ServerStream) error {
	return answering(func(int, *kvpb.GetRequest) (proto.Message, error) {
		return &kvpb.GetResponse{Record: &kvpb.Record{Value: []byte(value), Revision: 1}}, nil
	})
}

var errLost = status.Error(codes.Unavailable, "the answer was lost")

func told(reason kvpb.Reason, message string) *kvpb.Error {
	return &kvpb.Error{Reason: reason, Effect: kvpb.Effect_EFFECT_NONE, Message: message}
}

func refused(reason kvpb.Reason, message string) error {
	s, _ := status.New(codes.Unknown, message).WithDetails(told(reason, message))
	return s.Err()
}

func startFake(t *testing.T, answers script) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	wantError(t, err, nil)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		if name, _ := grpc.MethodFromServerStream(s); answers[name] != nil {
			return answers[name](s)
		}
		return status.Error(codes.Unimplemented, "not in the script")
	}))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

func clientOf(t *testing.T, answers script, options ...ClientOption) *Client {
	c, err := NewClient([]string{startFake(t, answers)}, append(options, WithTimeout(30*time.Second))...)
	wantError(t, err, nil)
	t.Cleanup(func() { c.Close() })
	_, _ = c.Snapshot(t.Context(), Keys{}) // connects
	return c
}

func wantError(t *testing.T, got, wanted error) *Error {
	t.Helper()
	if !errors.Is(got, wanted) {
		t.Fatalf("got the error %v, want %v", got, wanted)
	}
	e, _ := got.(*Error)
	return e
}

func want[T any](t *testing.T, got, wanted T) {
	t.Helper()
	if !reflect.DeepEqual(got, wanted) {
		t.Errorf("got %v, want %v", got, wanted)
	}
}

func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); time.Sleep(time.Millisecond) {
		if time.Since(began) > 20*time.Second {
			t.Fatal("it never came true")
		}
	}
}
