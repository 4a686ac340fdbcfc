package admin

import (
	"context"
	"regexp"
	"strconv"
	"time"
)

// Archive is the state of a cluster's backups.
type Archive struct {
	URL        string
	Encrypted  bool
	Schedule   *Schedule
	ArchivedMs int64 `json:"archived_ms"`
	Trouble    string
	Jobs       []Job // the last few, newest first; their ids rise by one
}

// Job is a backup, a check or a restore. A cluster runs one at a time.
type Job struct {
	ID                              int64 `json:"id,string"`
	Kind, State, Name, Keyspace, As string
	Bytes                           int64 `json:"bytes_done"`
	Keys                            int64
	TimeMs                          int64 `json:"time_ms"`
	Notes                           []string
	Trouble                         Problem
}

// Order is a request under /v1/admin/backup/. Each verb takes some of the fields.
type Order struct {
	Verb        string `json:"-"`
	URL         string `json:"url,omitempty"`
	Key         string `json:"key,omitempty"`
	RecoveryKey string `json:"recovery_key,omitempty"`
	Every       string `json:"every,omitempty"`
	Keep        string `json:"keep,omitempty"`
	Name        string `json:"name,omitempty"`
	Incremental bool   `json:"incremental,omitempty"`
	ToTime      string `json:"to_time,omitempty"`
	Keyspace    string `json:"keyspace,omitempty"`
	As          string `json:"as,omitempty"`
	Replace     bool   `json:"replace,omitempty"`
	From        string `json:"from,omitempty"`
}

// Archive asks for the state of backups.
func (c Client) Archive(ctx context.Context) (Archive, error) {
	return get[Archive](ctx, c, "/v1/admin/backup")
}

// Order does not wait for the job that it may begin.
func (c Client) Order(ctx context.Context, order Order) error {
	return c.post(ctx, "/v1/admin/backup/"+order.Verb, order)
}

// Schedule says how often a base is made, and how long the past is kept.
type Schedule struct{ Every, Keep string }

// Is compares by meaning: the server answers "1d" to "24h".
func (s *Schedule) Is(every, keep string) bool {
	return s != nil && spanOf(s.Every) == spanOf(every) && spanOf(s.Keep) == spanOf(keep)
}

var (
	spanPart  = regexp.MustCompile(`(\d+)(ms|[smhd])`)
	spanUnits = map[string]time.Duration{
		"ms": time.Millisecond, "s": time.Second, "m": time.Minute, "h": time.Hour, "d": 24 * time.Hour,
	}
)

func spanOf(text string) (span time.Duration) {
	for _, part := range spanPart.FindAllStringSubmatch(text, -1) {
		count, _ := strconv.Atoi(part[1])
		span += time.Duration(count) * spanUnits[part[2]]
	}
	return span
}
