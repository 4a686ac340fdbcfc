package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
)

const callTimeout = time.Minute

func send(to *grpc.ClientConn, request proto.Message) (proto.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	kv, lease := pb.NewKVClient(to), pb.NewLeaseClient(to)
	switch r := request.(type) {
	case *pb.PutRequest:
		return kv.Put(ctx, r)
	case *pb.RangeRequest:
		return kv.Range(ctx, r)
	case streamed:
		return readStream(must(kv.RangeStream(ctx, r.RangeRequest)))
	case *pb.DeleteRangeRequest:
		return kv.DeleteRange(ctx, r)
	case *pb.TxnRequest:
		return kv.Txn(ctx, r)
	case *pb.CompactionRequest:
		return kv.Compact(ctx, r)
	case *pb.LeaseGrantRequest:
		return lease.LeaseGrant(ctx, r)
	case *pb.LeaseRevokeRequest:
		return lease.LeaseRevoke(ctx, r)
	case *pb.LeaseTimeToLiveRequest:
		return lease.LeaseTimeToLive(ctx, r)
	case *pb.LeaseLeasesRequest:
		return lease.LeaseLeases(ctx, r)
	case *pb.LeaseKeepAliveRequest:
		stream := must(lease.LeaseKeepAlive(ctx))
		_ = stream.Send(r)
		return stream.Recv()
	default:
		return readWatch(ctx, openWatch(ctx, to, r.(*pb.WatchCreateRequest)))
	}
}

func readStream(stream pb.KV_RangeStreamClient) (proto.Message, error) {
	for whole := (&pb.RangeResponse{}); ; {
		part, err := stream.Recv()
		if err == io.EOF {
			return whole, nil
		} else if err != nil {
			return nil, err
		}
		proto.Merge(whole, part.RangeResponse)
	}
}

func openWatch(ctx context.Context, to *grpc.ClientConn, request *pb.WatchCreateRequest) pb.Watch_WatchClient {
	stream := must(pb.NewWatchClient(to).Watch(ctx))
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}})
	return stream
}

// readWatch merges all responses up to the first report of progress, which etcd gives only once it has caught up.
func readWatch(ctx context.Context, stream pb.Watch_WatchClient) (*pb.WatchResponse, error) {
	whole, err := stream.Recv()
	go func() {
		ask := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
		for ctx.Err() == nil && stream.Send(ask) == nil {
			time.Sleep(20 * time.Millisecond)
		}
	}()
	for err == nil && !whole.Canceled {
		var part *pb.WatchResponse
		if part, err = stream.Recv(); err == nil {
			proto.Merge(whole, part)
			if part.WatchId == -1 {
				break
			}
		}
	}
	return whole, err
}

// normalize removes what may differ: ids, the time that a lease has left, and orders that etcd does not define.
func normalize(response proto.Message) {
	_ = protorange.Range(response.ProtoReflect(), func(path protopath.Values) error {
		if message, ok := path.Index(-1).Value.Interface().(interface{ Interface() proto.Message }); ok {
			switch m := message.Interface().(type) {
			case *pb.ResponseHeader:
				m.ClusterId, m.MemberId, m.RaftTerm = 0, 0, 0
			case *pb.LeaseTimeToLiveResponse:
				m.TTL = min(m.TTL, 1000)
				slices.SortFunc(m.Keys, bytes.Compare)
			case *pb.LeaseLeasesResponse:
				slices.SortFunc(m.Leases, func(a, b *pb.LeaseStatus) int { return cmp.Compare(a.ID, b.ID) })
			}
		}
		return nil
	})
}

// compare sends the same random requests to two empty stores, and ends the program at the first difference.
func compare(ours, theirs *clientv3.Client) {
	g := &generator{Rand: rand.New(rand.NewPCG(*seed, 0)), revision: 1, isAlone: len(ours.Endpoints()) == 1,
		mayChangeTwice: map[int64]bool{}}
	refused, otherError := 0, 0
	for number := range *requests {
		request := g.request()
		got, gotError := send(ours.ActiveConnection(), request)
		want, wantError := send(theirs.ActiveConnection(), request)
		if wantError == nil && gotError == nil {
			normalize(got)
			normalize(want)
			if kept, ok := got.(*pb.LeaseKeepAliveResponse); ok && !g.isAlone {
				// It has the revision that its node knows, and a follower may be behind.
				kept.Header.Revision = g.revision
			}
			if proto.Equal(got, want) {
				if txn, ok := want.(*pb.TxnResponse); ok && !g.mayKeep && txn.Header.Revision > g.revision {
					g.mayChangeTwice[txn.Header.Revision] = true
				}
				g.revision = max(g.revision, want.(interface{ GetHeader() *pb.ResponseHeader }).GetHeader().GetRevision())
				if compaction, ok := request.(*pb.CompactionRequest); ok {
					g.compacted = compaction.Revision
				}
				continue
			}
		} else if wantError != nil && gotError != nil {
			refused++
			if gotError.Error() == wantError.Error() {
				continue
			}
			// Of several faults in one request, either may be reported.
			if g.hazards > 1 {
				otherError++
				continue
			}
		}
		log.Fatalf("request %d of seed %d, at revision %d, compacted at %d\n%T %v\nkvstore: %v %v\netcd:    %v %v",
			number, *seed, g.revision, g.compacted, request, request, got, gotError, want, wantError)
	}
	fmt.Printf("%d requests gave equal responses; both refused %d, and %d of those for different faults\n",
		*requests, refused, otherError)
}
