package kvstore

import (
	"context"
	"maps"
	"math/bits"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

// putTogether puts "a", "b" and so on in one flight. It flies that itself, since the scheduler
// decides which calls meet otherwise. Seat 0 has no caller.
func putTogether(t *testing.T, c *Client, contexts ...context.Context) []error {
	way := lane{write: true, timeClass: bits.Len64(uint64(c.config.timeout))}
	f, _ := c.joiner.board(way, PutOp("first", nil).message, time.Now())
	_, err := c.room.enter(t.Context(), c.life, time.Now(), 0)
	wantError(t, err, nil)
	defer c.room.leave(0)
	errs := make([]error, len(contexts))
	var callers sync.WaitGroup
	for i, ctx := range contexts {
		callers.Go(func() { errs[i] = c.Put(ctx, string(rune('a'+i)), nil) })
		eventually(t, func() bool {
			c.joiner.mu.Lock()
			defer c.joiner.mu.Unlock()
			return len(f.ops) == i+2
		})
	}
	c.joiner.closeDoors(way, f)
	c.life.spawn(func() { c.fly(way, f) })
	callers.Wait()
	return errs
}

func outcomesWith(errs ...*kvpb.Error) *kvpb.BatchResponse {
	reply := &kvpb.BatchResponse{}
	for i, err := range slices.Backward(errs) {
		reply.Outcomes = append(reply.Outcomes, &kvpb.Outcome{Index: uint32(i), Error: err})
	}
	return reply
}

func TestAJoinedWriteThatWasRefusedGoesOnAlone(t *testing.T) {
	c := clientOf(t, script{
		method.Batch: answering(func(int, *kvpb.BatchRequest) (proto.Message, error) {
			return outcomesWith(nil, told(kvpb.Reason_REASON_CONFLICT, ""), told(kvpb.Reason_REASON_PERMISSION_DENIED, "")), nil
		}),
		method.Put: answering(func(int, *kvpb.PutRequest) (proto.Message, error) { return &kvpb.PutResponse{}, nil }),
	})

	errs := putTogether(t, c, t.Context(), t.Context())

	wantError(t, errs[0], ErrConflict)
	wantError(t, errs[1], nil)
}

func TestJoinedWritesInDoubtAreOnlySentAsTheSameMessage(t *testing.T) {
	sent := make(chan *kvpb.BatchRequest, 10)
	c := clientOf(t, script{method.Batch: answering(func(n int, q *kvpb.BatchRequest) (proto.Message, error) {
		switch sent <- q; n {
		case 1:
			return outcomesWith(nil, told(kvpb.Reason_REASON_UNAVAILABLE, "")), errLost
		case 2:
			return nil, refused(kvpb.Reason_REASON_DISK_FULL, "")
		}
		return outcomesWith(nil, nil, nil), nil
	})})

	errs := putTogether(t, c, t.Context(), t.Context())

	wantError(t, errs[0], ErrUnknownOutcome) // asking about "b" does "a" too
	id := WithRequestID(wantError(t, errs[1], ErrUnknownOutcome).RequestID)
	wantError(t, clientOf(t, nil).Put(t.Context(), "b", nil, id), ErrUnknownOutcome)
	wantError(t, c.Put(t.Context(), "other", nil, id), ErrInvalidArgument)
	wantError(t, c.Put(t.Context(), "b", nil, id), nil)
	first := <-sent
	want(t, []bool{proto.Equal(first, <-sent), proto.Equal(first, <-sent)}, []bool{true, true})
}

func TestCancellingAJoinedCallLeavesTheOthers(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	left := make(chan struct{})
	c := clientOf(t, script{method.Batch: answering(func(int, *kvpb.BatchRequest) (proto.Message, error) {
		cancel()
		<-left
		return outcomesWith(nil, nil, nil), nil
	})})
	context.AfterFunc(ctx, func() {
		defer close(left)
		eventually(t, func() bool {
			c.doubts.mu.Lock()
			defer c.doubts.mu.Unlock()
			return c.doubts.size > 0
		})
	})

	errs := putTogether(t, c, ctx, t.Context())

	wantError(t, errs[1], nil)
	wantError(t, c.Put(t.Context(), "a", nil, WithRequestID(wantError(t, errs[0], ErrUnknownOutcome).RequestID)), nil)
}

func TestTheOldestDoubtsAreForgotten(t *testing.T) {
	var d doubts
	for _, id := range []string{"a", "b", "c"} {
		d.keep(&flight{id: id, size: doubtBytesMax / 2})
	}
	want(t, slices.Sorted(maps.Keys(d.byID)), []string{"b", "c"})
}
