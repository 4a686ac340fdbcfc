package kvstore

import (
	"context"
	"time"
)

const (
	untoldOutageMax = time.Minute
	heldBytesMax    = 256 << 20
)

// A resumer runs a watch or a feed, and continues it on another node when its stream breaks.
type resumer[Reply any] struct {
	client  *Client
	during  string // for the error of an interrupted wait
	onState func(WatchState, error)
	// open starts a stream after the last position, preferably on a node that has not failed.
	open func(ctx context.Context, failed []*node) (*stream, Reply, error)
	// follow reads a stream until it fails. It returns nil when the caller's loop has ended.
	follow func(s *stream, first Reply) *failure
}

func (r resumer[Reply]) run(ctx context.Context) error {
	s, first, err := r.open(ctx, nil)
	for err == nil {
		r.tell(Connected, nil)
		f := r.follow(s, first)
		s.close()
		if f == nil {
			return nil
		}
		if !mayResume(f) {
			return s.call.report(f, false)
		}
		s, first, err = r.reopen(ctx, s.node, &Error{Kind: f.kind, Message: f.message, Node: s.node.address})
	}
	return err
}

func (r resumer[Reply]) tell(state WatchState, why error) {
	if r.onState != nil {
		r.onState(state, why)
	}
}

func (r resumer[Reply]) reopen(ctx context.Context, failed *node, why error) (*stream, Reply, error) {
	for began := time.Now(); ; {
		r.client.life.sleep(ctx, backoff(0))
		if stop := r.client.life.check(ctx); stop != nil {
			var none Reply
			return nil, none, interrupted(stop, r.during)
		}
		r.tell(Waiting, why)
		s, first, err := r.open(ctx, []*node{failed})
		if !isPassing(err) || r.onState == nil && time.Since(began) > untoldOutageMax {
			return s, first, err
		}
		why = err
	}
}
