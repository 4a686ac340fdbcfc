package main

import (
	"encoding/json"
	"fmt"
)

// A checkpoint is the value of a feed's record in the positions topic. Later
// releases must be able to read it, so only add members.
type checkpoint struct {
	// The changes before Position are in the topic. Empty means the position
	// that kvstore stores.
	Position   string `json:"position"`
	Generation string `json:"generation"`
	Topic      string `json:"topic"`
	TopicID    string `json:"topic_id,omitempty"`
	Partitions int    `json:"partitions"`
	// The random ID of the process that wrote the checkpoint.
	Owner string `json:"owner"`
	// The topic was empty or a gap was accepted, and no event has followed yet.
	// Only then is the clear event of a reset harmless.
	MayClear bool `json:"may_clear,omitempty"`
}

// parseCheckpoint returns nil for a tombstone.
func parseCheckpoint(value []byte) (*checkpoint, error) {
	if value == nil {
		return nil, nil
	}
	var parsed checkpoint
	if err := json.Unmarshal(value, &parsed); err != nil {
		return nil, err
	}
	if parsed.Topic == "" {
		return nil, fmt.Errorf("%.100q names no topic", value)
	}
	return &parsed, nil
}

// isFor is false for a topic that was deleted and created again. Brokers before
// Kafka 2.8 have no topic IDs.
func (c *checkpoint) isFor(topic topicInfo) bool {
	return c.Topic == topic.name && (c.TopicID == topic.id || c.TopicID == "" || topic.id == "")
}

// A gap explains why a topic lacks changes of its feed.
type gap struct {
	cause, remedy string
}

var (
	gapAfterReset = &gap{
		"the feed was reset or recreated, so the topic may hold keys that were deleted meanwhile",
		"restart with a new, empty --topic",
	}
	gapAfterExpiry = &gap{
		"kvstore no longer has the changes after the position in Kafka, perhaps because another reader acknowledged them",
		"run `kvstore feed reset` and restart with a new, empty --topic",
	}
)

func (g *gap) fatal(feed, topic string) error {
	return fatalf(exitError, "the feed %q cannot continue in the topic %q: %s; %s, or once with --accept-gap",
		feed, topic, g.cause, g.remedy)
}

// resume returns the checkpoint from which to write a stream into a topic, and
// the gap that this would leave, if any. `stored` is nil on the first run.
// `isExpired` means that kvstore refused the stored position.
func resume(stored *checkpoint, generation string, isExpired bool, topic topicInfo) (checkpoint, *gap) {
	next := checkpoint{Generation: generation, Topic: topic.name, TopicID: topic.id, Partitions: topic.partitions}
	switch {
	case stored == nil:
		next.MayClear = topic.isEmpty
		return next, nil
	case stored.Generation != generation:
		next.MayClear = true
		if topic.isEmpty && (!stored.isFor(topic) || stored.Position == "") {
			return next, nil
		}
		return next, gapAfterReset
	case isExpired:
		return next, gapAfterExpiry
	}
	next.Position = stored.Position
	next.MayClear = stored.MayClear && (stored.isFor(topic) || topic.isEmpty)
	if stored.isFor(topic) || stored.Position == "" {
		return next, nil
	}
	cause := fmt.Sprintf("its earlier changes went to the topic %q", stored.Topic)
	if stored.Topic == topic.name {
		cause = "the topic was deleted and created again"
	}
	return next, &gap{cause, "run `kvstore feed reset` for a new copy and restart"}
}
