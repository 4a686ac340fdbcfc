package kvstore

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

func TestADiscoveredNodeOfTheOwnZoneIsPreferredUnlessItIsOfAnotherCluster(t *testing.T) {
	var members atomic.Pointer[kvpb.ListNodesResponse]
	list := answering(func(int, *kvpb.ListNodesRequest) (proto.Message, error) { return members.Load(), nil })
	none := answering(func(int, *kvpb.ListNodesRequest) (proto.Message, error) { return &kvpb.ListNodesResponse{}, nil })
	far := startFake(t, script{method.ListNodes: list, method.Get: holding("far")})
	near := startFake(t, script{method.ListNodes: list, method.Get: holding("near")})
	foreign := startFake(t, script{method.ListNodes: none, method.Get: holding("foreign")})
	members.Store(&kvpb.ListNodesResponse{Nodes: []*kvpb.Node{
		{Id: 1, GrpcAddress: far}, {Id: 2, GrpcAddress: near, Zone: "z"}, {Id: 3, GrpcAddress: foreign, Zone: "z"},
	}})
	c, err := Open("kvstore://" + far + "?zone=z")
	wantError(t, err, nil)
	defer c.Close()
	read := func() string {
		value, _ := c.Get(t.Context(), "a")
		return string(value)
	}

	eventually(t, func() bool {
		return read() == "near" && strings.Contains(c.pool.problems()[foreign], "another cluster")
	})

	for range 30 {
		want(t, read(), "near")
	}
}

func TestEachAddressOfANameIsANode(t *testing.T) {
	d := discovery{names: map[string][]string{"db:1": {"127.0.0.2:1", "127.0.0.3:1"}}}

	wanted := d.wantedNodes([]string{"db:1"})

	want(t, len(wanted), 3)
	want(t, wanted["127.0.0.3:1"].authority, "db:1")
}

func TestLoopbackAddressesFromBehindATunnelAreIgnored(t *testing.T) {
	d := discovery{source: "127.0.0.1:7", members: []*kvpb.Node{{GrpcAddress: "127.0.0.1:1"}, {GrpcAddress: "0.0.0.0:2"}}}

	want(t, slices.Collect(maps.Keys(d.wantedNodes([]string{d.source}))), []string{d.source})
}

func TestRestsDoubleUpToTenSeconds(t *testing.T) {
	n, now := &node{}, time.Now()
	want(t, n.fail(now), false)
	for _, seconds := range []float64{1, 2, 4, 8, 10, 10} {
		want(t, []bool{n.fail(now), n.fail(now)}, []bool{true, false})
		want(t, n.restUntil.Sub(now).Seconds(), seconds)
		now = n.restUntil
	}
}

func TestSilentAndFullChannelsTakeNoCall(t *testing.T) {
	n, now, closed := &node{}, time.Now(), false
	silent := &channel{node: n, usedAt: now, close: func() { closed = true }}
	n.channels = []*channel{silent, {node: n, streams: streamsMax}}

	want(t, n.usable(now) == silent, true)
	want(t, n.usable(now.Add(2*silenceMax)), nil)
	want(t, closed, true)
}
