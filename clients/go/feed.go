package kvstore

import (
	"context"
	"encoding/json"
	"iter"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

const (
	// An idle feed sends a response every 15 seconds.
	feedSilenceMax = time.Minute
	readingFeed    = "while reading a feed"
)

// A FeedEventKind says what has happened to a key. Newer servers may have further kinds.
type FeedEventKind int32

// The kinds of events of a feed.
const (
	FeedPut    = FeedEventKind(kvpb.FeedEvent_KIND_PUT)
	FeedDelete = FeedEventKind(kvpb.FeedEvent_KIND_DELETE)
	FeedExpire = FeedEventKind(kvpb.FeedEvent_KIND_EXPIRE) // its TTL or its lease has ended
	FeedClear  = FeedEventKind(kvpb.FeedEvent_KIND_CLEAR)  // all keys from Record.Key up to End are deleted
	FeedCopy   = FeedEventKind(kvpb.FeedEvent_KIND_COPY)   // a key of the first copy
	FeedCopied = FeedEventKind(kvpb.FeedEvent_KIND_COPIED) // the copy is complete; it has no record
)

func (k FeedEventKind) String() string {
	return strings.ToLower(strings.TrimPrefix(kvpb.FeedEvent_Kind(k).String(), "KIND_"))
}

// A FeedEvent is one change, or one key of the first copy.
type FeedEvent struct {
	Kind         FeedEventKind
	Record       Record
	End          string          // of FeedClear, exclusive; empty: no upper bound
	More         bool            // the next event belongs to the same transaction
	Version      uint64          // the change's timestamp; an event is a repeat if its key has had a higher one
	Site         string          // that made the change; empty in a copy, or if the cluster has no site name
	Items        json.RawMessage // the elements of a collection, with [FeedConfig.WholeCollections]
	ItemsOmitted bool            // the collection is too large for Items

	// These are set only with [FeedConfig.ElementChanges].
	Changes    json.RawMessage // of a collection: an array of changes to its elements, to be applied in order
	Part       uint64          // an event is a repeat unless (Version, Part) is higher than that of its key's last one
	Incomplete bool            // the collection has its new state only after further events with this key and Version
}

// A FeedBatch holds one or more events, and the position after them.
type FeedBatch struct {
	Events   []FeedEvent
	Position string
}

// A FeedReader reads one change feed. Only one loop may run at a time, but any goroutine may acknowledge.
type FeedReader struct {
	client     *Client
	name       string
	options    *callOptions
	silenceMax time.Duration
	position   string // after the last batch that was handed over

	epoch atomic.Uint64 // of the latest loop
}

// ReadFeed returns a reader, which connects when its loop begins. It accepts [From], [ExpandClear]
// and [OnState].
func (c *Client) ReadFeed(name string, options ...Option) (*FeedReader, error) {
	if !utf8.ValidString(name) {
		return nil, invalid("the name of a feed must be UTF-8")
	}
	o, err := gather("ReadFeed", forFeed, options)
	if err != nil {
		return nil, err
	}
	return &FeedReader{client: c, name: name, options: o, silenceMax: feedSilenceMax, position: o.position}, nil
}

// Batches takes the feed over from any other reader, and yields its events from the stored position on.
// It continues on another node if its own fails. It ends with the loop, or with an error:
//
//   - [ErrConflict]: the feed is paused, or another reader has taken over.
//   - [ErrCompacted]: the feed is lost or was reset, or the position is too old.
//   - [ErrInvalidArgument]: the feed does not exist.
//   - ctx has ended, or no node has served the feed for a minute (but see [OnState]).
func (r *FeedReader) Batches(ctx context.Context) iter.Seq2[FeedBatch, error] {
	return sequence(func(yield func(FeedBatch) bool) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var epoch uint64 // of the loop's first stream, which later ones continue
		open := func(ctx context.Context, failed []*node) (*stream, *kvpb.ReadFeedResponse, error) {
			s, reply, err := r.open(ctx, failed, epoch)
			if err == nil {
				epoch = reply.Epoch
				r.epoch.Store(epoch)
			}
			return s, reply, err
		}
		var stop error
		follow := func(s *stream, first *kvpb.ReadFeedResponse) *failure {
			return r.follow(s, first, func(batch FeedBatch) bool {
				if stop = r.client.life.check(ctx); stop != nil {
					return false
				}
				r.position = batch.Position // also of an idle response, since older positions expire
				return len(batch.Events) == 0 || yield(batch)
			})
		}
		err := resumer[*kvpb.ReadFeedResponse]{r.client, readingFeed, r.options.onState, open, follow}.run(ctx)
		if stop != nil {
			return interrupted(stop, readingFeed)
		}
		return err
	})
}

// Acknowledge durably stores that batch and all earlier ones are processed. It fails with
// [ErrConflict] if another reader has taken over. After any error, it is safe to call it again.
func (r *FeedReader) Acknowledge(ctx context.Context, batch FeedBatch) error {
	if batch.Position == "" || !utf8.ValidString(batch.Position) {
		return invalid("Acknowledge needs a batch of this feed")
	}
	request := &kvpb.AcknowledgeFeedRequest{Name: r.name, Epoch: r.epoch.Load(), Position: batch.Position}
	k := r.client.newRead(deadlineOf(ctx, r.client.config.timeout), freshness{}) // harmless to do twice
	return k.unary(ctx, method.AcknowledgeFeed, request, &kvpb.AcknowledgeFeedResponse{})
}

func (r *FeedReader) open(ctx context.Context, failed []*node, epoch uint64) (*stream, *kvpb.ReadFeedResponse, error) {
	k, reply := r.client.newRead(time.Now().Add(r.client.config.timeout), freshness{}), &kvpb.ReadFeedResponse{}
	k.failed = failed
	request := &kvpb.ReadFeedRequest{Name: r.name, Position: r.position, ExpandClear: r.options.expandClear, Epoch: epoch}
	s, err := k.open(ctx, method.ReadFeed, []proto.Message{request}, reply, nil)
	return s, reply, err
}

// follow returns nil when take returns false. It holds events back until their position arrives,
// since another node would send them again.
func (r *FeedReader) follow(s *stream, reply *kvpb.ReadFeedResponse, take func(FeedBatch) bool) *failure {
	var held []FeedEvent
	for heldBytes := 0; ; {
		for _, event := range reply.Events {
			held = append(held, feedEventOf(event))
		}
		if reply.Position != "" {
			if !take(FeedBatch{held, reply.Position}) {
				return nil
			}
			held, heldBytes = nil, 0
		} else if heldBytes += proto.Size(reply); heldBytes > heldBytesMax {
			return &failure{kind: ErrTooLarge, message: "one batch of the feed has more than 256 MiB"}
		}
		if f := s.exchange(r.silenceMax, reply); f != nil {
			return f
		}
	}
}

func feedEventOf(e *kvpb.FeedEvent) FeedEvent {
	event := FeedEvent{
		Kind: FeedEventKind(e.Kind), Record: recordOf(e.Record), End: string(e.End), More: e.More,
		Version: e.Version, Site: e.Site, ItemsOmitted: e.ItemsOmitted, Part: e.Part, Incomplete: e.Incomplete,
	}
	if e.ItemsJson != "" {
		event.Items = json.RawMessage(e.ItemsJson)
	}
	if e.ChangesJson != "" {
		event.Changes = json.RawMessage(e.ChangesJson)
	}
	return event
}
