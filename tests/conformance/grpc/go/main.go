// Uses every kind of call through grpc-go: check ADDRESS KEYSPACE.
package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	v1 "kvstore/check/generated/kvstore/v1"
)

func must[T any](value T, err error) T {
	expect(err == nil, err)
	return value
}

func expect(holds bool, what any) {
	if !holds {
		log.Panic(what)
	}
}

func put(key string) *v1.Operation {
	return &v1.Operation{Key: []byte(key), What: &v1.Operation_Put_{Put: &v1.Operation_Put{Value: []byte("v")}}}
}

func unary(ctx context.Context, kv v1.KvServiceClient, call *v1.Call) {
	key, value := []byte{0, 255}, bytes.Repeat([]byte{7}, 5<<20)
	written := must(kv.Put(ctx, &v1.PutRequest{Call: call, Key: key, Value: value}, grpc.UseCompressor(gzip.Name)))
	found := must(kv.Get(ctx, &v1.GetRequest{Call: call, Key: key}, grpc.MaxCallRecvMsgSize(32<<20)))
	expect(bytes.Equal(found.Record.Value, value) && found.Record.Revision == written.Revision, "get")

	_, err := kv.Put(ctx, &v1.PutRequest{Call: call, Key: key, OnlyIf: &v1.Test{Test: &v1.Test_Present{}}})
	expect(status.Code(err) == codes.FailedPrecondition, err)
	details := status.Convert(err).Details()[0].(*v1.Error)
	expect(details.Effect == v1.Effect_EFFECT_NONE && details.Revision == written.Revision, details)
}

func streams(ctx context.Context, kv v1.KvServiceClient, call *v1.Call) {
	batch := must(kv.Batch(ctx))
	for number, key := range []string{"s1", "s2", "s3"} {
		request := &v1.BatchRequest{Call: call, Number: uint64(number), Operations: []*v1.Operation{put(key)}}
		expect(batch.Send(request) == nil, "send")
		expect(must(batch.Recv()).Number == uint64(number), "batch")
	}
	expect(batch.CloseSend() == nil, "close")
	_, err := batch.Recv()
	expect(errors.Is(err, io.EOF), err)
	scan := must(kv.Scan(ctx, &v1.ScanRequest{Call: call, Range: &v1.Range{Prefix: []byte("s")}}))
	expect(len(must(scan.Recv()).Records) == 3, "scan")
}

func watch(ctx context.Context, link *grpc.ClientConn, call *v1.Call) {
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	events := must(v1.NewWatchServiceClient(link).Watch(watching))
	start := &v1.WatchRequest_Start_{Start: &v1.WatchRequest_Start{Call: call}}
	expect(events.Send(&v1.WatchRequest{Watch: 1, What: start}) == nil, "send")
	expect(must(events.Recv()).Started, "start")
	both := &v1.ExecuteRequest{Call: call, Then: []*v1.Operation{put("a"), put("z")}}
	must(v1.NewTransactionServiceClient(link).Execute(ctx, both))
	expect(len(must(events.Recv()).Events) == 2, "a transaction comes whole")
	cancel()
	_, err := events.Recv()
	expect(status.Code(err) == codes.Canceled, err)

	short, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	_, err = must(v1.NewWatchServiceClient(link).Watch(short)).Recv()
	expect(status.Code(err) == codes.DeadlineExceeded, err)
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	link := must(grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy()))
	call := &v1.Call{Keyspace: os.Args[2]}
	divided := &v1.CreateKeyspaceRequest{Name: call.Keyspace, SplitAt: [][]byte{[]byte("m")}}
	must(v1.NewKeyspaceServiceClient(link).CreateKeyspace(ctx, divided))
	unary(ctx, v1.NewKvServiceClient(link), call)
	streams(ctx, v1.NewKvServiceClient(link), call)
	watch(ctx, link, call)
	state := must(health.NewHealthClient(link).Check(ctx, &health.HealthCheckRequest{}))
	expect(state.Status == health.HealthCheckResponse_SERVING, state)
}
