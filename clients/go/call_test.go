package kvstore

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

// failingPuts ends the first puts with errs, and passes on all request ids.
func failingPuts(t *testing.T, errs ...error) (*Client, chan string) {
	ids := make(chan string, 100)
	return clientOf(t, script{method.Put: answering(func(n int, q *kvpb.PutRequest) (proto.Message, error) {
		ids <- q.Call.RequestId
		if n <= len(errs) && errs[n-1] != nil {
			return nil, errs[n-1]
		}
		return &kvpb.PutResponse{}, nil
	})}), ids
}

var errOldID = refused(kvpb.Reason_REASON_OUT_OF_RANGE, "the request id is too old; the server's time is 17592186044416 ms")

func TestOnlyAVerdictEndsTheDoubtAfterALostAnswer(t *testing.T) {
	for second, kind := range map[error]error{
		nil:                                      nil,
		errOldID:                                 ErrUnknownOutcome,
		refused(kvpb.Reason_REASON_CONFLICT, ""): ErrConflict,
		refused(kvpb.Reason_REASON_PERMISSION_DENIED, ""): ErrUnknownOutcome,
		refused(kvpb.Reason_REASON_UNIMPLEMENTED, ""):     ErrUnknownOutcome,
		refused(kvpb.Reason_REASON_NO_LEASE, ""):          ErrUnknownOutcome,
	} {
		c, ids := failingPuts(t, errLost, second)

		wantError(t, c.Put(t.Context(), "a", nil), kind)
		want(t, len(ids), 2)
		want(t, <-ids, <-ids)
	}
}

func TestASlowClockIsSetByTheServer(t *testing.T) {
	c, ids := failingPuts(t, errOldID)

	wantError(t, c.Put(t.Context(), "a", nil), nil)
	<-ids
	want(t, regexp.MustCompile(`^10000000-\w{4}-7\w{3}-[89ab]\w{3}-\w{12}$`).MatchString(<-ids), true)
}

func TestAForgottenIDOfTheCallerIsNotReplaced(t *testing.T) {
	c, _ := failingPuts(t, errOldID)

	wantError(t, c.Put(t.Context(), "a", nil, WithRequestID("mine")), ErrUnknownOutcome)
}

func TestWhereIDsAreRefusedALostWriteIsNotRepeated(t *testing.T) {
	c, ids := failingPuts(t, refused(kvpb.Reason_REASON_UNIMPLEMENTED, ""), nil, errLost)

	wantError(t, c.Put(t.Context(), "a", nil, WithConsistency(All)), nil)
	wantError(t, c.Put(t.Context(), "a", nil), ErrUnknownOutcome)
	<-ids
	want(t, []string{<-ids, <-ids}, []string{"", ""})
}

func TestAWriteInDoubtIsNotRepeatedBeyondTheWindow(t *testing.T) {
	c, ids := failingPuts(t)
	k := c.newWrite(time.Now().Add(time.Minute), freshness{}, "")
	k.doubtSince = time.Now().Add(-repeatWindow)

	wantError(t, k.unary(t.Context(), method.Put, &kvpb.PutRequest{Call: k.header}, &kvpb.PutResponse{}), ErrUnknownOutcome)
	want(t, len(ids), 0)
}

func TestWhatAQuorumKeyspaceLacksIsNotBlamedOnVersions(t *testing.T) {
	const message = "a quorum keyspace has no order"

	want(t, refusal(told(kvpb.Reason_REASON_UNIMPLEMENTED, message)).message, message)
}

func TestAnUnknownReasonIsFinal(t *testing.T) {
	c, _ := failingPuts(t, refused(999, "new"))

	wantError(t, c.Put(t.Context(), "a", nil), ErrInternal)
}

func TestACancelledWriteIsUnknownOnlyIfItWasSent(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	c := clientOf(t, script{method.Put: func(grpc.ServerStream) error { cancel(); return errLost }})

	wantError(t, wantError(t, c.Put(ctx, "a", nil), ErrUnknownOutcome), context.Canceled)
	wantError(t, c.Put(ctx, "a", nil), ErrCanceled)
}

