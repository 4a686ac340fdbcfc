package kvstore

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

// A FeedConfig defines a feed. Its zero value copies the whole keyspace and then follows it.
type FeedConfig struct {
	Prefix           string
	StartNow         bool          // leaves out the first copy
	Hold             time.Duration // how long history waits for the reader; 0: the server's default
	HoldBytes        uint64        // how much history waits for the reader; 0: the server's default
	Reader           string        // the user who may read the feed; empty: its creator
	ExpandClear      bool          // delivers FLUSHDB as a delete of each key
	WholeCollections bool          // fills [FeedEvent.Items]
	ElementChanges   bool          // fills [FeedEvent.Changes] instead; needs cluster version 4
}

// A FeedInfo describes a feed.
type FeedInfo struct {
	Name, Keyspace, Prefix string
	State                  string // "active", "copying", "paused" or "lost"
	Lag                    time.Duration
	HeldBytes, Epoch       uint64
	LastError              string // empty if there is none
}

// CreateFeed creates a feed in the client's keyspace. It succeeds if the feed exists with the same
// definition, and fails with [ErrInvalidArgument] if it has another one.
func (c *Client) CreateFeed(ctx context.Context, name string, config FeedConfig) error {
	if config.Hold < 0 {
		return invalid("Hold must not be negative")
	}
	if config.WholeCollections && config.ElementChanges {
		return invalid("set WholeCollections or ElementChanges, not both")
	}
	fields := feedFields{
		Name: name, Keyspace: c.config.keyspace, Prefix: []byte(config.Prefix),
		Reader: config.Reader, ExpandClear: config.ExpandClear,
	}
	if config.StartNow {
		fields.Start = "now"
	}
	if config.Hold > 0 {
		fields.Hold = fmt.Sprintf("%dms", ceilMs(config.Hold))
	}
	if config.HoldBytes > 0 {
		fields.HoldBytes = fmt.Sprint(config.HoldBytes)
	}
	if config.WholeCollections {
		fields.Collections = "whole"
	} else if config.ElementChanges {
		fields.Collections = "changes"
	}
	return c.administer(ctx, "createFeed", fields, nil)
}

// GetFeed fails with [ErrInvalidArgument] if the feed does not exist.
func (c *Client) GetFeed(ctx context.Context, name string) (FeedInfo, error) {
	var found feedResult
	err := c.administer(ctx, "getFeed", feedFields{Name: name}, &found)
	return found.info(), err
}

// ListFeeds returns the feeds of all keyspaces.
func (c *Client) ListFeeds(ctx context.Context) ([]FeedInfo, error) {
	var found struct{ Feeds []feedResult }
	if err := c.administer(ctx, "listFeeds", feedFields{}, &found); err != nil {
		return nil, err
	}
	feeds := make([]FeedInfo, len(found.Feeds))
	for i, feed := range found.Feeds {
		feeds[i] = feed.info()
	}
	return feeds, nil
}

// PauseFeed ends the feed's reader, and refuses new ones until [Client.ResumeFeed].
func (c *Client) PauseFeed(ctx context.Context, name string) error {
	return c.administer(ctx, "pauseFeed", feedFields{Name: name}, nil)
}

// ResumeFeed lets a paused feed be read again.
func (c *Client) ResumeFeed(ctx context.Context, name string) error {
	return c.administer(ctx, "resumeFeed", feedFields{Name: name}, nil)
}

// SkipFeed passes over one batch without delivering it. It may fail with [ErrUnknownOutcome].
func (c *Client) SkipFeed(ctx context.Context, name string) error {
	return c.administer(ctx, "skipFeed", feedFields{Name: name}, nil)
}

// ResetFeed restarts the feed with [FeedClear] and a new copy. It may fail with [ErrUnknownOutcome].
func (c *Client) ResetFeed(ctx context.Context, name string) error {
	return c.administer(ctx, "resetFeed", feedFields{Name: name}, nil)
}

// DropFeed deletes the feed and releases its history. It may fail with [ErrUnknownOutcome].
func (c *Client) DropFeed(ctx context.Context, name string) error {
	return c.administer(ctx, "dropFeed", feedFields{Name: name}, nil)
}

type feedFields struct {
	Name        string `json:"name,omitempty"`
	Keyspace    string `json:"keyspace,omitempty"`
	Prefix      []byte `json:"prefix_base64,omitempty"`
	Start       string `json:"start,omitempty"`
	Hold        string `json:"hold,omitempty"`
	HoldBytes   string `json:"hold_bytes,omitempty"`
	Reader      string `json:"reader,omitempty"`
	ExpandClear bool   `json:"expand_clear,omitempty"`
	Collections string `json:"collections,omitempty"`
}

type feedResult struct {
	Name, Keyspace, Prefix, State string
	Epoch                         uint64
	BinaryPrefix                  []byte  `json:"prefix_base64"`
	LagSeconds                    float64 `json:"lag_seconds"`
	HeldBytes                     uint64  `json:"held_bytes"`
	LastError                     string  `json:"last_error"`
}

func (r feedResult) info() FeedInfo {
	return FeedInfo{
		Name: r.Name, Keyspace: r.Keyspace, Prefix: cmp.Or(r.Prefix, string(r.BinaryPrefix)), State: r.State,
		Lag: time.Duration(r.LagSeconds * float64(time.Second)), HeldBytes: r.HeldBytes, Epoch: r.Epoch, LastError: r.LastError,
	}
}

// administer decodes the operation's result into result, unless that is nil.
func (c *Client) administer(ctx context.Context, operation string, fields feedFields, result any) error {
	text, _ := json.Marshal(fields) // cannot fail for these types
	k, reply := c.newRead(deadlineOf(ctx, c.config.timeout), freshness{}), &kvpb.InvokeResponse{}
	// These are not idempotent. As writes without a request ID, they are not retried if they may have been applied.
	k.write = operation == "skipFeed" || operation == "resetFeed" || operation == "dropFeed"
	err := k.unary(ctx, method.Invoke, &kvpb.InvokeRequest{Operation: operation, FieldsJson: string(text)}, reply)
	if err != nil || result == nil {
		return err
	}
	if err := json.Unmarshal([]byte(reply.ResultJson), result); err != nil {
		return &Error{Kind: ErrInternal, Message: fmt.Sprintf("the result of %s is malformed: %v", operation, err)}
	}
	return nil
}
