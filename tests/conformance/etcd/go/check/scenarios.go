package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

const (
	leaseSeconds = 10
	waitLimit    = 60 * time.Second
)

// A scenario prints what its clients observe. It has no access to the nodes' processes: it prints a line
// "! kill|terminate|start ADDRESS..." and waits for a line on its input. The first node is the leader.
var scenarios = map[string]func(nodes []string){
	"rolling-restart":         idleWatchers,
	"watches-without-leader":  watchesWithoutMajority,
	"leases-without-nodes":    func(nodes []string) { leasesAndLocks(nodes[0], nodes) },
	"leases-without-majority": func(nodes []string) { leasesAndLocks(nodes[0], nodes[1:]) },
	"lose-two":                loseTwo,
}

func runScenario(name, addresses string) {
	scenario, nodes := scenarios[name], strings.Split(addresses, ",")
	if scenario == nil {
		log.Fatalf("there is no scenario %q", name)
	}
	client := reconnecting(nodes...)
	waitFor("a leader", func(ctx context.Context) bool {
		for i, node := range nodes {
			if status, err := client.Status(ctx, node); err == nil && status.Leader == status.Header.MemberId {
				nodes[0], nodes[i] = nodes[i], nodes[0]
				return true
			}
		}
		return false
	})
	scenario(nodes)
}

func act(action string, nodes ...string) {
	fmt.Println("!", action, strings.Join(nodes, " "))
	var done string
	must(fmt.Scanln(&done))
}

// reconnecting returns a client whose pauses between connections stay well below a lease's TTL.
func reconnecting(nodes ...string) *clientv3.Client {
	pauses := backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, MaxDelay: 500 * time.Millisecond}
	option := grpc.WithConnectParams(grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: waitLimit})
	return must(clientv3.New(clientv3.Config{Endpoints: nodes, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{option}}))
}

func attempt(step func(context.Context) bool) bool {
	limited, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return step(limited)
}

func waitFor(what string, step func(context.Context) bool) {
	for end := time.Now().Add(waitLimit); !attempt(step); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			log.Panicf("timed out waiting for %s", what)
		}
	}
}

// create puts a new key exactly once, also during an election.
func create(client *clientv3.Client, key string, options ...clientv3.OpOption) {
	waitFor("a put of "+key, func(ctx context.Context) bool {
		absent := clientv3.Compare(clientv3.Version(key), "=", 0)
		_, err := client.Txn(ctx).If(absent).Then(clientv3.OpPut(key, "", options...)).Commit()
		return err == nil
	})
}

func listKeys(client *clientv3.Client, prefix string) (names []string) {
	waitFor("a read of "+prefix, func(ctx context.Context) bool {
		found, err := client.Get(ctx, prefix, clientv3.WithPrefix())
		for i := 0; err == nil && i < len(found.Kvs); i++ {
			names = append(names, string(found.Kvs[i].Key))
		}
		return err == nil
	})
	return names
}

// nextRevision is for watches that reconnect. One without a revision then repeats the last event before its start.
func nextRevision(client *clientv3.Client) int64 {
	return must(client.Get(ctx, "any")).Header.Revision + 1
}

// A trace has what one client has seen, in order.
type trace chan string

func (seen trace) take(count int) (lines []string) {
	for range count {
		select {
		case line := <-seen:
			if lines = append(lines, line); strings.HasPrefix(line, "ended") {
				return lines
			}
		case <-time.After(waitLimit / 3):
			return append(lines, "nothing")
		}
	}
	return lines
}

// watchByClient resumes by itself, as applications' watches do.
func watchByClient(ctx context.Context, client *clientv3.Client, prefix string, from int64) trace {
	seen := make(trace, 100)
	go func() {
		for response := range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(from), clientv3.WithCreatedNotify()) {
			if response.Err() != nil {
				seen <- "ended: " + response.Err().Error()
			} else if response.Created {
				seen <- "created"
			}
			for _, event := range response.Events {
				seen <- fmt.Sprintf("%v %s", event.Type, event.Kv.Key)
			}
		}
	}()
	return seen
}

func watchRequest(prefix string, from int64) *pb.WatchCreateRequest {
	return &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix)), StartRevision: from}
}

