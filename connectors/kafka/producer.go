package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// After a crash, consumers wait this long unless the connector restarts.
	transactionTimeout = time.Minute
	abortTimeout       = 2 * time.Second

	bufferedBytesMax   = 32 << 20
	bufferedRecordsMax = 50_000
	// Leaves room for a checkpoint, however low the limit of the other topic is.
	checkpointBytesMax = 1_000_000
)

// A producer writes changes and checkpoints. After any error it must be closed.
type producer struct {
	cfg    *config
	client *kgo.Client
	id     string // the transactional ID
	isOpen bool   // records were written since the last commit
	// The first error of a record. The client reports it from another goroutine.
	failure atomic.Pointer[error]
}

func newProducer(cfg *config, id string, topic topicInfo) (*producer, error) {
	options := []kgo.Opt{
		kgo.RecordPartitioner(newPartitioner(cfg.positionsTopic, topic.partitions)),
		kgo.MaxBufferedBytes(max(bufferedBytesMax, topic.bytesMax)),
		kgo.MaxBufferedRecords(bufferedRecordsMax),
		kgo.ProducerBatchMaxBytesFn(func(name string) int32 {
			if name == topic.name {
				return int32(topic.bytesMax)
			}
			return checkpointBytesMax
		}),
	}
	if cfg.atLeastOnce {
		// Otherwise the client would continue after a lost record.
		options = append(options, kgo.StopProducerOnDataLossDetected())
	} else {
		options = append(options, kgo.TransactionalID(id), kgo.TransactionTimeout(transactionTimeout))
	}
	client, err := newKafkaClient(cfg, options...)
	return &producer{cfg: cfg, client: client, id: id}, err
}

// newPartitioner hashes the keys of changes with murmur2, as Kafka's Java client
// does. Checkpoints go to partition 0, which keeps them in one order.
func newPartitioner(positionsTopic string, partitions int) kgo.Partitioner {
	return kgo.BasicConsistentPartitioner(func(topic string) func(*kgo.Record, int) int {
		if topic == positionsTopic {
			return func(*kgo.Record, int) int { return 0 }
		}
		byKey := kgo.StickyKeyPartitioner(nil).ForTopic(topic)
		return func(record *kgo.Record, count int) int {
			warnIfRepartitioned(topic, partitions, count)
			partitions = count
			return byKey.Partition(record, count)
		}
	})
}

func warnIfRepartitioned(topic string, before, now int) {
	if before != now {
		slog.Warn("the number of partitions changed; consumers may see changes of a key out of order",
			"topic", topic, "before", before, "now", now)
	}
}

// fence aborts the open transaction of any earlier producer with this ID, and
// makes Kafka reject its further writes.
func (p *producer) fence(ctx context.Context) error {
	if p.cfg.atLeastOnce {
		return nil
	}
	if _, _, err := p.client.ProducerID(ctx); err != nil {
		return fmt.Errorf("cannot start transactions, which --at-least-once does without: %w", err)
	}
	return nil
}

// write blocks while the buffer is full.
func (p *producer) write(ctx context.Context, records ...*kgo.Record) error {
	if !p.isOpen && !p.cfg.atLeastOnce {
		if err := p.client.BeginTransaction(); err != nil {
			return err
		}
	}
	p.isOpen = true
	noteResult := p.noteResult
	for _, record := range records {
		if err := cmp.Or(p.firstFailure(), ctx.Err()); err != nil {
			return err
		}
		p.client.Produce(ctx, record, noteResult)
	}
	return nil
}

func (p *producer) noteResult(record *kgo.Record, err error) {
	if err == nil {
		return
	}
	failure := fmt.Errorf("topic %q: %w", record.Topic, err)
	if errors.Is(err, kerr.MessageTooLarge) {
		failure = fmt.Errorf("the batch with the key %.200q is too large; raise max.message.bytes: %w", record.Key, failure)
	}
	p.failure.CompareAndSwap(nil, &failure)
}

func (p *producer) firstFailure() error {
	if failure := p.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

func (p *producer) flush(ctx context.Context) error {
	err := p.client.Flush(ctx)
	return cmp.Or(p.firstFailure(), err)
}

// commit makes the written records and the checkpoint durable. After an error,
// only the positions topic shows whether it did.
func (p *producer) commit(ctx context.Context, point checkpoint, keys ...string) error {
	if p.cfg.atLeastOnce {
		// Without a transaction, the checkpoint must not overtake its changes.
		if err := p.flush(ctx); err != nil {
			return err
		}
	}
	value, _ := json.Marshal(point)
	for _, key := range keys {
		if err := p.write(ctx, &kgo.Record{Topic: p.cfg.positionsTopic, Key: []byte(key), Value: value}); err != nil {
			return err
		}
	}
	if err := p.flush(ctx); err != nil {
		return err
	}
	p.isOpen = false
	if p.cfg.atLeastOnce {
		return nil
	}
	return p.client.EndTransaction(ctx, kgo.TryCommit)
}

// close tries to abort an open transaction, because consumers wait for its end.
func (p *producer) close() {
	if p.isOpen && !p.cfg.atLeastOnce {
		ctx, cancel := context.WithTimeout(context.Background(), abortTimeout)
		defer cancel()
		if p.client.AbortBufferedRecords(ctx) == nil {
			_ = p.client.EndTransaction(ctx, kgo.TryAbort)
		}
	}
	p.client.Close()
}
