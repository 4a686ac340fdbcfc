package kvstore

import (
	"cmp"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

func TestAFeedDropsAPartialBatchAndLeavesASilentNode(t *testing.T) {
	a := &kvpb.FeedEvent{Kind: kvpb.FeedEvent_KIND_COPY, Record: &kvpb.Record{Key: []byte("a")}, More: true}
	b := &kvpb.FeedEvent{Kind: kvpb.FeedEvent_KIND_PUT, Version: 7, Site: "eu", ItemsJson: `["x"]`}
	replies := map[string][]*kvpb.ReadFeedResponse{
		"":     {{Epoch: 1}, {Position: "idle"}, {Events: []*kvpb.FeedEvent{a}}},
		"idle": {{Epoch: 1}, {Events: []*kvpb.FeedEvent{a}}, {Events: []*kvpb.FeedEvent{b}, Position: "2"}},
	}
	c := clientOf(t, script{method.ReadFeed: func(s grpc.ServerStream) error {
		q := &kvpb.ReadFeedRequest{}
		err := s.RecvMsg(q)
		if q.Position == "2" {
			return refused(kvpb.Reason_REASON_CONFLICT, "paused")
		}
		for _, reply := range replies[q.Position] {
			err = cmp.Or(err, s.SendMsg(reply))
		}
		<-s.Context().Done()
		return err
	}})
	reader, _ := c.ReadFeed("f")
	reader.silenceMax = 100 * time.Millisecond

	var batches []FeedBatch
	for batch, err := range reader.Batches(t.Context()) {
		if !errors.Is(err, ErrConflict) {
			batches = append(batches, batch)
		}
	}

	want(t, batches, []FeedBatch{{Position: "2", Events: []FeedEvent{
		{Kind: FeedCopy, Record: Record{Key: "a"}, More: true},
		{Kind: FeedPut, Version: 7, Site: "eu", Items: []byte(`["x"]`)},
	}}})
}

func TestAReconnectContinuesTheEpochAndANewLoopTakesTheFeedOver(t *testing.T) {
	epochs := make(chan uint64, 4)
	c := clientOf(t, script{method.ReadFeed: func(s grpc.ServerStream) error {
		q := &kvpb.ReadFeedRequest{}
		err := s.RecvMsg(q)
		epochs <- q.Epoch
		if q.Epoch != 0 {
			return refused(kvpb.Reason_REASON_CONFLICT, "another reader has started")
		}
		return cmp.Or(err, s.SendMsg(&kvpb.ReadFeedResponse{Epoch: 7}), errLost)
	}})
	reader, _ := c.ReadFeed("f")

	for range 2 {
		for _, err := range reader.Batches(t.Context()) {
			wantError(t, err, ErrConflict)
		}
	}

	want(t, []uint64{<-epochs, <-epochs, <-epochs, <-epochs}, []uint64{0, 7, 0, 7})
}

func TestAFeedIsCreatedWithAllItsFields(t *testing.T) {
	c := clientOf(t, script{method.Invoke: answering(func(_ int, q *kvpb.InvokeRequest) (proto.Message, error) {
		want(t, q.FieldsJson, `{"name":"f","prefix_base64":"/w==","start":"now","hold":"1000ms","hold_bytes":"5",`+
			`"reader":"ada","expand_clear":true,"collections":"whole"}`)
		return &kvpb.InvokeResponse{}, nil
	})})

	wantError(t, c.CreateFeed(t.Context(), "f", FeedConfig{"\xff", true, time.Second, 5, "ada", true, true, false}), nil)
}

func TestAFeedDeliversElementChanges(t *testing.T) {
	c := clientOf(t, script{method.Invoke: answering(func(_ int, q *kvpb.InvokeRequest) (proto.Message, error) {
		want(t, q.FieldsJson, `{"name":"f","collections":"changes"}`)
		return &kvpb.InvokeResponse{}, nil
	})})

	wantError(t, c.CreateFeed(t.Context(), "f", FeedConfig{ElementChanges: true}), nil)
	wantError(t, c.CreateFeed(t.Context(), "f", FeedConfig{ElementChanges: true, WholeCollections: true}), ErrInvalidArgument)
	want(t, feedEventOf(&kvpb.FeedEvent{ChangesJson: "[]", Part: 2, Incomplete: true}),
		FeedEvent{Changes: []byte("[]"), Part: 2, Incomplete: true})
}

func TestAWriteToAReadOnlyCopyIsNotRetried(t *testing.T) {
	c := clientOf(t, script{method.Put: answering(func(int, *kvpb.PutRequest) (proto.Message, error) {
		return nil, refused(kvpb.Reason_REASON_READ_ONLY, "write it at eu")
	})})

	want(t, wantError(t, c.Put(t.Context(), "k", nil), ErrReadOnly).Attempts, 1)
}
