package kvstore

import (
	"cmp"
	"math"
	"time"
	"unicode/utf8"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
)

// An Option changes one call. A call refuses options that mean nothing to it.
type Option struct {
	name  string
	scope scope
	apply func(*callOptions) error
}

// A scope is a set of groups of options.
type scope uint

const (
	forExpiry scope = 1 << iota
	forCondition
	forResult
	forRequest
	forLevel
	forRead
	forPast
	forLimit
	forScan
	forWatch
	forFeed
	forExecute
	forQuery
	forDryRun
)

type callOptions struct {
	ttlMs, lease                  uint64
	test                          *kvpb.Test
	previous, allOrNothing        bool
	expandClear, dryRun           bool
	result                        *Result
	requestID                     string
	level                         freshness
	position                      string
	limit                         uint64
	reverse, keysOnly, noSnapshot bool
	onState                       func(WatchState, error)
	onProgress, onWarning         func(string)
	queryMembers                  map[string]any
}

type freshness struct {
	consistency Consistency
	stalenessMs uint32
}

// Consistency says how fresh a read is.
type Consistency int32

// The levels of consistency, from the default on.
const (
	Linearizable = Consistency(kvpb.Consistency_CONSISTENCY_UNSPECIFIED) // shows every acknowledged write
	Causal       = Consistency(kvpb.Consistency_CONSISTENCY_CAUSAL)      // shows what the session has seen
	Bounded      = Consistency(kvpb.Consistency_CONSISTENCY_BOUNDED)     // at most five seconds old, or [WithMaxStaleness]
	Eventual     = Consistency(kvpb.Consistency_CONSISTENCY_EVENTUAL)    // whatever the node has
)

// The levels of a quorum keyspace: how many replicas a read or a write waits for.
const (
	One    = Consistency(kvpb.Consistency_CONSISTENCY_ONE)
	Quorum = Consistency(kvpb.Consistency_CONSISTENCY_QUORUM)
	All    = Consistency(kvpb.Consistency_CONSISTENCY_ALL)
)

func (c Consistency) isStrong() bool { return c == Linearizable || c == Quorum || c == All }

// noOptions spares most calls an allocation. Nobody changes it.
var noOptions callOptions

func gather(method string, allowed scope, options []Option) (*callOptions, error) {
	if len(options) == 0 {
		return &noOptions, nil
	}
	o := &callOptions{}
	for _, option := range options {
		if option.scope&allowed == 0 {
			return nil, invalid("%s does not accept %s", method, cmp.Or(option.name, "an empty Option"))
		}
		if err := option.apply(o); err != nil {
			return nil, err
		}
	}
	return o, nil
}

// newOption makes an option that fails its call unless valid. needs says what would be valid.
func newOption(name string, group scope, valid bool, needs string, set func(*callOptions)) Option {
	return Option{name, group, func(o *callOptions) error {
		if !valid {
			return invalid("%s needs %s", name, needs)
		}
		set(o)
		return nil
	}}
}

func plainOption(name string, group scope, set func(*callOptions)) Option {
	return newOption(name, group, true, "", set)
}

func conditionOption(name string, condition Condition) Option {
	return Option{name, forCondition, func(o *callOptions) error {
		if o.test != nil {
			return invalid("a write allows one condition; use Execute for more")
		}
		o.test = condition.test
		return nil
	}}
}

// ceilMs rounds a positive duration up, since 0 means "no limit" to the server.
func ceilMs(d time.Duration) uint64 { return uint64((d-1)/time.Millisecond) + 1 }

// AllOrNothing makes [Client.Execute] change no key if one of its operations fails. Execute then
// returns that operation's error, whose message names it. It needs cluster version 3.
func AllOrNothing() Option {
	return plainOption("AllOrNothing", forExecute, func(o *callOptions) { o.allOrNothing = true })
}

// DryRun makes [Client.DeletePrefix] count the keys, and delete none.
func DryRun() Option {
	return plainOption("DryRun", forDryRun, func(o *callOptions) { o.dryRun = true })
}

// WithTTL lets the key expire. A put without it removes an earlier time to live.
func WithTTL(ttl time.Duration) Option {
	return newOption("WithTTL", forExpiry, ttl > 0, "a positive duration; omit it for a key that does not expire",
		func(o *callOptions) { o.ttlMs = ceilMs(ttl) })
}

