package kvstore

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// An alarm ends an attempt. One that has not rung serves the next, since a new context with its
// timer is the largest part of what the client adds to a lone call.
type alarm struct {
	ctx   context.Context
	ring  context.CancelFunc
	timer *time.Timer
}

func (s *shared) takeAlarm() *alarm {
	if a, ok := s.alarms.Get().(*alarm); ok {
		return a
	}
	ctx, ring := context.WithCancel(context.Background())
	return &alarm{ctx, ring, time.AfterFunc(forever, ring)}
}

// An attemptContext ends with an alarm, and has the values of the caller.
type attemptContext struct {
	context.Context
	caller   context.Context
	deadline time.Time
}

func (c *attemptContext) Deadline() (time.Time, bool) { return c.deadline, true }

// Value asks the alarm first, or else each derived context would need a goroutine.
func (c *attemptContext) Value(key any) any {
	if value := c.Context.Value(key); value != nil {
		return value
	}
	return c.caller.Value(key)
}

// sendUntil makes one attempt, which ends with ctx or at deadline.
func (k *call) sendUntil(ctx context.Context, deadline time.Time, ch *channel, send attempt) error {
	if !k.isUnary {
		limited, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		return send(limited, ch)
	}
	a := k.client.takeAlarm()
	a.timer.Reset(time.Until(deadline))
	detach := context.AfterFunc(ctx, a.ring)
	err := send(&attemptContext{a.ctx, ctx, deadline}, ch)
	if detached := detach(); a.timer.Stop() && detached {
		k.client.alarms.Put(a)
	} else if status.Code(err) == codes.Canceled && !time.Now().Before(deadline) {
		return status.Error(codes.DeadlineExceeded, "")
	}
	return err
}
