package kvstore

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

func TestAWatchShowsATransactionOnceThatBreaksInTheMiddle(t *testing.T) {
	a, b := &kvpb.Event{Record: &kvpb.Record{Key: []byte("a")}}, &kvpb.Event{Record: &kvpb.Record{Key: []byte("b")}}
	replies := map[string][]*kvpb.WatchResponse{
		"":  {{Position: "1"}, {Events: []*kvpb.Event{a}}},
		"1": {{Position: "1"}, {Events: []*kvpb.Event{a}}, {Events: []*kvpb.Event{b}, Position: "2"}},
		"2": {{Error: told(kvpb.Reason_REASON_COMPACTED, "")}},
	}
	c := clientOf(t, script{method.Watch: func(s grpc.ServerStream) error {
		q := &kvpb.WatchRequest{}
		err := s.RecvMsg(q)
		for _, reply := range replies[q.GetStart().GetPosition()] {
			err = cmp.Or(err, s.SendMsg(reply))
		}
		return cmp.Or(err, errLost)
	}})

	var seen []string
	for event, err := range c.Watch(t.Context(), Keys{}, OnState(func(s WatchState, _ error) { seen = append(seen, string(s)) })) {
		if errors.Is(err, ErrCompacted) {
			event.Key = "compacted"
		}
		seen = append(seen, event.Key+event.Position)
	}

	want(t, strings.Join(seen, " "), "connected waiting connected a1 b2 waiting compacted")
}

func TestAScanWithoutSnapshotsGoesOnByCursorOverEmptyPages(t *testing.T) {
	pages := []*kvpb.ScanResponse{
		{Records: []*kvpb.Record{{Key: []byte("z")}}, Rest: &kvpb.Range{Cursor: 1}},
		{Rest: &kvpb.Range{Cursor: 2}},
		{Records: []*kvpb.Record{{Key: []byte("a")}}},
	}
	c := clientOf(t, script{method.Scan: answering(func(_ int, q *kvpb.ScanRequest) (proto.Message, error) {
		return pages[q.Range.Cursor], errLost
	})})

	keys := ""
	for record, err := range c.Scan(t.Context(), Keys{}) {
		wantError(t, err, nil)
		keys += record.Key
	}

	want(t, keys, "za")
}

func TestALostCommitRunsAgainOnlyIfItWasCertainlyNotDone(t *testing.T) {
	for _, test := range []struct {
		lost, runs int64
		repeated   bool
		err        error
	}{{1, 1, true, nil}, {1, 2, false, nil}, {2, 1, true, ErrUnknownOutcome}} {
		var commits, runs atomic.Int64
		c := clientOf(t, script{method.Interact: answering(func(_ int, q *kvpb.InteractRequest) (proto.Message, error) {
			switch {
			case q.GetScan() != nil:
				return &kvpb.InteractResponse{}, nil
			case q.GetCommit() == nil:
				return nil, nil
			case commits.Add(1) <= test.lost:
				return nil, errLost
			}
			return &kvpb.InteractResponse{Committed: true, RepeatedRequest: test.repeated}, nil
		})})

		var kept *Tx
		err := c.Transact(t.Context(), func(tx *Tx) error {
			runs.Add(1)
			kept = tx
			for range tx.Scan(Keys{}) {
			}
			return tx.Put("a", nil)
		})

		wantError(t, err, test.err)
		want(t, runs.Load(), test.runs)
		wantError(t, kept.Put("late", nil), ErrClosed)
	}
}

