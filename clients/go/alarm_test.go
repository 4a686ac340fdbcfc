package kvstore

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/status"
)

func TestAnAlarmEndsOnlyItsOwnAttempt(t *testing.T) {
	k := &call{client: &Client{shared: &shared{}}, isUnary: true}
	later := time.Now().Add(time.Hour)
	answer := func(ctx context.Context, _ *channel) error { return ctx.Err() }
	hang := func(ctx context.Context, _ *channel) error {
		<-ctx.Done()
		return status.FromContextError(ctx.Err()).Err()
	}

	for range 20 { // a sync.Pool may drop what it gets
		ctx, cancel := context.WithCancel(t.Context())
		wantError(t, k.sendUntil(ctx, later, nil, answer), nil)
		cancel()
		want(t, classify(k.sendUntil(t.Context(), time.Now().Add(time.Millisecond), nil, hang)).kind, ErrDeadlineExceeded)
		wantError(t, k.sendUntil(t.Context(), later, nil, answer), nil)
		want(t, classify(k.sendUntil(ctx, later, nil, hang)).kind, ErrUnavailable)
	}
}