// WithLease deletes the key when the lease ends.
func WithLease(lease *Lease) Option {
	return newOption("WithLease", forExpiry, lease != nil, "a lease", func(o *callOptions) { o.lease = lease.id })
}

// IfAbsent fails a write with [ErrConflict] if the key exists.
func IfAbsent() Option { return conditionOption("IfAbsent", Absent("")) }

// IfRevision fails a write with [ErrConflict] unless the key has this revision. 0 means absent.
func IfRevision(revision uint64) Option {
	return conditionOption("IfRevision", RevisionIs("", revision))
}

// WithPrevious asks for the record that a write replaces, in [Result.Record].
func WithPrevious() Option {
	return plainOption("WithPrevious", forCondition, func(o *callOptions) { o.previous = true })
}

// WithResult stores the details of a successful write in result.
func WithResult(result *Result) Option {
	return plainOption("WithResult", forResult, func(o *callOptions) { o.result = result })
}

// WithRequestID sends a write under the id of an earlier [ErrUnknownOutcome], or under your own.
// While the servers remember the id, the write happens once, and a repeat gets the first outcome.
func WithRequestID(id string) Option {
	return newOption("WithRequestID", forRequest, id != "" && len(id) <= 255 && utf8.ValidString(id),
		"1 to 255 bytes of UTF-8", func(o *callOptions) { o.requestID = id })
}

// WithConsistency chooses how fresh a read must be, or the level of a write to a quorum keyspace.
func WithConsistency(level Consistency) Option {
	return plainOption("WithConsistency", forRead|forLevel, func(o *callOptions) { o.level.consistency = level })
}

// WithMaxStaleness chooses [Bounded] with this greatest age.
func WithMaxStaleness(age time.Duration) Option {
	return newOption("WithMaxStaleness", forRead, age > 0, "a positive time",
		func(o *callOptions) { o.level = freshness{Bounded, uint32(min(ceilMs(age), math.MaxUint32))} })
}

// At reads the moment of a [Client.Snapshot].
func At(position string) Option {
	return newOption("At", forPast, position != "" && utf8.ValidString(position), "the position of a snapshot",
		func(o *callOptions) { o.position = position })
}

// Limit ends a scan after so many records.
func Limit(records int) Option {
	return newOption("Limit", forLimit, records > 0, "a positive number", func(o *callOptions) { o.limit = uint64(records) })
}

// Reverse scans from the last key to the first.
func Reverse() Option {
	return plainOption("Reverse", forScan, func(o *callOptions) { o.reverse = true })
}

// KeysOnly leaves the values out of a scan.
func KeysOnly() Option {
	return plainOption("KeysOnly", forScan, func(o *callOptions) { o.keysOnly = true })
}

// WithoutSnapshot lets each page of a scan show its own moment, so that the scan needs no history.
func WithoutSnapshot() Option {
	return plainOption("WithoutSnapshot", forScan, func(o *callOptions) { o.noSnapshot = true })
}

// From begins a watch behind the position of an event or a snapshot. An empty position means now.
// For a feed, it takes the position of a batch, and an empty one means the stored position.
func From(position string) Option {
	return newOption("From", forWatch|forFeed, utf8.ValidString(position), "the position of an event or a snapshot",
		func(o *callOptions) { o.position = position })
}

// OnState tells when a watch or a feed is [Connected], and why it is [Waiting]. It runs in the loop's goroutine.
// With it, one that has begun waits for a node without limit.
func OnState(tell func(WatchState, error)) Option {
	return plainOption("OnState", forWatch|forFeed, func(o *callOptions) { o.onState = tell })
}

// ExpandClear makes a feed deliver FLUSHDB as a delete of each key, even if it was not created that way.
func ExpandClear() Option {
	return plainOption("ExpandClear", forFeed, func(o *callOptions) { o.expandClear = true })
}

// OnProgress reports each position that comes without an event: when a watch connects, and every 15
// seconds while it is quiet. Store it like [Event.Position], which expires with the keyspace's history.
// It runs in the loop's goroutine, after the loop has handled all earlier events.
func OnProgress(report func(position string)) Option {
	return plainOption("OnProgress", forWatch, func(o *callOptions) { o.onProgress = report })
}
