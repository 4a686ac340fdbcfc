// Scaleload is the load generator of ./dev bench scale. It checks every value that it reads.
//
// The first line of its input is a plan in JSON. Each further line is a number of seconds: it runs the load for so
// long, and prints the number of completed operations. Connections stay open between the rounds.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	timeout  = time.Minute
	mgetKeys = 10
	scanKeys = 100
)

// A node has an address for each protocol.
type node struct {
	Redis, HTTP, GRPC string
	Keys              []int // the numbers of the keys that its clients use
	Connections       int
}

type plan struct {
	Call         string
	Nodes        []node
	Keyspace     string
	Database     int
	Keys, Values []string
	Depth        int // requests in flight on a connection
}

// A worker sends one request or pipeline, checks the responses, and returns their number.
type worker func() int

// Each function opens one connection, and returns the workers that share it.
var calls = map[string]func(*plan, node) []worker{
	"get":         redisPipeline(appendGet),
	"hget":        redisPipeline(appendHget),
	"mget":        redisPipeline(appendMget),
	"library-get": libraryGet,
	"grpc-get":    grpcGet,
	"grpc-scan":   grpcScan,
	"http-get":    httpGet,
	"http-scan":   httpScan,

	"set":              redisPipeline(appendSet),
	"mix":              redisPipeline(appendSetOrGet),
	"hset":             redisPipeline(appendHset),
	"script":           redisPipeline(appendScript(1)),
	"script2":          redisPipeline(appendScript(2)),
	"mset":             redisPipeline(appendMset),
	"multi":            redisPipeline(appendMulti),
	"lmove":            redisPipeline(appendLmove),
	"library-put":      libraryPut,
	"grpc-put":         grpcPut,
	"http-put":         httpPut,
	"http-batch":       httpList("/v1/batch/put", "items", `{"key":"%s","value":"%s"}`, batchKeys),
	"http-transaction": httpList("/v1/transaction", "operations", `{"op":"put","key":"%s","value":"%s"}`, transactionKeys),
}

func main() {
	input := json.NewDecoder(os.Stdin)
	var p plan
	check(input.Decode(&p))
	connect := calls[p.Call]
	if connect == nil {
		log.Fatalf("unknown call %q", p.Call)
	}
	var workers []worker
	for _, n := range p.Nodes {
		for range n.Connections {
			workers = append(workers, connect(&p, n)...)
		}
	}
	for {
		var seconds float64
		err := input.Decode(&seconds)
		if errors.Is(err, io.EOF) {
			return
		}
		check(err)
		fmt.Println(runRound(workers, time.Duration(seconds*float64(time.Second))))
	}
}

func runRound(workers []worker, length time.Duration) int64 {
	var operations atomic.Int64
	var running sync.WaitGroup
	end := time.Now().Add(length)
	watchdog := time.AfterFunc(length+timeout, func() { log.Fatalf("no complete response within %v", timeout) })
	defer watchdog.Stop()
	for _, work := range workers {
		running.Go(func() {
			for time.Now().Before(end) {
				operations.Add(int64(work()))
			}
		})
	}
	running.Wait()
	return operations.Load()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
