//go:build unix

// Bench makes calls through the client or plain gRPC for each line of its input,
// and prints its CPU microseconds so far.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	kvstore "kvstore.example/kvstore/clients/go"
	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

const key = "bench"

var value = make([]byte, 100)

type callsByName map[string]func(context.Context) error

func main() {
	var address, way, name string
	var calls, concurrency int
	if _, err := fmt.Sscan(strings.Join(os.Args[1:], " "), &address, &way, &name, &calls, &concurrency); err != nil {
		log.Fatal("usage: bench HOST:PORT stub|client get|put CALLS CONCURRENCY")
	}
	connect := clientCalls
	if way == "stub" {
		connect = stubCalls
	}
	call := connect(address)[name]
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		load(call, calls, concurrency)
		fmt.Printf("%.0f\n", cpuMicroseconds())
	}
}

func clientCalls(address string) callsByName {
	client, err := kvstore.NewClient([]string{address})
	must(err)
	return callsByName{
		"put": func(ctx context.Context) error { return client.Put(ctx, key, value) },
		"get": func(ctx context.Context) error {
			_, err := client.Get(ctx, key)
			return err
		},
	}
}

// stubCalls does what the code of protoc-gen-go-grpc does.
func stubCalls(address string) callsByName {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(err)
	return callsByName{
		"put": func(ctx context.Context) error {
			return conn.Invoke(ctx, method.Put, &kvpb.PutRequest{Key: []byte(key), Value: value}, &kvpb.PutResponse{}, grpc.StaticMethod())
		},
		"get": func(ctx context.Context) error {
			return conn.Invoke(ctx, method.Get, &kvpb.GetRequest{Key: []byte(key)}, &kvpb.GetResponse{}, grpc.StaticMethod())
		},
	}
}

func load(call func(context.Context) error, calls, concurrency int) {
	var begun atomic.Int64
	var callers sync.WaitGroup
	for range concurrency {
		callers.Go(func() {
			for begun.Add(1) <= int64(calls) {
				ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
				must(call(ctx))
				cancel()
			}
		})
	}
	callers.Wait()
}

func cpuMicroseconds() float64 {
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1000
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