// watchByStream shows the end of its stream, which the client would hide.
func watchByStream(client *clientv3.Client, prefix string, from int64) trace {
	seen := make(trace, 100)
	stream := must(pb.NewWatchClient(client.ActiveConnection()).Watch(ctx))
	check(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: watchRequest(prefix, from)}}))
	go func() {
		for {
			response, err := stream.Recv()
			if err != nil || response.Canceled {
				seen <- fmt.Sprint("ended: ", err, response)
				return
			}
			if response.Created {
				seen <- "created"
			}
			for _, event := range response.Events {
				seen <- fmt.Sprintf("%v %s", event.Type, event.Kv.Key)
			}
		}
	}()
	return seen
}

// watchByGateway takes every event for a put.
func watchByGateway(node, prefix string, from int64) trace {
	seen := make(trace, 100)
	body := must(json.Marshal(map[string]any{"create_request": watchRequest(prefix, from)}))
	go func() {
		lines := json.NewDecoder(must(http.Post("http://"+node+"/v3/watch", "application/json", strings.NewReader(string(body)))).Body)
		for {
			var line struct {
				Error  any
				Result struct {
					Created, Canceled bool
					Events            []struct{ Kv struct{ Key []byte } }
				}
			}
			if err := lines.Decode(&line); err != nil || line.Error != nil || line.Result.Canceled {
				seen <- fmt.Sprint("ended: ", err, line)
				return
			}
			if line.Result.Created {
				seen <- "created"
			}
			for _, event := range line.Result.Events {
				seen <- "PUT " + string(event.Kv.Key)
			}
		}
	}()
	return seen
}

func takeAll(traces []trace, count int) (lines [][]string) {
	for _, seen := range traces {
		lines = append(lines, seen.take(count))
	}
	return lines
}

// idleWatchers resume from a revision that other writes have left far behind.
func idleWatchers(nodes []string) {
	writer := reconnecting(nodes...)
	watches := []trace{watchByClient(ctx, writer, "config/", 0)}
	for _, node := range nodes {
		watches = append(watches, watchByClient(ctx, reconnecting(node), "config/", 0))
	}
	fmt.Println("at the start:", takeAll(watches, 1))
	for i, node := range nodes {
		for j := range 200 {
			create(writer, fmt.Sprint("other/", i, "/", j))
		}
		act("terminate", node)
		create(writer, fmt.Sprint("other/", i))
		act("start", node)
	}
	create(writer, "config/a")
	fmt.Println("after the restart:", takeAll(watches, 1))
	fmt.Println("other keys:", len(listKeys(writer, "other/")))
}

func watchesWithoutMajority(nodes []string) {
	client := reconnecting(nodes[0])
	old := must(client.Put(ctx, "key/old", "")).Header.Revision
	watchAll := func(from int64) []trace {
		return []trace{watchByClient(ctx, client, "key/", from), watchByStream(client, "key/", from), watchByGateway(nodes[0], "key/", from)}
	}
	early, demanding := watchAll(0), watchByClient(clientv3.WithRequireLeader(ctx), client, "key/", old+1)
	fmt.Println("at the start:", takeAll(append(early, demanding), 1))

	act("kill", nodes[1:]...)
	outage := time.After(20 * time.Second)
	fmt.Println("with hasleader:", demanding.take(1))
	late := watchAll(old)
	fmt.Println("new watches of old revisions:", takeAll(late, 2))
	<-outage
	act("start", nodes[1:]...)

	create(client, "key/new")
	fmt.Println("after the outage:", takeAll(slices.Concat(early, late), 1))
}

// renewedLease is renewed for as long as the program runs. The client's own KeepAlive gives up after one TTL.
func renewedLease(client *clientv3.Client) clientv3.LeaseID {
	id := must(client.Grant(ctx, leaseSeconds)).ID
	go func() {
		for range time.Tick(time.Second) {
			attempt(func(ctx context.Context) bool {
				_, err := client.KeepAliveOnce(ctx, id)
				return err == nil
			})
		}
	}()
	return id
}

