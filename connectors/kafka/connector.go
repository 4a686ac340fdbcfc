package main

// The connector works in sessions. A session does this, in this order:
//
//  1. It fences earlier producers, which settles their last transaction.
//  2. It reads the checkpoints of the feed and of the topic from the positions topic.
//  3. It opens the feed at the checkpoint's position.
//  4. It writes whole batches and a new checkpoint in each transaction, and
//     acknowledges a position to kvstore only after its commit.
//
// Any error ends the session. The next one trusts only the checkpoint, so a
// commit with an unknown result needs no special case.
//
// Kafka reports a transaction that timed out like one that was fenced. The
// checkpoint's owner distinguishes them: a process exits when it finds that
// another process has replaced its checkpoint.

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	firstPause = 100 * time.Millisecond
	pauseMax   = 2 * time.Second
	// Long enough to outlast the open transaction of another feed's connector.
	setupTimeout = 2 * transactionTimeout
	// An error that repeats is logged at this interval.
	repeatLogInterval = 30 * time.Second
)

// A connector holds the state that outlives a session.
type connector struct {
	cfg    *config
	health *health
	feed   feed
	owner  string

	clusterID    string
	described    description
	hasConnected bool // to Kafka
	hasCommitted bool
	hasDelivered bool // it has committed a checkpoint of the topic
	failures     int  // since changes were last committed

	lastLogged   string
	lastLoggedAt time.Time
}

func newConnector(cfg *config, health *health) *connector {
	return &connector{cfg: cfg, health: health, feed: feed{cfg: cfg}, owner: rand.Text()}
}

// run returns nil once the context is cancelled, or a fatal error.
func (c *connector) run(ctx context.Context) error {
	for {
		err := c.runSession(ctx)
		if isFatal(err) {
			return err
		}
		if !c.pause(ctx, err) {
			slog.Info("stopped")
			return nil
		}
	}
}

// pause reports an error and waits before a retry. It returns false on shutdown.
func (c *connector) pause(ctx context.Context, err error) bool {
	if ctx.Err() != nil {
		return false
	}
	c.health.setProblem(err.Error())
	c.health.retries.Add(1)
	if err.Error() != c.lastLogged || time.Since(c.lastLoggedAt) > repeatLogInterval {
		slog.Warn("delivery is interrupted; retrying", "error", err)
		c.lastLogged, c.lastLoggedAt = err.Error(), time.Now()
	}
	c.failures++
	if isAny(err, kerr.ProducerFenced, kerr.InvalidProducerEpoch) {
		// Gives a newer process the time to write its checkpoint.
		return sleep(ctx, pauseMax)
	}
	return sleep(ctx, pauseAfter(c.failures))
}

func pauseAfter(failures int) time.Duration {
	return min(firstPause<<min(max(failures-1, 0), 10), pauseMax)
}

// sleep returns false if the context ends first.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
		return true
	case <-ctx.Done():
		return false
	}
}

func (c *connector) kafkaError(err error) error { return explainKafka(c.cfg, c.hasConnected, err) }

func (c *connector) runSession(ctx context.Context) error {
	if err := c.identifyCluster(ctx); err != nil {
		return err
	}
	setup, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	topic, err := prepareTopics(setup, c.cfg, c.described.hasChanges())
	if err != nil {
		return c.kafkaError(err)
	}
	c.hasConnected = true
	out, err := newProducer(c.cfg, feedKey(c.clusterID, c.cfg.feed), topic)
	if err != nil {
		return c.kafkaError(err)
	}
	defer out.close()
	found, err := c.takeOver(setup, out, topic)
	if err != nil {
		return err
	}
	stored := found.choose(c.clusterID, topic)
	in, isExpired, err := c.awaitFeed(ctx, out, found.ofFeed, stored)
	if err != nil {
		return err
	}
	defer in.close()
	if err := c.checkStream(in); err != nil {
		return err
	}
	point, err := c.chooseCheckpoint(stored, in, isExpired, topic)
	if err != nil {
		return err
	}
	if stored != nil && stored.Cluster != c.clusterID {
		if err := c.fenceCluster(ctx, stored.Cluster, topic); err != nil {
			return err
		}
	}
	return newDelivery(c, in, out, point, topic).run(ctx)
}

// identifyCluster opens the feed once, because the transactional ID contains the
// cluster's ID, and the settings of a new topic depend on the feed.
func (c *connector) identifyCluster(ctx context.Context) error {
	if c.clusterID != "" {
		return nil
	}
	in, err := c.feed.open(ctx, "")
	if err != nil {
		return err
	}
	defer in.close()
	if err := c.describeFeed(in); err != nil {
		return err
	}
	c.clusterID = in.header.ClusterId
	return nil
}

func (c *connector) describeFeed(in *stream) error {
	described, err := in.describe(openTimeout)
	if status.Code(err) == codes.PermissionDenied {
		// Only an operator without `observe` gets here, for a feed that has no reader.
		slog.Warn("cannot describe the feed; make this login its --reader", "error", messageOf(err))
		described = description{Generation: in.header.Generation, isUnknown: true}
	} else if err != nil {
		return fmt.Errorf("kvstore at %s: %s", in.endpoint, messageOf(err))
	}
	c.described = described
	return nil
}

