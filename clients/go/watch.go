package kvstore

import (
	"context"
	"iter"
	"math"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

// A healthy node may be silent while nothing changes. Pings find a hung one.
const forever = time.Duration(math.MaxInt64)

// An EventKind says what has happened to a key. Newer servers may have further kinds.
type EventKind int32

// The kinds of events.
const (
	EventPut    = EventKind(kvpb.Event_KIND_PUT)
	EventDelete = EventKind(kvpb.Event_KIND_DELETE)
	EventExpire = EventKind(kvpb.Event_KIND_EXPIRE) // its time to live or its lease has ended
	EventClear  = EventKind(kvpb.Event_KIND_CLEAR)  // all keys from Key on and before End are deleted
)

func (k EventKind) String() string {
	return strings.ToLower(strings.TrimPrefix(kvpb.Event_Kind(k).String(), "KIND_"))
}

// An Event is one change. Only a put has a value.
type Event struct {
	Record
	Kind EventKind
	End  string // of EventClear; empty: to the last key
	More bool   // the next event is of the same transaction
	// Position lets a new watch go on [From] here, and lose nothing. Servers give one position for a
	// group of events, so a watch from the middle of a group shows that group again.
	Position string
}

// A WatchState is what [OnState] tells.
type WatchState string

// The states of a watch.
const (
	Connected WatchState = "connected"
	Waiting   WatchState = "waiting"
)

// Watch yields each change of keys once, from when the loop begins or [From] a position, and goes on
// at another node if its own fails. It ends with the loop, or with an error: ctx has ended, the
// history has moved on ([ErrCompacted]), or no node has served it for a minute (but see [OnState]).
func (c *Client) Watch(ctx context.Context, keys Keys, options ...Option) iter.Seq2[Event, error] {
	return sequence(func(yield func(Event) bool) error {
		o, err := gather("Watch", forWatch, options)
		if err != nil {
			return err
		}
		w := watcher{client: c, keys: keys, position: o.position, onState: o.onState, onProgress: o.onProgress}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var stop error
		err = w.run(ctx, func(event Event) bool {
			stop = c.life.check(ctx)
			return stop == nil && yield(event)
		})
		if stop != nil {
			return interrupted(stop, "while watching")
		}
		return err
	})
}

type watcher struct {
	client     *Client
	keys       Keys
	position   string // behind the last event that was handed over
	onState    func(WatchState, error)
	onProgress func(string)
}

func (w *watcher) run(ctx context.Context, yield func(Event) bool) error {
	follow := func(s *stream, first *kvpb.WatchResponse) *failure { return w.follow(s, first, yield) }
	return resumer[*kvpb.WatchResponse]{w.client, "while watching", w.onState, w.open, follow}.run(ctx)
}

func (w *watcher) open(ctx context.Context, failed []*node) (*stream, *kvpb.WatchResponse, error) {
	deadline := time.Now().Add(w.client.config.timeout)
	k, reply := w.client.newRead(deadline, freshness{}), &kvpb.WatchResponse{}
	k.failed = failed
	start := &kvpb.WatchRequest_Start{Call: k.header, Keys: &kvpb.WatchRequest_Start_Range{Range: w.keys.message()}}
	if w.position != "" {
		start.After = &kvpb.WatchRequest_Start_Position{Position: w.position}
	}
	request := &kvpb.WatchRequest{Watch: 1, What: &kvpb.WatchRequest_Start_{Start: start}}
	s, err := k.open(ctx, method.Watch, []proto.Message{request}, reply, func() error {
		if reply.Error != nil {
			return refusal(reply.Error)
		}
		if reply.Position == "" {
			return garbled("a watch without a position")
		}
		return nil
	})
	return s, reply, err
}

// follow returns nil when the loop has ended. It holds events back until a position stands behind
// them, since another node would send them again.
func (w *watcher) follow(s *stream, reply *kvpb.WatchResponse, yield func(Event) bool) *failure {
	var held []*kvpb.Event
	for heldBytes := 0; ; {
		if reply.Error != nil {
			return refusal(reply.Error)
		}
		held = append(held, reply.Events...)
		if reply.Position != "" {
			if !w.handOver(held, reply.Position, yield) {
				return nil
			}
			held, heldBytes = nil, 0
		} else if heldBytes += proto.Size(reply); heldBytes > heldBytesMax {
			return &failure{kind: ErrTooLarge, message: "one transaction changed more than 256 MiB; read the keys again"}
		}
		if f := s.exchange(forever, reply); f != nil {
			return f
		}
	}
}

func (w *watcher) handOver(events []*kvpb.Event, behind string, yield func(Event) bool) bool {
	for i, e := range events {
		if i == len(events)-1 {
			w.position = behind
		}
		if !yield(Event{recordOf(e.Record), EventKind(e.Kind), string(e.End), e.More, w.position}) {
			return false
		}
	}
	w.position = behind
	if len(events) == 0 && w.onProgress != nil {
		w.onProgress(behind)
	}
	return true
}
