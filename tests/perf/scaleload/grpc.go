package main

import (
	"context"
	"log"
	"math/rand/v2"
	"slices"

	kvstore "kvstore.example/kvstore/clients/go"
)

// The library has its own connection to each node, so all workers share one client.
var sharedClient *kvstore.Client

// libraryClient lets the library discover the other nodes, route keys, and join concurrent calls.
func libraryClient(p *plan, n node) *kvstore.Client {
	if sharedClient == nil {
		sharedClient = newClient(p, n)
	}
	return sharedClient
}

func libraryGet(p *plan, n node) []worker {
	return getWorkers(p, libraryClient(p, n))
}

// grpcGet sends each key to the given node, in a call of its own.
func grpcGet(p *plan, n node) []worker {
	return getWorkers(p, newClient(p, n, kvstore.WithoutDiscovery(), kvstore.WithoutJoining()))
}

func getWorkers(p *plan, client *kvstore.Client) []worker {
	return slices.Repeat([]worker{func() int {
		number := rand.IntN(len(p.Keys))
		value, err := client.Get(context.Background(), p.Keys[number])
		check(err)
		checkValue(p, number, value)
		return 1
	}}, p.Depth)
}

func grpcScan(p *plan, n node) []worker {
	client := newClient(p, n, kvstore.WithoutDiscovery())
	return slices.Repeat([]worker{func() int {
		first, count := rand.IntN(len(p.Keys)-scanKeys), 0
		keys := kvstore.Range(p.Keys[first], p.Keys[first+scanKeys])
		for record, err := range client.Scan(context.Background(), keys, kvstore.WithoutSnapshot()) {
			check(err)
			checkValue(p, first+count, record.Value)
			count++
		}
		if count != scanKeys {
			log.Fatalf("a scan returned %d keys instead of %d", count, scanKeys)
		}
		return 1
	}}, p.Depth)
}

func newClient(p *plan, n node, options ...kvstore.ClientOption) *kvstore.Client {
	options = append(options, kvstore.WithKeyspace(p.Keyspace), kvstore.WithTimeout(timeout))
	client, err := kvstore.NewClient([]string{n.GRPC}, options...)
	check(err)
	return client
}

func checkValue(p *plan, number int, value []byte) {
	if string(value) != p.Values[number] {
		log.Fatalf("%s has the wrong value %.40q", p.Keys[number], value)
	}
}
