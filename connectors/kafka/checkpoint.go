package main

import (
	"cmp"
	"encoding/json"
	"fmt"
)

// A checkpoint is the value of a record in the positions topic. Later releases
// must be able to read it, so only add members. See ADR 106.
type checkpoint struct {
	// The changes before Position are in the topic. Empty means the position
	// that kvstore stores.
	Position string `json:"position"`
	// Where the stream began, while Position is empty. It shows a later
	// `kvstore feed skip`.
	Start      string `json:"start,omitempty"`
	Generation string `json:"generation"`
	Topic      string `json:"topic"`
	TopicID    string `json:"topic_id,omitempty"`
	Partitions int    `json:"partitions"`
	// The random ID of the process that wrote the checkpoint.
	Owner string `json:"owner"`
	// The topic was empty or a gap was accepted, and no event has followed yet.
	// Only then is the clear event of a reset harmless.
	MayClear bool `json:"may_clear,omitempty"`
	// The ID of the feed's cluster. Version 0.3.0 does not write it.
	Cluster string `json:"cluster,omitempty"`
	// It continues a checkpoint of version 0.3.0, which let several clusters
	// write a feed of the same name into one topic.
	IsMigrated bool `json:"migrated,omitempty"`
}

// next is the position of the first change that the topic lacks.
func (c *checkpoint) next() string { return cmp.Or(c.Position, c.Start) }

// feedKey is the transactional ID, and the key of the feed's last checkpoint in
// any topic. Version 0.3.0 knows only this key.
func feedKey(cluster, feed string) string { return "kvstore-" + cluster + "-" + feed }

// topicKey is the key of the topic's last checkpoint from any cluster.
func topicKey(topic, feed string) string { return topic + "/" + feed }

// checkpoints holds the values of both keys. Each is nil if there is none.
type checkpoints struct {
	ofFeed, ofTopic *checkpoint
}

// choose returns the checkpoint that says what the topic holds. Without one, it
// returns that of the feed, or nil.
func (c checkpoints) choose(cluster string, topic topicInfo) *checkpoint {
	own, last := c.ofFeed, c.ofTopic
	if own != nil && own.Cluster == "" {
		migrated := *own
		migrated.Cluster, migrated.IsMigrated = cluster, true
		own = &migrated
	}
	if last == nil || !last.isFor(topic) {
		return own
	}
	// The feed's checkpoint is the newer one if version 0.3.0 has run since.
	if own != nil && own.isFor(topic) && (last.Cluster == cluster || own.IsMigrated && last.IsMigrated) {
		return own
	}
	return last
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

const (
	useNewTopic  = "restart with a new, empty --topic"
	resetAndMove = "run `kvstore feed reset` and " + useNewTopic
	resetAndFill = "run `kvstore feed reset` for a new copy and restart"
)

var (
	gapAfterReset = &gap{
		"the feed was reset or recreated, so the topic may hold keys that were deleted meanwhile", useNewTopic,
	}
	gapAfterExpiry = &gap{
		"kvstore no longer has the changes after the position in Kafka, " +
			"perhaps because of `kvstore feed skip`, or because another reader acknowledged them",
		resetAndMove,
	}
	gapInUsedTopic = &gap{
		"the topic has records, but the positions topic does not show that they come from this feed", useNewTopic,
	}
	gapBeforeStart = &gap{
		"the feed has already delivered keys elsewhere, which the topic would lack", resetAndFill,
	}
)

func (g *gap) fatal(feed, topic string) error {
	return fatalf(exitError, "the feed %q cannot continue in the topic %q: %s; %s, or once with --accept-gap",
		feed, topic, g.cause, g.remedy)
}

// A source describes an open stream.
type source struct {
	cluster, generation string
	// kvstore refused the checkpoint's position.
	isExpired bool
	// The stream has the whole first copy, if the feed has one.
	isAtStart bool
}

// resume returns the checkpoint from which to write a stream into a topic, and
// the gap that this would leave, if any. `stored` is nil on the first run.
func resume(stored *checkpoint, from source, topic topicInfo) (checkpoint, *gap) {
	next := checkpoint{
		Cluster: from.cluster, Generation: from.generation,
		Topic: topic.name, TopicID: topic.id, Partitions: topic.partitions,
	}
	isSameCluster := stored != nil && stored.Cluster == from.cluster
	next.IsMigrated = isSameCluster && stored.IsMigrated
	switch {
	case !isSameCluster || stored.Generation != from.generation || stored.Position == "" && !stored.isFor(topic):
		next.MayClear = true
		return next, findGapAtStart(stored, from, topic)
	case from.isExpired && (stored.Position != "" || !from.isAtStart):
		return next, gapAfterExpiry
	}
	next.Position = stored.Position
	next.MayClear = stored.MayClear && (stored.isFor(topic) || topic.isEmpty)
	if stored.isFor(topic) {
		return next, nil
	}
	cause := fmt.Sprintf("its earlier changes went to the topic %q", stored.Topic)
	if stored.Topic == topic.name {
		cause = "the topic was deleted and created again"
	}
	return next, &gap{cause, resetAndFill}
}

// findGapAtStart checks a stream that continues no checkpoint. A topic that
// retention has emptied is not new: its consumers still have the old keys.
func findGapAtStart(stored *checkpoint, from source, topic topicInfo) *gap {
	isKnown := stored != nil && stored.isFor(topic)
	var missed gap
	switch {
	case topic.isEmpty && (!isKnown || stored.Position == ""):
		if from.isAtStart {
			return nil
		}
		return gapBeforeStart
	case !isKnown:
		missed = *gapInUsedTopic
	case stored.Cluster != from.cluster:
		missed = gap{fmt.Sprintf("the topic has the changes of another cluster, %s, as after a restore, "+
			"so it may hold keys that this cluster lacks", stored.Cluster), useNewTopic}
	default:
		missed = *gapAfterReset
	}
	if !from.isAtStart {
		missed.remedy = resetAndMove
	}
	return &missed
}
