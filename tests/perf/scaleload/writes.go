package main

// Each write stores the value that its key has already, so that reads can still be checked.

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	kvstore "kvstore.example/kvstore/clients/go"
)

const (
	batchKeys       = 10
	transactionKeys = 5
	okReply         = "+OK\r\n"
	setScript       = "for i, key in ipairs(KEYS) do redis.call('set', key, ARGV[i]) end return 1"
)

func randomPair(p *plan, n node) (key, value string) {
	number := n.Keys[rand.IntN(len(n.Keys))]
	return p.Keys[number], p.Values[number]
}

func (pipe *pipeline) add(reply string, words ...string) {
	pipe.request = appendStrings(appendHeader(pipe.request, '*', len(words)), words...)
	pipe.expected = append(pipe.expected, reply...)
}

func appendSet(pipe *pipeline, p *plan, n node) {
	key, value := randomPair(p, n)
	pipe.add(okReply, "SET", key, value)
}

func appendSetOrGet(pipe *pipeline, p *plan, n node) {
	if rand.IntN(2) == 0 {
		appendSet(pipe, p, n)
	} else {
		appendGet(pipe, p, n)
	}
}

func appendHset(pipe *pipeline, p *plan, n node) {
	key, value := randomPair(p, n)
	pipe.add(":0\r\n", "HSET", key, "f", value)
}

func appendMset(pipe *pipeline, p *plan, n node) {
	words := []string{"MSET"}
	for range batchKeys {
		key, value := randomPair(p, n)
		words = append(words, key, value)
	}
	pipe.add(okReply, words...)
}

func appendMulti(pipe *pipeline, p *plan, n node) {
	pipe.add(okReply, "MULTI")
	for range transactionKeys {
		key, value := randomPair(p, n)
		pipe.add("+QUEUED\r\n", "SET", key, value)
	}
	pipe.add(string(appendHeader(nil, '*', transactionKeys))+strings.Repeat(okReply, transactionKeys), "EXEC")
}

// appendLmove moves an element between the lists of the first and the last key, in either direction.
func appendLmove(pipe *pipeline, p *plan, _ node) {
	lists := [2]string{p.Keys[0], p.Keys[len(p.Keys)-1]}
	from := rand.IntN(2)
	pipe.add(string(appendStrings(nil, p.Values[0])), "LMOVE", lists[from], lists[1-from], "LEFT", "RIGHT")
}

func appendScript(count int) func(*pipeline, *plan, node) {
	return func(pipe *pipeline, p *plan, n node) {
		keys, values := make([]string, count), make([]string, count)
		for i := range count {
			keys[i], values[i] = randomPair(p, n)
		}
		pipe.add(":1\r\n", slices.Concat([]string{"EVAL", setScript, strconv.Itoa(count)}, keys, values)...)
	}
}

func libraryPut(p *plan, n node) []worker {
	return putWorkers(p, n, libraryClient(p, n))
}

func grpcPut(p *plan, n node) []worker {
	return putWorkers(p, n, newClient(p, n, kvstore.WithoutDiscovery(), kvstore.WithoutJoining()))
}

func putWorkers(p *plan, n node, client *kvstore.Client) []worker {
	return slices.Repeat([]worker{func() int {
		key, value := randomPair(p, n)
		check(client.Put(context.Background(), key, []byte(value)))
		return 1
	}}, p.Depth)
}

func httpPut(p *plan, n node) []worker {
	return httpWriter(p, n, func() (string, string) {
		key, value := randomPair(p, n)
		return "PUT /v1/keys/" + key, `{"value":"` + value + `"}`
	})
}

// httpList posts an object with one list of count items. item is a format that takes a key and a value.
func httpList(path, name, item string, count int) func(*plan, node) []worker {
	return func(p *plan, n node) []worker {
		return httpWriter(p, n, func() (string, string) {
			items := make([]string, count)
			for i := range items {
				key, value := randomPair(p, n)
				items[i] = fmt.Sprintf(item, key, value)
			}
			return "POST " + path, `{"` + name + `":[` + strings.Join(items, ",") + "]}"
		})
	}
}

func httpWriter(p *plan, n node, next func() (target, body string)) []worker {
	exchange := connectHTTP(p, n)
	return []worker{func() int {
		target, body := next()
		response := exchange(
			"%s?keyspace=%s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
			target, p.Keyspace, n.HTTP, len(body), body)
		if bytes.Contains(response, []byte(`"ok":false`)) {
			log.Fatalf("%s returned %s", n.HTTP, response)
		}
		return 1
	}}
}