// queueForLock adds waiters of both kinds to a lock that is held. Each releases it at once, and a failed call of the
// service is repeated.
func queueForLock(client *clientv3.Client, failures *atomic.Int32) trace {
	holders := make(trace, 100)
	service := v3lockpb.NewLockClient(client.ActiveConnection())
	for i, kind := range []string{"mutex", "service", "mutex", "service"} {
		lease, name := renewedLease(client), fmt.Sprint(kind, i)
		go func() {
			if kind == "mutex" {
				mutex := concurrency.NewMutex(must(concurrency.NewSession(client, concurrency.WithLease(lease))), "lock")
				if err := mutex.Lock(ctx); err != nil {
					holders <- "ended: " + err.Error()
					return
				}
				holders <- name
				check(mutex.Unlock(ctx))
				return
			}
			for ; ; time.Sleep(200 * time.Millisecond) {
				if held, err := service.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: int64(lease)}); err == nil {
					holders <- name
					must(service.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key}))
					return
				}
				failures.Add(1)
			}
		}()
		waitFor("a waiter", func(context.Context) bool { return len(listKeys(client, "lock/")) == i+2 })
	}
	return holders
}

// leasesAndLocks has all clients on `entry`, and stops the nodes `stopped` for longer than the TTL.
func leasesAndLocks(entry string, stopped []string) {
	client := reconnecting(entry)
	holder := concurrency.NewMutex(must(concurrency.NewSession(client, concurrency.WithLease(renewedLease(client)))), "lock")
	check(holder.Lock(ctx))
	var failures atomic.Int32
	holders, queue := queueForLock(client, &failures), listKeys(client, "lock/")
	for i := range 3 {
		create(client, fmt.Sprint("service/", i), clientv3.WithLease(renewedLease(client)))
	}
	create(client, "service/abandoned", clientv3.WithLease(must(client.Grant(ctx, leaseSeconds)).ID))
	events := watchByClient(ctx, client, "service/", nextRevision(client))
	fmt.Println("at the start:", events.take(1))

	act("kill", stopped...)
	time.Sleep(13 * time.Second)
	act("start", stopped...)

	fmt.Println("after the outage:", listKeys(client, "service/"))
	recovered := time.Now()
	fmt.Println("next event:", events.take(1))
	fmt.Println("it came after more than half a TTL:", time.Since(recovered) > leaseSeconds*time.Second/2)
	fmt.Println("one TTL later:", listKeys(client, "service/"))
	fmt.Println("the lock's queue is the same:", slices.Equal(queue, listKeys(client, "lock/")))
	fmt.Println("waiters that have passed the holder:", len(holders))
	fmt.Println("calls of the Lock service have failed:", failures.Load() > 0)
	check(holder.Unlock(ctx))
	fmt.Println("next holders:", holders.take(4))
}

func loseTwo(nodes []string) {
	all := reconnecting(nodes...)
	waitFor("five voters", func(ctx context.Context) bool {
		listed, err := all.MemberList(ctx)
		return err == nil && len(slices.DeleteFunc(listed.Members, (*pb.Member).GetIsLearner)) == 5
	})
	create(all, "key/leased", clientv3.WithLease(renewedLease(all)))
	next := nextRevision(all)
	watches := []trace{watchByClient(ctx, all, "key/", next), watchByStream(reconnecting(nodes[4]), "key/", next)}
	fmt.Println("at the start:", takeAll(watches, 1))

	act("kill", nodes[:2]...)
	oneTTL := time.After((leaseSeconds + 3) * time.Second)
	for i, node := range nodes[2:] {
		client := reconnecting(node)
		create(client, fmt.Sprint("key/", i))
		health := must(http.Get("http://" + node + "/health"))
		var body struct{ Health string }
		check(json.Unmarshal(must(io.ReadAll(health.Body)), &body))
		fmt.Println("survivor:", listKeys(client, "key/"), "members", len(must(client.MemberList(ctx)).Members), "health", body.Health)
	}
	fmt.Println("events:", takeAll(watches, 3))
	<-oneTTL
	act("start", nodes[:2]...)
	fmt.Println("on a node that has returned:", listKeys(reconnecting(nodes[0]), "key/"))
}
