package main

import (
	"fmt"
	"log"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

const rounds = 20

func check(err error) { must(0, err) }

// runRecipes uses the package `concurrency` on every node at once. Its mutex and the Lock service share one lock.
func runRecipes(addresses string) {
	var holders atomic.Int32
	var clients sync.WaitGroup
	nodes := strings.Split(addresses, ",")
	for i, address := range append(nodes, nodes...) {
		client := connect(address)
		session := must(concurrency.NewSession(client))
		clients.Go(func() {
			for range rounds {
				unlock := lock(session, i%2 == 0)
				if holders.Add(1) != 1 {
					log.Panic("two clients hold the lock")
				}
				must(client.Put(ctx, "locked", strconv.Itoa(number(client, "locked")+1)))
				holders.Add(-1)
				unlock()
				must(concurrency.NewSTM(client, func(keys concurrency.STM) error {
					old, _ := strconv.Atoi(keys.Get("stm"))
					keys.Put("stm", strconv.Itoa(old+1))
					return nil
				}))
			}
			election := concurrency.NewElection(session, "leader")
			check(election.Campaign(ctx, address))
			if leader := <-election.Observe(ctx); string(leader.Kvs[0].Key) != election.Key() {
				log.Panicf("the leader is %v, and not %s", leader.Kvs, election.Key())
			}
			check(session.Close())
		})
	}
	clients.Wait()
	client := connect(nodes[0])
	check(client.Sync(ctx))
	fmt.Println(number(client, "locked"), number(client, "stm"), len(client.Endpoints()))
}

func lock(session *concurrency.Session, inServer bool) (unlock func()) {
	if inServer {
		service := v3lockpb.NewLockClient(session.Client().ActiveConnection())
		held := must(service.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: int64(session.Lease())}))
		return func() { must(service.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key})) }
	}
	mutex := concurrency.NewMutex(session, "lock")
	check(mutex.Lock(ctx))
	return func() { check(mutex.Unlock(ctx)) }
}

func number(client *clientv3.Client, key string) int {
	for _, record := range must(client.Get(ctx, key)).Kvs {
		return must(strconv.Atoi(string(record.Value)))
	}
	return 0
}
