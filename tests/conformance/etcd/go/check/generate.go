package main

import (
	"math/rand/v2"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// Go sorts up to 12 rows stably, so etcd's order of equal rows is defined.
var keys = []string{"\x00", "a", "a\x00", "a/", "a/1", "a/2", "a0", "b", "b\xff", "c", "\xff", "\xff\xff"}
var values = []string{"", "0", "1", "x", "xy", "\x00\xff"}

// Even, odd and the largest. The last is never granted.
var leases = []int64{2, 7, 1<<63 - 1, 99}

const depthMax = 3

// generator makes requests around the store's newest and compacted revisions.
type generator struct {
	*rand.Rand
	revision, compacted int64
	hazards             int  // parts of the last request that may fail
	isAlone             bool // so its serializable reads are not stale
	// etcd crashes if a transaction deletes a key and then keeps its value or lease. So a request has only one of
	// both: such puts, or the deletes whose overlaps etcd does not refuse.
	mayKeep bool
	// etcd loses a record if it compacts at a revision that has deleted and then put its key.
	mayChangeTwice map[int64]bool
}

func pick[T any](g *generator, from []T) T { return from[g.IntN(len(from))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) hazard(oneIn int) bool {
	if !g.oneIn(oneIn) {
		return false
	}
	g.hazards++
	return true
}

func (g *generator) key() []byte {
	if g.hazard(300) {
		return nil
	}
	return []byte(pick(g, keys))
}

func (g *generator) rangeEnd(oneIn int) []byte {
	if !g.oneIn(oneIn) {
		return nil
	}
	return []byte(pick(g, []string{"\x00", pick(g, keys), pick(g, keys), pick(g, keys)}))
}

func (g *generator) someRevision() int64 {
	return pick(g, []int64{g.revision - g.Int64N(4), g.revision - g.Int64N(30), g.revision + 1 - g.Int64N(3),
		g.compacted + 1 - g.Int64N(3), g.compacted + g.Int64N(g.revision-g.compacted+1)})
}

func (g *generator) read() *pb.RangeRequest {
	r := &pb.RangeRequest{Key: g.key(), RangeEnd: g.rangeEnd(2), Serializable: g.isAlone && g.oneIn(4), KeysOnly: g.oneIn(5),
		CountOnly: g.oneIn(8), Limit: pick(g, []int64{0, 0, 0, -1, 1, 2, 5, 1<<63 - 1})}
	if g.oneIn(3) {
		r.SortOrder, r.SortTarget = pb.RangeRequest_SortOrder(g.IntN(3)), pb.RangeRequest_SortTarget(g.IntN(5))
	}
	if g.hazard(200) {
		r.SortTarget = 9
	}
	if g.hazard(4) {
		r.Revision = g.someRevision()
	}
	for _, filter := range []*int64{&r.MinModRevision, &r.MaxModRevision, &r.MinCreateRevision, &r.MaxCreateRevision} {
		if g.oneIn(14) {
			*filter = g.someRevision()
		}
	}
	return r
}

func (g *generator) put() *pb.PutRequest {
	r := &pb.PutRequest{Key: g.key(), PrevKv: g.oneIn(2), IgnoreValue: g.mayKeep && g.hazard(5),
		IgnoreLease: g.mayKeep && g.hazard(5)}
	if !r.IgnoreValue || g.hazard(10) {
		r.Value = []byte(pick(g, values))
	}
	if g.hazard(6) {
		r.Lease = pick(g, leases)
	}
	return r
}

func (g *generator) erase() *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: g.key(), RangeEnd: g.rangeEnd(5), PrevKv: g.oneIn(2)}
}

func (g *generator) compare() *pb.Compare {
	c := &pb.Compare{Key: g.key(), RangeEnd: g.rangeEnd(8), Result: pb.Compare_CompareResult(g.IntN(4)),
		Target: pb.Compare_CompareTarget(g.IntN(5))}
	operand, revision := c.Target, pick(g, []int64{0, g.someRevision(), g.someRevision()})
	if g.oneIn(30) {
		operand = pb.Compare_CompareTarget(g.IntN(6))
	}
	switch operand {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: g.Int64N(5) - 1}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: revision}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: revision}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: []byte(pick(g, values))}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: pick(g, []int64{0, pick(g, leases)})}
	}
	return c
}

func (g *generator) branch(depth int) (operations []*pb.RequestOp) {
	for range pick(g, []int{0, 1, 1, 2, 3, 4}) {
		operation := &pb.RequestOp{}
		switch kind := g.IntN(12); {
		case g.hazard(500):
		case kind < 5:
			operation.Request = &pb.RequestOp_RequestRange{RequestRange: g.read()}
		case kind < 9 || depth == 0:
			operation.Request = &pb.RequestOp_RequestPut{RequestPut: g.put()}
		case kind < 11:
			erase := g.erase()
			if g.mayKeep && (depth < depthMax || string(erase.RangeEnd) == "\x00") {
				continue
			}
			operation.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: erase}
		default:
			operation.Request = &pb.RequestOp_RequestTxn{RequestTxn: g.txn(depth - 1)}
		}
		operations = append(operations, operation)
	}
	return operations
}

func (g *generator) txn(depth int) *pb.TxnRequest {
	r := &pb.TxnRequest{Success: g.branch(depth), Failure: g.branch(depth)}
	for range pick(g, []int{0, 1, 1, 1, 2}) {
		r.Compare = append(r.Compare, g.compare())
	}
	return r
}

func (g *generator) watch() *pb.WatchCreateRequest {
	r := &pb.WatchCreateRequest{Key: g.key(), RangeEnd: g.rangeEnd(2), PrevKv: g.oneIn(2),
		StartRevision: min(g.someRevision(), g.revision), WatchId: pick(g, []int64{0, 5})}
	if g.oneIn(3) {
		r.Filters = append(r.Filters, pb.WatchCreateRequest_FilterType(g.IntN(2)))
	}
	return r
}

// streamed is a Range that goes to RangeStream.
type streamed struct{ *pb.RangeRequest }

func (g *generator) request() proto.Message {
	g.hazards, g.mayKeep = 0, g.oneIn(3)
	switch kind := g.IntN(1000); {
	case kind < 230:
		return g.put()
	case kind < 500:
		return g.read()
	case kind < 540:
		r := g.read()
		if r.SortOrder == pb.RangeRequest_NONE {
			r.SortTarget = pb.RangeRequest_KEY // with another, etcd's stream skips rows and has a wrong count
		}
		return streamed{r}
	case kind < 580:
		return g.erase()
	case kind < 930:
		return g.txn(depthMax)
	case kind < 955:
		return &pb.LeaseGrantRequest{ID: pick(g, leases[:3]), TTL: pick(g, []int64{5000, 100000, 1e10})}
	case kind < 965:
		return &pb.LeaseRevokeRequest{ID: pick(g, leases)}
	case kind < 980:
		return &pb.LeaseTimeToLiveRequest{ID: pick(g, leases), Keys: g.oneIn(2)}
	case kind < 985:
		return &pb.LeaseKeepAliveRequest{ID: pick(g, leases)}
	case kind < 990:
		return &pb.LeaseLeasesRequest{}
	case kind < 996:
		revision := g.someRevision()
		for g.mayChangeTwice[revision] {
			revision--
		}
		return &pb.CompactionRequest{Revision: revision, Physical: true}
	default:
		return g.watch()
	}
}
