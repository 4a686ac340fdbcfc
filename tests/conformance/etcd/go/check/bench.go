package main

import (
	"crypto/rand"
	"flag"
	"fmt"
	"log"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	benchClients = 100
	benchPrefix  = "/registry/pods/"
	listPage     = 500
)

var valueBytes = flag.Int("value-bytes", 256, "of each value")

func keyOf(number int64) string { return fmt.Sprintf("%s%09d", benchPrefix, number) }

func randomValue() string {
	value := make([]byte, *valueBytes)
	must(rand.Read(value))
	return string(value)
}

// bench prints the rate of one load. The clients have one connection to each node.
func bench(load, addresses string) {
	debug.SetGCPercent(1000)
	client, begin := connect(addresses), time.Now()
	var count int64
	switch load {
	case "list":
		count = list(client)
	case "watch", "watch-previous":
		count = catchUp(client, load == "watch-previous")
	default:
		count = runClients(load, strings.Split(addresses, ","))
	}
	fmt.Printf("%.0f\n", float64(count)/time.Since(begin).Seconds())
}

func runClients(load string, addresses []string) int64 {
	var nodes []*clientv3.Client
	for _, address := range addresses {
		nodes = append(nodes, connect(address))
	}
	var count atomic.Int64
	var clients sync.WaitGroup
	end := time.Now().Add(time.Duration(*seconds * float64(time.Second)))
	for i := range benchClients {
		clients.Go(func() {
			client, value, own, revision := nodes[i%len(nodes)], randomValue(), keyOf(int64(i)), int64(0)
			for load == "fill" || time.Now().Before(end) {
				switch number := count.Add(1) - 1; load {
				case "fill":
					if number >= int64(*requests) {
						return
					}
					must(client.Put(ctx, keyOf(number), randomValue()))
				case "put":
					must(client.Put(ctx, keyOf(number%int64(*requests)), value))
				case "get":
					must(client.Get(ctx, own))
				case "txn":
					done := must(client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(own), "=", revision)).
						Then(clientv3.OpPut(own, value)).Else(clientv3.OpGet(own)).Commit())
					if revision = done.Header.Revision; !done.Succeeded {
						revision = done.Responses[0].GetResponseRange().Kvs[0].ModRevision
					}
				default:
					log.Fatalf("there is no load %q", load)
				}
			}
		})
	}
	clients.Wait()
	return count.Load()
}

// list reads all keys as Kubernetes does, while the revision of its first page becomes an old one.
func list(client *clientv3.Client) (count int64) {
	for from, revision := benchPrefix, int64(0); ; {
		page := must(client.Get(ctx, from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(benchPrefix)),
			clientv3.WithLimit(listPage), clientv3.WithRev(revision)))
		if page.Count != int64(*requests)-count {
			log.Fatalf("after %d of %d keys, the count is %d", count, *requests, page.Count)
		}
		if count += int64(len(page.Kvs)); !page.More {
			return count
		}
		if from = string(page.Kvs[listPage-1].Key) + "\x00"; revision == 0 {
			revision = page.Header.Revision
		}
		must(client.Put(ctx, keyOf(count*7919%int64(*requests)), randomValue()))
	}
}

// catchUp watches the last `requests` revisions.
func catchUp(client *clientv3.Client, withPrevious bool) (count int64) {
	newest := must(client.Get(ctx, benchPrefix)).Header.Revision
	options := []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithRev(newest - int64(*requests) + 1)}
	if withPrevious {
		options = append(options, clientv3.WithPrevKV())
	}
	for response := range client.Watch(ctx, benchPrefix, options...) {
		check(response.Err())
		if count += int64(len(response.Events)); count >= int64(*requests) {
			break
		}
	}
	return count
}