func TestALockIsLostWhenItsKeyChangesAndALeaseWhenTheClientCloses(t *testing.T) {
	c := clientOf(t, script{
		method.GrantLease: answering(func(n int, _ *kvpb.GrantLeaseRequest) (proto.Message, error) {
			return &kvpb.GrantLeaseResponse{Lease: uint64(n)}, nil
		}),
		method.Put: answering(func(int, *kvpb.PutRequest) (proto.Message, error) { return &kvpb.PutResponse{Revision: 7}, nil }),
		method.Get: holding("of another holder"),
	})
	lock, lockErr := c.Lock(t.Context(), "job", time.Hour)
	lease, err := c.Lease(t.Context(), time.Hour)
	wantError(t, cmp.Or(lockErr, err), nil)

	eventually(t, func() bool { return errors.Is(context.Cause(lock.Context()), ErrLeaseLost) })
	wantError(t, lease.Context().Err(), nil)
	c.Close()
	wantError(t, context.Cause(lease.Context()), ErrLeaseLost)
}

func TestATransactionThatIsCancelledBeforeItsCommitIsNotInDoubt(t *testing.T) {
	c := clientOf(t, script{method.Interact: answering(func(int, *kvpb.InteractRequest) (proto.Message, error) {
		return &kvpb.InteractResponse{}, nil
	})})
	ctx, cancel := context.WithCancel(t.Context())

	err := c.Transact(ctx, func(tx *Tx) error {
		for range tx.Scan(Keys{}) {
		}
		cancel()
		return tx.Put("a", nil)
	})

	wantError(t, err, ErrCanceled)
}

func TestAWatchReportsProgressInOrderWithItsEvents(t *testing.T) {
	events := []*kvpb.Event{{Record: &kvpb.Record{Key: []byte("a")}}}
	c := clientOf(t, script{method.Watch: func(s grpc.ServerStream) error {
		err := s.RecvMsg(&kvpb.WatchRequest{})
		for _, reply := range []*kvpb.WatchResponse{
			{Position: "1"}, {Events: events}, {Position: "2"}, {Position: "3"}, {Events: events, Position: "4"},
		} {
			err = cmp.Or(err, s.SendMsg(reply))
		}
		return err
	}})

	var seen []string
	for event, err := range c.Watch(t.Context(), Keys{}, OnProgress(func(position string) { seen = append(seen, position) })) {
		wantError(t, err, nil)
		if seen = append(seen, event.Key+event.Position); event.Position == "4" {
			break
		}
	}

	want(t, strings.Join(seen, " "), "1 a2 3 a4")
}

func TestTryLockDoesNotWaitForAHeldLock(t *testing.T) {
	c := clientOf(t, script{
		method.GrantLease: answering(func(int, *kvpb.GrantLeaseRequest) (proto.Message, error) {
			return &kvpb.GrantLeaseResponse{Lease: 1}, nil
		}),
		method.Put: answering(func(int, *kvpb.PutRequest) (proto.Message, error) {
			return nil, refused(kvpb.Reason_REASON_CONFLICT, "held")
		}),
	})

	_, err := c.TryLock(t.Context(), "job", time.Hour)

	wantError(t, err, ErrConflict)
}

func TestGetManyReadsInOneStepAndGuardsEveryKey(t *testing.T) {
	var reads, conditions atomic.Int64
	c := clientOf(t, script{
		method.Interact: answering(func(_ int, q *kvpb.InteractRequest) (proto.Message, error) {
			if q.GetRead() == nil {
				return nil, nil
			}
			reads.Add(1)
			return &kvpb.InteractResponse{Records: []*kvpb.Record{{Key: []byte("b"), Value: []byte("2"), Revision: 7}}}, nil
		}),
		method.Execute: answering(func(_ int, q *kvpb.ExecuteRequest) (proto.Message, error) {
			conditions.Store(int64(len(q.Conditions)))
			return nil, refused(kvpb.Reason_REASON_PERMISSION_DENIED, "")
		}),
	})

	err := c.Transact(t.Context(), func(tx *Tx) error {
		values, err := tx.GetMany("a", "b")
		want(t, values, map[string][]byte{"b": []byte("2")})
		return cmp.Or(err, tx.Delete("c"))
	})

	wantError(t, err, ErrPermissionDenied)
	want(t, []int64{reads.Load(), conditions.Load()}, []int64{1, 2})
}