func TestARefusedTokenIsReplacedOnceForACall(t *testing.T) {
	var fetched atomic.Int64
	c := clientOf(t, script{method.Get: func(s grpc.ServerStream) error {
		if !slices.Equal(metadata.ValueFromIncomingContext(s.Context(), "authorization"), []string{"Bearer 3"}) {
			return refused(kvpb.Reason_REASON_UNAUTHENTICATED, "expired")
		}
		return holding("v")(s)
	}}, WithTokenSource(func(context.Context) (string, error) { return fmt.Sprint(fetched.Add(1)), nil }))
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "for another service")

	_, err := c.Get(ctx, "a")
	wantError(t, err, ErrUnauthenticated)
	_, err = c.Get(ctx, "a")
	wantError(t, err, nil)
}

func TestWrongOptionsAreRefusedBeforeAnythingIsSent(t *testing.T) {
	c, ids := failingPuts(t)

	for _, options := range [][]Option{{{}}, {Reverse()}, {WithTTL(-1)}, {WithLease(nil)}, {WithRequestID("")}, {IfAbsent(), IfRevision(1)}} {
		wantError(t, c.Put(t.Context(), "a", nil, options...), ErrInvalidArgument)
	}
	wantError(t, c.Put(t.Context(), "a", make([]byte, messageBytesMax)), ErrTooLarge)
	want(t, len(ids), 0)
}

func TestAQuestionByIDWithoutAnAnswerLeavesTheOutcomeUnknown(t *testing.T) {
	c, _ := failingPuts(t)
	ctx, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()

	for _, c.room.calls = range []int{0, callsMax} {
		want(t, wantError(t, c.Put(ctx, "a", nil, WithRequestID("mine")), ErrUnknownOutcome).RequestID, "mine")
		_, err := c.BatchWith(ctx, []Op{DeleteOp("a")}, WithRequestID("mine"))
		wantError(t, err, ErrUnknownOutcome)
		_, err = c.BatchWith(ctx, []Op{GetOp("a")}, WithRequestID("mine"))
		want(t, isPassing(err), true)
	}
}

func TestANewTokenDoesNotRepeatAPartlyDoneBatchWithoutAnID(t *testing.T) {
	var sent atomic.Int64
	c := clientOf(t, script{method.Batch: answering(func(int, *kvpb.BatchRequest) (proto.Message, error) {
		sent.Add(1)
		return &kvpb.BatchResponse{Outcomes: []*kvpb.Outcome{{Number: 1}}}, refused(kvpb.Reason_REASON_UNAUTHENTICATED, "expired")
	})}, WithTokenSource(func(context.Context) (string, error) { return "token", nil }))
	c.ids.noteRefused()

	results, err := c.Batch(t.Context(), IncrementOp("a", 1), IncrementOp("b", 1))

	wantError(t, err, nil)
	wantError(t, results[1].Err, ErrUnauthenticated)
	want(t, sent.Load(), 1)
}

func TestALeaseIsReleasedUnderItsOwnContext(t *testing.T) {
	c := clientOf(t, script{
		method.GrantLease: answering(func(int, *kvpb.GrantLeaseRequest) (proto.Message, error) {
			return &kvpb.GrantLeaseResponse{Lease: 1}, nil
		}),
		method.RevokeLease: answering(func(int, *kvpb.RevokeLeaseRequest) (proto.Message, error) {
			return &kvpb.RevokeLeaseResponse{}, nil
		}),
	})
	lease, err := c.Lease(t.Context(), time.Hour)
	wantError(t, err, nil)

	wantError(t, lease.Release(lease.Context()), nil)
}

func TestAScanYieldsNothingBehindItsCancellation(t *testing.T) {
	c := clientOf(t, script{method.Scan: answering(func(int, *kvpb.ScanRequest) (proto.Message, error) {
		return &kvpb.ScanResponse{Revision: 1, Records: []*kvpb.Record{{}, {}}}, nil
	})})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	var last error
	for _, last = range c.Scan(ctx, Keys{}) {
		cancel()
	}

	wantError(t, last, ErrCanceled)
}

func TestAWatchYieldsNothingBehindItsCancellation(t *testing.T) {
	c := clientOf(t, script{method.Watch: answering(func(int, *kvpb.WatchRequest) (proto.Message, error) {
		return &kvpb.WatchResponse{Position: "p", Events: []*kvpb.Event{{}, {}}}, nil
	})})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	var errs []error
	for _, err := range c.Watch(ctx, Keys{}) {
		cancel()
		errs = append(errs, err)
	}

	wantError(t, errs[1], ErrCanceled)
}
