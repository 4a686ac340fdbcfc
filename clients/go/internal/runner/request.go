package main

import (
	"encoding/hex"
	"time"

	kvstore "kvstore.example/kvstore/clients/go"
)

type hexBytes []byte

func (h *hexBytes) UnmarshalText(text []byte) (err error) {
	*h, err = hex.AppendDecode(nil, text)
	return err
}

type millis int64

func (m millis) duration() time.Duration { return time.Duration(m) * time.Millisecond }

// A request is also an operation, a condition or a step of a transaction.
type request struct {
	ID, Count, Limit              int
	Do, As, Client, Handle, Lease string
	URL, Password, Token          string
	Consistency, Position, Feed   string
	Key, Value, Name              hexBytes
	Prefix, Start, End            hexBytes
	Ops, If, Then, Else, Body     []*request
	Previous, Reverse, Swallow    bool
	Present                       *bool

	APIKey         string  `json:"api_key"`
	RequestID      string  `json:"request_id"`
	AllOrNothing   bool    `json:"all_or_nothing"`
	By             int64   `json:"by,string"`
	Revision       *uint64 `json:"revision,string"`
	IfRevision     *uint64 `json:"if_revision,string"`
	IfAbsent       bool    `json:"if_absent"`
	KeysOnly       bool    `json:"keys_only"`
	DryRun         bool    `json:"dry_run"`
	TimeoutMs      *millis `json:"timeout_ms"`
	CancelMs       *millis `json:"cancel_ms"`
	TTLMs          *millis `json:"ttl_ms"`
	WaitMs         millis  `json:"wait_ms"`
	MaxStalenessMs millis  `json:"max_staleness_ms"`
	StartNow       bool    `json:"start_now"`
	HoldMs         millis  `json:"hold_ms"`
	HoldBytes      uint64  `json:"hold_bytes"`

	reached bool
}

var levels = map[string]kvstore.Consistency{
	"linearizable": kvstore.Linearizable, "causal": kvstore.Causal, "bounded": kvstore.Bounded,
	"eventual": kvstore.Eventual, "one": kvstore.One, "quorum": kvstore.Quorum, "all": kvstore.All,
}

func (q *request) keys() kvstore.Keys {
	return kvstore.Prefix(string(q.Prefix)).Range(string(q.Start), string(q.End))
}

func (r *runner) options(q *request) (options []kvstore.Option) {
	add := func(wanted bool, option kvstore.Option) {
		if wanted {
			options = append(options, option)
		}
	}
	add(q.Consistency != "", kvstore.WithConsistency(levels[q.Consistency]))
	add(q.MaxStalenessMs != 0, kvstore.WithMaxStaleness(q.MaxStalenessMs.duration()))
	add(q.RequestID != "", kvstore.WithRequestID(q.RequestID))
	add(q.AllOrNothing, kvstore.AllOrNothing())
	add(q.IfAbsent, kvstore.IfAbsent())
	add(q.Previous, kvstore.WithPrevious())
	add(q.Limit != 0, kvstore.Limit(q.Limit))
	add(q.Reverse, kvstore.Reverse())
	add(q.KeysOnly, kvstore.KeysOnly())
	add(q.DryRun, kvstore.DryRun())
	if q.TTLMs != nil {
		options = append(options, kvstore.WithTTL(q.TTLMs.duration()))
	}
	if q.IfRevision != nil {
		options = append(options, kvstore.IfRevision(*q.IfRevision))
	}
	if q.Lease != "" {
		options = append(options, kvstore.WithLease(find[*kvstore.Lease](r, q.Lease)))
	}
	return options
}

func (r *runner) op(q *request) kvstore.Op {
	switch key := string(q.Key); q.Do {
	case "put":
		return kvstore.PutOp(key, q.Value, r.options(q)...)
	case "delete":
		return kvstore.DeleteOp(key, r.options(q)...)
	case "increment":
		return kvstore.IncrementOp(key, q.By, r.options(q)...)
	default:
		return kvstore.GetOp(key)
	}
}

func condition(q *request) kvstore.Condition {
	switch key := string(q.Key); {
	case q.Revision != nil:
		return kvstore.RevisionIs(key, *q.Revision)
	case q.Present == nil:
		return kvstore.ValueIs(key, q.Value)
	case *q.Present:
		return kvstore.Present(key)
	default:
		return kvstore.Absent(key)
	}
}

func each[From, To any](items []From, convert func(From) To) []To {
	converted := make([]To, len(items))
	for i, item := range items {
		converted[i] = convert(item)
	}
	return converted
}
