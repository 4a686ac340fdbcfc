package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kvstore.example/kvstore/connectors/kafka/internal/kvpb"
)

const (
	// The pause between two commits. A change after a quiet time does not wait.
	commitInterval = 50 * time.Millisecond
	// Nothing is written during a commit, so a backlog needs longer transactions.
	backlogCommitInterval = 400 * time.Millisecond
	backlogRecords        = 1000
	// On shutdown, a commit that has begun gets this long to finish.
	shutdownGrace = 5 * time.Second
)

// A delivery copies one stream into one producer.
type delivery struct {
	*connector
	in      *stream
	out     *producer
	encoder encoder

	// The checkpoint after the last whole batch that was written.
	point checkpoint
	// Everything written since the last commit ends with a whole batch.
	canCommit bool
	// The operator has skipped, so records up to the next position may be references.
	isSkipping  bool
	uncommitted tally
	committedAt time.Time
}

// A tally counts records for the metrics.
type tally struct {
	records, bytes, references int64
}

func newDelivery(c *connector, in *stream, out *producer, point checkpoint, topic topicInfo) *delivery {
	hasChanges, oversize := c.described.hasChanges(), oversizeStop
	if hasChanges {
		oversize = oversizeDivide
	}
	return &delivery{
		connector: c, in: in, out: out, point: point,
		encoder: encoder{topic.name, c.cfg.format, cmp.Or(c.cfg.oversize, oversize), topic.bytesMax, hasChanges},
	}
}

// run always returns an error. It first commits the whole batches that it has.
func (d *delivery) run(ctx context.Context) error {
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(shutdownGrace, cancel) })()
	if err := d.commitBatches(work); err != nil {
		return err
	}
	slog.Info("delivering", "endpoint", d.in.endpoint, "transactional_id", d.out.id, "position", d.point.Position)
	if hasPassed, _ := d.in.hasPassed(ctx, d.point.next()); hasPassed {
		slog.Warn("the feed was skipped or read by another program; continuing from the position in Kafka, " +
			"so only a record that is too large is affected")
	}
	d.health.setProblem("")
	d.lastLogged = ""
	err := d.copy(work)
	if d.canCommit {
		if failure := d.commitBatches(work); failure != nil && !isFatal(err) {
			return failure
		}
	}
	return err
}

// copy returns when the stream ends, as it also does on shutdown.
func (d *delivery) copy(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		var commitTime <-chan time.Time
		if d.canCommit {
			timer.Reset(d.timeToCommit())
			commitTime = timer.C
		}
		select {
		case response, isOpen := <-d.in.responses:
			if !isOpen {
				return d.feed.explainEnd(d.in)
			}
			if err := d.write(ctx, response); err != nil {
				return err
			}
		case <-commitTime:
		}
		if d.canCommit && d.timeToCommit() <= 0 {
			if err := d.commitBatches(ctx); err != nil {
				return err
			}
			d.committedAt, d.failures = time.Now(), 0
		}
	}
}

func (d *delivery) timeToCommit() time.Duration {
	if d.uncommitted.records >= backlogRecords {
		return time.Until(d.committedAt.Add(backlogCommitInterval))
	}
	return time.Until(d.committedAt.Add(commitInterval))
}

// write encodes a whole response first, so that a record that is too large does
// not keep the responses before it from being committed.
func (d *delivery) write(ctx context.Context, response *kvpb.ReadFeedResponse) error {
	records, err := d.encode(ctx, response.Events)
	if err != nil {
		return err
	}
	d.canCommit = false
	defer d.health.waitForKafka()()
	if err := d.out.write(ctx, records...); err != nil {
		return d.kafkaError(err)
	}
	if response.Position != "" {
		d.point.Position, d.point.Start, d.point.MayClear = response.Position, "", false
		d.isSkipping, d.canCommit = false, true
	}
	return nil
}

func (d *delivery) encode(ctx context.Context, events []*kvpb.FeedEvent) ([]*kgo.Record, error) {
	records, now := make([]*kgo.Record, 0, len(events)), time.Now()
	for _, event := range events {
		if eventTypes[event.Kind] == "" {
			if err := d.skip(event.Kind); err != nil {
				return nil, err
			}
			continue
		}
		pieces, err := d.encoder.encode(event, now)
		if errors.Is(err, errOversize) {
			pieces, err = d.encodeIfSkipped(ctx, event, now, err)
		}
		if err != nil {
			return nil, err
		}
		for _, record := range pieces {
			if record.Headers[len(record.Headers)-1].Key == headerOversize {
				d.uncommitted.references++
			}
			d.uncommitted.records++
			d.uncommitted.bytes += int64(len(record.Key) + len(record.Value))
		}
		records = append(records, pieces...)
	}
	return records, nil
}

// encodeIfSkipped omits the value of an oversize record if the operator has run
// `kvstore feed skip`. The batch that kvstore has passed may be an earlier one
// of the same response, so continuing from kvstore's position would lose it.
func (d *delivery) encodeIfSkipped(
	ctx context.Context, event *kvpb.FeedEvent, now time.Time, refusal error,
) ([]*kgo.Record, error) {
	if !d.isSkipping {
		var err error
		if d.isSkipping, err = d.in.hasPassed(ctx, d.point.next()); err != nil {
			return nil, fmt.Errorf("kvstore at %s: %s", d.in.endpoint, messageOf(err))
		}
	}
	if !d.isSkipping {
		return nil, refusal
	}
	slog.Warn("omitting a value that is too large, because the feed was skipped",
		"key", fmt.Sprintf("%.200s", event.GetRecord().GetKey()))
	lenient := d.encoder
	lenient.oversize = oversizeReference
	return lenient.encode(event, now)
}

// skip handles the events that concern no single key. They become no records,
// because a record has no order relative to those of other partitions.
func (d *delivery) skip(kind kvpb.FeedEvent_Kind) error {
	switch kind {
	case kvpb.FeedEvent_KIND_COPIED:
		slog.Info("the first copy is read")
		return nil
	case kvpb.FeedEvent_KIND_CLEAR:
		if d.point.MayClear {
			return nil
		}
		return d.acceptGap(gapAfterReset)
	default:
		return fatalf(exitError, "kvstore sent an event of the unknown kind %d; upgrade kvstore-kafka", kind)
	}
}

func (d *delivery) commitBatches(ctx context.Context) error {
	d.canCommit = false
	defer d.health.waitForKafka()()
	if err := d.commit(ctx, d.out, d.point, d.out.id, topicKey(d.point.Topic, d.cfg.feed)); err != nil {
		return err
	}
	d.hasDelivered = true
	d.in.acknowledge(d.point.next())
	d.health.countCommit(d.uncommitted)
	d.uncommitted = tally{}
	return nil
}
