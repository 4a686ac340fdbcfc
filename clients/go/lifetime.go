package kvstore

import (
	"context"
	"sync"
	"time"
)

// A lifetime lets Close stop a client's goroutines and wait for them.
type lifetime struct {
	ctx     context.Context
	cancel  context.CancelFunc
	mu      sync.Mutex
	running sync.WaitGroup
}

func newLifetime() *lifetime {
	ctx, cancel := context.WithCancel(context.Background())
	return &lifetime{ctx: ctx, cancel: cancel}
}

// spawn does nothing once the lifetime has ended.
func (l *lifetime) spawn(task func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() == nil {
		l.running.Go(task)
	}
}

func (l *lifetime) end() {
	l.mu.Lock()
	l.cancel()
	l.mu.Unlock()
	l.running.Wait()
}

// check returns why work for ctx must stop, if it must.
func (l *lifetime) check(ctx context.Context) error {
	if l.ctx.Err() != nil {
		return errClientClosed
	}
	return ctx.Err()
}

// wait reports whether event came before the end of limit, of ctx and of the lifetime.
func (l *lifetime) wait(ctx context.Context, limit time.Duration, event <-chan struct{}) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-event:
		return true
	case <-timer.C:
	case <-ctx.Done():
	case <-l.ctx.Done():
	}
	return false
}

// sleep is cut short by the end of ctx or of the lifetime.
func (l *lifetime) sleep(ctx context.Context, pause time.Duration) { l.wait(ctx, pause, nil) }

// elapsed includes the time that the machine was suspended, which the monotonic clock may leave out.
func elapsed(since, now time.Time) time.Duration {
	return max(now.Sub(since), now.Round(0).Sub(since))
}
