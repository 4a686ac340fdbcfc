package main

// The connector works in sessions. A session does this, in this order:
//
//  1. It fences earlier producers, which settles their last transaction.
//  2. It reads the feed's checkpoint from the positions topic.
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
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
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
	hasConnected bool // to Kafka
	hasCommitted bool
	failures     int // since changes were last committed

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
	topic, err := prepareTopics(setup, c.cfg)
	if err != nil {
		return c.kafkaError(err)
	}
	c.hasConnected = true
	out, err := newProducer(c.cfg, "kvstore-"+c.clusterID+"-"+c.cfg.feed, topic)
	if err != nil {
		return c.kafkaError(err)
	}
	defer out.close()
	stored, err := c.takeOver(setup, out)
	if err != nil {
		return err
	}
	in, isExpired, err := c.awaitFeed(ctx, out, stored)
	if err != nil {
		return err
	}
	defer in.close()
	point, err := c.chooseCheckpoint(stored, in, isExpired, topic)
	if err != nil {
		return err
	}
	return newDelivery(c, in, out, point, topic).run(ctx)
}

// identifyCluster opens the feed once, because the transactional ID contains the
// cluster's ID.
func (c *connector) identifyCluster(ctx context.Context) error {
	if c.clusterID != "" {
		return nil
	}
	in, err := c.feed.open(ctx, "")
	if err != nil {
		return err
	}
	in.close()
	c.clusterID = in.header.ClusterId
	return nil
}

// takeOver returns the checkpoint, or nil if the feed has none.
func (c *connector) takeOver(ctx context.Context, out *producer) (*checkpoint, error) {
	if err := out.fence(ctx); err != nil {
		return nil, c.kafkaError(err)
	}
	stored, err := loadCheckpoint(ctx, c.cfg, out.client, out.id)
	if err != nil {
		return nil, c.kafkaError(fmt.Errorf("topic %q: %w", c.cfg.positionsTopic, err))
	}
	if stored != nil && c.hasCommitted && stored.Owner != c.owner {
		return nil, fatalf(exitFenced, "fenced: another kvstore-kafka has taken over the feed %q; run one for each feed",
			c.cfg.feed)
	}
	return stored, nil
}

func (c *connector) commit(ctx context.Context, out *producer, point checkpoint) error {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()
	point.Owner = c.owner
	if err := out.commit(ctx, point); err != nil {
		return c.kafkaError(err)
	}
	c.hasCommitted = true
	return nil
}

// awaitFeed retries until kvstore is available. It commits the checkpoint before
// each attempt, so that a fenced process does not end its successor's stream.
func (c *connector) awaitFeed(ctx context.Context, out *producer, stored *checkpoint) (*stream, bool, error) {
	for {
		if stored != nil && !c.cfg.atLeastOnce {
			if err := c.commit(ctx, out, *stored); err != nil {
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
	if stored != nil && stored.Position != "" {
		in, err = c.feed.open(ctx, stored.Position)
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
	if in.header.ClusterId != c.clusterID {
		return checkpoint{}, fatalf(exitError, "kvstore at %s belongs to the cluster %s, not to %s; check --endpoints",
			in.endpoint, in.header.ClusterId, c.clusterID)
	}
	if stored != nil && stored.isFor(topic) {
		warnIfRepartitioned(topic.name, stored.Partitions, topic.partitions)
	}
	point, missed := resume(stored, in.header.Generation, isExpired, topic)
	if missed != nil {
		return point, c.acceptGap(missed)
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
