package kvstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

// A Tx is one run of a transaction. It belongs to one goroutine. Once a read or write has failed, all
// later ones fail and nothing is committed, even if the error is ignored. [ErrNotFound] is no failure.
type Tx struct {
	client   *Client
	ctx      context.Context
	deadline time.Time
	stream   *stream // nil before the first read

	seen    map[string]uint64 // revisions; 0: absent
	scanned bool
	written map[string]*kvpb.Operation
	unsent  []*kvpb.Operation
	size    int

	death *Error
	again bool // a new run may succeed
	over  bool
}

// Get returns the value of key, or [ErrNotFound].
func (tx *Tx) Get(key string) ([]byte, error) {
	record, err := tx.GetRecord(key)
	return record.Value, err
}

// GetRecord is [Tx.Get] with the key's revision, which is 0 for a write of this transaction.
func (tx *Tx) GetRecord(key string) (Record, error) {
	if err := tx.accept(checkKey(key)); err != nil {
		return Record{}, err
	}
	read := &kvpb.InteractRequest_Read{Keys: [][]byte{[]byte(key)}}
	reply, err := tx.step(&kvpb.InteractRequest{Step: &kvpb.InteractRequest_Read_{Read: read}})
	if err != nil {
		return Record{}, err
	}
	var record *kvpb.Record
	if len(reply.Records) > 0 {
		record = reply.Records[0]
	}
	tx.noteRead(key, record.GetRevision())
	return Result{Record: optionalRecord(record)}.found()
}

// GetMany reads keys in one round trip, and returns the values of those that exist.
func (tx *Tx) GetMany(keys ...string) (map[string][]byte, error) {
	read, values := &kvpb.InteractRequest_Read{}, map[string][]byte{}
	for _, key := range keys {
		if err := tx.accept(checkKey(key)); err != nil {
			return nil, err
		}
		read.Keys = append(read.Keys, []byte(key))
	}
	if len(keys) == 0 {
		return values, tx.check()
	}
	reply, err := tx.step(&kvpb.InteractRequest{Step: &kvpb.InteractRequest_Read_{Read: read}})
	if err != nil {
		return nil, err
	}
	revisions := map[string]uint64{}
	for _, record := range reply.Records {
		values[string(record.Key)], revisions[string(record.Key)] = record.Value, record.Revision
	}
	for _, key := range keys {
		tx.noteRead(key, revisions[key])
	}
	return values, nil
}

func (tx *Tx) noteRead(key string, revision uint64) {
	if _, known := tx.seen[key]; !known && tx.written[key] == nil {
		tx.seen[key] = revision
	}
}

// Put writes a key at the commit. It takes [WithTTL] and [WithLease].
func (tx *Tx) Put(key string, value []byte, options ...Option) error {
	return tx.write(putOp("Tx.Put", 0, key, bytes.Clone(value), options))
}

// Delete deletes a key at the commit.
func (tx *Tx) Delete(key string) error { return tx.write(deleteOp("Tx.Delete", 0, key, nil)) }

// Scan yields records in the order of their keys. A key that appears among them before the commit is
// a conflict. It takes [Limit].
func (tx *Tx) Scan(keys Keys, options ...Option) iter.Seq2[Record, error] {
	return sequence(func(yield func(Record) bool) error {
		o, err := gather("Tx.Scan", forLimit, options)
		if err := tx.accept(err); err != nil {
			return err
		}
		tx.scanned = true
		const pageRecords = 1000
		left := int(cmp.Or(o.limit, math.MaxInt))
		for rest := keys.message(); rest != nil && left > 0; {
			scan := &kvpb.InteractRequest_Scan{Range: rest, Limit: uint32(min(left, pageRecords))}
			page, err := tx.step(&kvpb.InteractRequest{Step: &kvpb.InteractRequest_Scan_{Scan: scan}})
			if err != nil {
				return err
			}
			for _, record := range page.Records[:min(left, len(page.Records))] {
				if !yield(recordOf(record)) {
					return nil
				}
			}
			rest, left = page.Rest, left-len(page.Records)
		}
		return nil
	})
}

func (tx *Tx) write(op Op) error {
	if err := tx.accept(op.err); err != nil {
		return err
	}
	if tx.size += sizeOf(op.message); tx.size > requestBytesMax {
		return tx.accept(tooLarge("the transaction", tx.size, requestBytesMax))
	}
	tx.written[string(op.message.Key)] = op.message
	tx.unsent = append(tx.unsent, op.message)
	return nil
}

func (tx *Tx) step(request *kvpb.InteractRequest) (*kvpb.InteractResponse, error) {
	if err := tx.check(); err != nil {
		return nil, err
	}
	reply := &kvpb.InteractResponse{}
	if tx.stream != nil {
		if f := tx.exchange(request, reply); f != nil {
			return nil, tx.fail(f)
		}
		return reply, nil
	}
	k := tx.client.newRead(tx.deadline, freshness{})
	k.header.RequestId, k.size = tx.client.ids.next(), tx.size
	var err error
	tx.stream, err = k.open(tx.ctx, method.Interact, append([]proto.Message{beginStep(k)}, tx.flush(request)...), reply, nil)
	return reply, tx.accept(err)
}

func (tx *Tx) exchange(request *kvpb.InteractRequest, reply *kvpb.InteractResponse) *failure {
	limit := shareOf(min(time.Until(tx.deadline), repeatWindow)) + time.Duration(tx.size)*timePerByte
	return tx.stream.exchange(limit, reply, tx.flush(request)...)
}

// flush returns request behind the writes that the stream has not had.
func (tx *Tx) flush(request *kvpb.InteractRequest) []proto.Message {
	if len(tx.unsent) == 0 {
		return []proto.Message{request}
	}
	write := &kvpb.InteractRequest_Write{Operations: tx.unsent}
	tx.unsent = nil
	return []proto.Message{&kvpb.InteractRequest{Step: &kvpb.InteractRequest_Write_{Write: write}}, request}
}

func (tx *Tx) check() error {
	if tx.over {
		return &Error{Kind: ErrClosed, Message: "the transaction is over; use tx only inside its function"}
	}
	if tx.death != nil {
		return tx.death
	}
	return nil
}

// accept ends the run if there is an error, and returns why the run has ended, if it has.
func (tx *Tx) accept(err error) error {
	var e *Error
	if tx.check() == nil && errors.As(err, &e) {
		return tx.die(e, e.Kind == ErrConflict)
	}
	return tx.check()
}

// fail ends a run that has certainly written nothing.
func (tx *Tx) fail(f *failure) error {
	now, wrongClock := f.serverTime()
	if wrongClock {
		tx.client.ids.setTime(now)
	}
	e := &Error{Kind: f.kind, Message: f.message, Node: tx.stream.node.address}
	return tx.die(e, wrongClock || f.kind == ErrConflict || mayResume(f))
}

func (tx *Tx) die(why *Error, again bool) error {
	tx.death, tx.again = why, again
	return why
}
