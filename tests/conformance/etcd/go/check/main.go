// Check drives kvstore, and etcd beside it, with etcd's own Go client.
package main

import (
	"context"
	"flag"
	"log"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	ctx      = context.Background()
	seed     = flag.Uint64("seed", 1, "of the random requests")
	requests = flag.Int("requests", 20000, "how many requests, or keys")
	seconds  = flag.Float64("seconds", 10, "of one measurement")
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

// connect takes addresses with commas between them.
func connect(addresses string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: strings.Split(addresses, ","), Logger: zap.NewNop()}))
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	switch flag.Arg(0) {
	case "compare":
		compare(connect(flag.Arg(1)), connect(flag.Arg(2)))
	case "descriptors":
		compareDescriptors(flag.Arg(1))
	case "recipes":
		runRecipes(flag.Arg(1))
	case "scenario":
		runScenario(flag.Arg(1), flag.Arg(2))
	case "bench":
		bench(flag.Arg(1), flag.Arg(2))
	default:
		log.Fatal("usage: check [FLAGS] compare KVSTORE ETCD | descriptors FILE | recipes NODES | scenario NAME NODES | bench LOAD NODES")
	}
}
