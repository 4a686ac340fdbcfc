package main

import (
	"context"
	"iter"
	"sync"

	kvstore "kvstore.example/kvstore/clients/go"
)

// A cursor is a scan or a watch that is read piece by piece. At its end, next returns nil.
type cursor struct {
	next func() (object, error)
	end  func()
}

func (c *cursor) take(count int) (object, error) {
	items := []object{}
	for range count {
		item, err := c.next()
		if err != nil {
			return nil, err
		}
		if item == nil {
			break
		}
		items = append(items, item)
	}
	return object{"items": items}, nil
}

func scan(c *kvstore.Client, keys kvstore.Keys, options []kvstore.Option) *cursor {
	return pull(c.Scan(context.Background(), keys, options...))
}

func pull(records iter.Seq2[kvstore.Record, error]) *cursor {
	next, stop := iter.Pull2(records)
	return &cursor{end: stop, next: func() (object, error) {
		if record, err, ok := next(); ok {
			return showRecord(&record), err
		}
		return nil, nil
	}}
}

// watch returns once the watch is connected or has failed.
func watch(c *kvstore.Client, q *request) *cursor {
	ctx, cancel := context.WithCancel(context.Background())
	begun, events := make(chan struct{}), make(chan object)
	begin := sync.OnceFunc(func() { close(begun) })
	var failure error
	go func() {
		defer begin()
		defer close(events)
		onState := kvstore.OnState(func(kvstore.WatchState, error) { begin() })
		for event, err := range c.Watch(ctx, q.keys(), kvstore.From(q.Position), onState) {
			if failure = err; err != nil {
				return
			}
			shown := showRecord(&event.Record)
			shown["kind"], shown["position"] = event.Kind.String(), event.Position
			select {
			case events <- shown:
			case <-ctx.Done():
			}
		}
	}()
	<-begun
	return &cursor{end: cancel, next: func() (object, error) {
		if event, ok := <-events; ok {
			return event, nil
		}
		return nil, failure
	}}
}