// checkStream fails unless the session was prepared for this stream's feed.
func (c *connector) checkStream(in *stream) error {
	if in.header.ClusterId != c.clusterID {
		return fatalf(exitError, "kvstore at %s belongs to the cluster %s, not to %s; check --endpoints",
			in.endpoint, in.header.ClusterId, c.clusterID)
	}
	if in.header.Generation != c.described.Generation {
		return cmp.Or(c.describeFeed(in), errors.New("the feed has just been reset or recreated"))
	}
	return nil
}

func (c *connector) takeOver(ctx context.Context, out *producer, topic topicInfo) (checkpoints, error) {
	if err := out.fence(ctx); err != nil {
		return checkpoints{}, c.kafkaError(err)
	}
	ofTopic := topicKey(topic.name, c.cfg.feed)
	loaded, err := loadCheckpoints(ctx, c.cfg, out.client, out.id, ofTopic)
	if err != nil {
		return checkpoints{}, c.kafkaError(fmt.Errorf("topic %q: %w", c.cfg.positionsTopic, err))
	}
	found := checkpoints{ofFeed: loaded[out.id], ofTopic: loaded[ofTopic]}
	if !c.hasCommitted || found.ofFeed == nil {
		return found, nil
	}
	if found.ofFeed.Owner != c.owner {
		return found, fatalf(exitFenced,
			"fenced: another kvstore-kafka has taken over the feed %q; run one for each feed", c.cfg.feed)
	}
	if last := found.choose(c.clusterID, topic); c.hasDelivered && last.Cluster != c.clusterID {
		return found, fatalf(exitFenced,
			"fenced: the kvstore-kafka of the cluster %s has taken over the topic %q", last.Cluster, topic.name)
	}
	return found, nil
}

// fenceCluster stops the connector of the cluster that wrote the topic before.
func (c *connector) fenceCluster(ctx context.Context, cluster string, topic topicInfo) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	other, err := newProducer(c.cfg, feedKey(cluster, c.cfg.feed), topic)
	if err != nil {
		return c.kafkaError(err)
	}
	defer other.close()
	// A login may be limited to the ID of its own cluster.
	if err = other.fence(ctx); errors.Is(err, kerr.TransactionalIDAuthorizationFailed) {
		slog.Warn("cannot fence the connector of another cluster; make sure that it has stopped", "cluster", cluster)
		return nil
	}
	return c.kafkaError(err)
}

func (c *connector) commit(ctx context.Context, out *producer, point checkpoint, keys ...string) error {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()
	point.Owner = c.owner
	if err := out.commit(ctx, point, keys...); err != nil {
		return c.kafkaError(err)
	}
	c.hasCommitted = true
	return nil
}

// awaitFeed retries until kvstore is available. It commits the feed's checkpoint
// before each attempt, so that a fenced process does not end its successor's stream.
func (c *connector) awaitFeed(ctx context.Context, out *producer, ofFeed, stored *checkpoint) (*stream, bool, error) {
	for {
		if ofFeed != nil && !c.cfg.atLeastOnce {
			if err := c.commit(ctx, out, *ofFeed, out.id); err != nil {
				return nil, false, err
			}
		}
		in, isExpired, err := c.openFeed(ctx, stored)
		if err == nil || isFatal(err) || !c.pause(ctx, err) {
			return in, isExpired, err
		}
	}
}

// openFeed falls back to kvstore's own position if the checkpoint's is expired.
func (c *connector) openFeed(ctx context.Context, stored *checkpoint) (in *stream, isExpired bool, err error) {
	if stored != nil && stored.Cluster == c.clusterID && stored.next() != "" {
		in, err = c.feed.open(ctx, stored.next())
		if err == nil && in.header.Generation != stored.Generation {
			in.close()
		} else if !errors.Is(err, errCompacted) {
			return in, false, err
		}
		isExpired = true
	}
	in, err = c.feed.open(ctx, "")
	return in, isExpired, err
}

func (c *connector) chooseCheckpoint(stored *checkpoint, in *stream, isExpired bool, topic topicInfo) (checkpoint, error) {
	if stored != nil && stored.isFor(topic) {
		warnIfRepartitioned(topic.name, stored.Partitions, topic.partitions)
	}
	from := source{c.clusterID, in.header.Generation, isExpired, c.described.isAtStart(in.header.Position)}
	point, missed := resume(stored, from, topic)
	if point.Position == "" {
		point.Start = in.header.Position
	}
	if missed != nil {
		return point, c.acceptGap(missed)
	}
	if stored == nil && c.described.Start == "now" {
		slog.Warn("the feed has `--start now`, so the topic gets only the changes that no reader has acknowledged")
	}
	return point, nil
}

// acceptGap returns a fatal error without --accept-gap.
func (c *connector) acceptGap(missed *gap) error {
	if !c.cfg.acceptGap {
		return missed.fatal(c.cfg.feed, c.cfg.topic)
	}
	slog.Warn("continuing after a gap, as --accept-gap allows", "cause", missed.cause)
	c.health.gaps.Add(1)
	return nil
}
