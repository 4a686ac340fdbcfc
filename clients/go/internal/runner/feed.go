package main

import (
	"context"
	"encoding/hex"
	"fmt"
	"iter"

	kvstore "kvstore.example/kvstore/clients/go"
)

type feed struct {
	reader *kvstore.FeedReader
	next   func() (kvstore.FeedBatch, error, bool)
	end    func()
	last   kvstore.FeedBatch
}

func (f *feed) do(ctx context.Context, q *request) (object, error) {
	switch q.Do {
	case "acknowledge":
		return object{}, f.reader.Acknowledge(ctx, f.last)
	case "end":
		f.end()
		return object{}, nil
	}
	items := []object{}
	for len(items) < q.Count {
		batch, err, ok := f.next()
		if err != nil || !ok {
			return object{"items": items}, err
		}
		f.last, items = batch, append(items, each(batch.Events, showFeedEvent)...)
	}
	return object{"items": items, "position": f.last.Position}, nil
}

func (r *runner) callFeed(ctx context.Context, c *kvstore.Client, q *request) (object, error) {
	switch q.Do {
	case "read_feed":
		reader, err := c.ReadFeed(q.Feed, kvstore.From(q.Position))
		if err != nil {
			return nil, err
		}
		next, end := iter.Pull2(reader.Batches(context.Background()))
		return r.keep(q, &feed{reader: reader, next: next, end: end}), nil
	case "create_feed":
		config := kvstore.FeedConfig{Prefix: string(q.Prefix), StartNow: q.StartNow, Hold: q.HoldMs.duration(), HoldBytes: q.HoldBytes}
		return object{}, c.CreateFeed(ctx, q.Feed, config)
	case "get_feed":
		info, err := c.GetFeed(ctx, q.Feed)
		return object{
			"keyspace": info.Keyspace, "prefix": hex.EncodeToString([]byte(info.Prefix)), "state": info.State,
			"epoch": fmt.Sprint(info.Epoch),
		}, err
	case "list_feeds":
		feeds, err := c.ListFeeds(ctx)
		return object{"feeds": each(feeds, func(info kvstore.FeedInfo) string { return info.Name })}, err
	}
	change := map[string]func(context.Context, string) error{
		"pause_feed": c.PauseFeed, "resume_feed": c.ResumeFeed, "skip_feed": c.SkipFeed,
		"reset_feed": c.ResetFeed, "drop_feed": c.DropFeed,
	}
	return object{}, change[q.Do](ctx, q.Feed)
}

func showFeedEvent(event kvstore.FeedEvent) object {
	shown := showRecord(&event.Record)
	shown["kind"], shown["version"] = event.Kind.String(), fmt.Sprint(event.Version)
	return shown
}
