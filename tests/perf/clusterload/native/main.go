// Drives kvstore's or etcd's gRPC API with one kind of call.
//
// It prints "ready" when it has set up, waits for a line, and then prints its figures as JSON.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	connections = 10
	keyCount    = 100_000
)

var (
	address  = flag.String("address", "", "host:port")
	isEtcd   = flag.Bool("etcd", false, "speak etcd's API")
	keyspace = flag.String("keyspace", "", "of kvstore")
	kind     = flag.String("call", "put", "put, get, stream, batch, scan, txn, txn3, watch, idle, deaf or leases")
	clients  = flag.Int("clients", 100, "calls under way, or watches")
	span     = flag.Duration("span", 2*time.Second, "how long")
	size     = flag.Int("bytes", 100, "of a value")
	links    []*grpc.ClientConn
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func ask(client int, method string, request []byte) []byte {
	var reply []byte
	check(links[client%connections].Invoke(context.Background(), method, &request, &reply))
	return reply
}

type stream struct{ grpc.ClientStream }

func open(client int, method string) stream {
	both := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	opened, err := links[client%connections].NewStream(context.Background(), both, method)
	check(err)
	return stream{opened}
}

func (s stream) send(request []byte) stream {
	check(s.SendMsg(&request))
	return s
}

func (s stream) next() (reply []byte) {
	check(s.RecvMsg(&reply))
	return reply
}

func together(count int, work func(client int)) {
	var running sync.WaitGroup
	for client := range count {
		running.Add(1)
		go func() {
			defer running.Done()
			work(client)
		}()
	}
	running.Wait()
}

// Keys of a transaction, one for each letter. The letters a, k and z name three shards.
func keysIn(letters string) (keys []string) {
	for place, letter := range letters {
		keys = append(keys, fmt.Sprintf("%c%d:%013d", letter, place, rand.Intn(keyCount)))
	}
	return keys
}

// Returns a function that makes one call and waits for its answer.
func caller(client int) func() {
	letters := map[string]string{"stream": "a", "batch": "aaaaaaaaaa", "txn": "aaaaa", "txn3": "aakkz"}[*kind]
	switch {
	case *kind == "put":
		return func() { put(client, keysIn("a")[0], 0) }
	case *kind == "get":
		return func() { get(client, "s0001") }
	case *kind == "scan":
		return func() {
			if count := scan(client, "s", "t"); count != 100 {
				log.Fatalf("a scan returned %d keys instead of 100", count)
			}
		}
	case !*isEtcd && (*kind == "stream" || *kind == "batch"):
		batches := open(client, "/kvstore.v1.KvService/Batch")
		return func() { batch(batches, keysIn(letters)) }
	default:
		return func() { transact(client, keysIn(letters)) }
	}
}

func calls() func() []time.Duration {
	together(100, func(client int) { put(client, fmt.Sprintf("s%04d", client), 0) })
	return func() []time.Duration {
		times, end := make([][]time.Duration, *clients), time.Now().Add(*span)
		together(*clients, func(client int) {
			for call := caller(client); time.Now().Before(end); {
				begin := time.Now()
				call()
				times[client] = append(times[client], time.Since(begin))
			}
		})
		return slices.Concat(times...)
	}
}

// Each watch has its own stream. The times are from the answer to a put until a watch has it.
func watches() func() []time.Duration {
	puts := min(2000, 100_000 / *clients)
	streams := make([]stream, *clients)
	together(*clients, func(client int) { streams[client] = watch(client, "w", 1) })
	return func() (times []time.Duration) {
		for range puts {
			heard := make([]time.Time, *clients+1)
			together(*clients+1, func(client int) {
				if client == *clients {
					put(0, "w", 0)
				} else {
					streams[client].next()
				}
				heard[client] = time.Now()
			})
			for _, at := range heard[:*clients] {
				times = append(times, max(0, at.Sub(heard[*clients])))
			}
		}
		return times
	}
}

// Watches on 100 streams that are never read, and then puts of the key w.
func bystanders(key string) func() []time.Duration {
	together(100, func(client int) { watch(client, key, *clients/100) })
	return func() (times []time.Duration) {
		for end := time.Now().Add(*span); time.Now().Before(end); {
			begin := time.Now()
			put(0, "w", 0)
			times = append(times, time.Since(begin))
		}
		return times
	}
}

// Leases with a key each that end within one second. The time is how long the last key outlived that.
func leases() func() []time.Duration {
	first := time.Now().Add(*span)
	together(200, func(client int) {
		for number := client; number < *clients; number += 200 {
			left := time.Until(first) + time.Second*time.Duration(number)/time.Duration(*clients)
			put(client, fmt.Sprintf("l%07d", number), grant(client, left))
		}
	})
	return func() []time.Duration {
		for time.Sleep(time.Until(first)); scan(0, "l", "m") > 0; {
			time.Sleep(20 * time.Millisecond)
		}
		return []time.Duration{time.Since(first) - time.Second}
	}
}

func main() {
	flag.Parse()
	value = bytes.Repeat([]byte("v"), *size)
	for range connections {
		link, err := grpc.Dial(*address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
			grpc.WithInitialWindowSize(64<<10), grpc.WithInitialConnWindowSize(4<<20),
			grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{})))
		check(err)
		links = append(links, link)
	}
	var run func() []time.Duration
	switch *kind {
	case "watch":
		run = watches()
	case "idle":
		run = bystanders("other")
	case "deaf":
		run = bystanders("w")
	case "leases":
		run = leases()
	default:
		run = calls()
	}
	input := bufio.NewScanner(os.Stdin)
	fmt.Println("ready")
	input.Scan()
	begin := time.Now()
	times := run()
	seconds := time.Since(begin).Seconds()
	slices.Sort(times)
	ms := func(percent int) float64 { return times[len(times)*percent/100].Seconds() * 1000 }
	figures := map[string]any{"count": len(times), "seconds": seconds, "p50": ms(50), "p95": ms(95), "p99": ms(99)}
	check(json.NewEncoder(os.Stdout).Encode(figures))
	input.Scan() // the server is measured while the watches are still open
}
