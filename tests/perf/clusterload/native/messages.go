// The requests of both APIs, as bytes: the generator shares its cores with the server.
package main

import (
	"log"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

var value []byte

type rawCodec struct{}

func (rawCodec) Name() string                        { return "proto" }
func (rawCodec) Marshal(message any) ([]byte, error) { return *message.(*[]byte), nil }
func (rawCodec) Unmarshal(data []byte, message any) error {
	*message.(*[]byte) = data
	return nil
}

func field(number protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(parts...))
}

func text(number protowire.Number, content string) []byte { return field(number, []byte(content)) }

func integer(number protowire.Number, content uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), content)
}

// The encoded contents of each field with this number.
func find(message []byte, wanted protowire.Number) (found [][]byte) {
	for len(message) > 0 {
		number, kind, tagSize := protowire.ConsumeTag(message)
		content := message[tagSize : tagSize+protowire.ConsumeFieldValue(number, kind, message[tagSize:])]
		message = message[tagSize+len(content):]
		if kind == protowire.BytesType {
			content, _ = protowire.ConsumeBytes(content)
		}
		if number == wanted {
			found = append(found, content)
		}
	}
	return found
}

func call() []byte { return field(1, text(1, *keyspace)) }

func put(client int, key string, lease uint64) {
	if *isEtcd {
		ask(client, "/etcdserverpb.KV/Put", slices.Concat(text(1, key), field(2, value)))
	} else {
		ask(client, "/kvstore.v1.KvService/Put", slices.Concat(call(), text(2, key), field(3, value), integer(7, lease)))
	}
}

func get(client int, key string) {
	if *isEtcd {
		ask(client, "/etcdserverpb.KV/Range", text(1, key))
	} else {
		ask(client, "/kvstore.v1.KvService/Get", slices.Concat(call(), text(2, key)))
	}
}

// Returns how many of the first 100 keys came.
func scan(client int, from, to string) int {
	if *isEtcd {
		return len(find(ask(client, "/etcdserverpb.KV/Range", slices.Concat(text(1, from), text(2, to))), 2))
	}
	request := slices.Concat(call(), field(2, text(2, from), text(3, to)), integer(3, 100))
	return len(find(ask(client, "/kvstore.v1.KvService/Scan", request), 1))
}

func puts(number protowire.Number, keys []string) (operations []byte) {
	for _, key := range keys {
		if *isEtcd {
			operations = append(operations, field(number, field(2, text(1, key), field(2, value)))...)
		} else {
			operations = append(operations, field(number, text(1, key), field(3, field(1, value)))...)
		}
	}
	return operations
}

func batch(batches stream, keys []string) {
	for _, outcome := range find(batches.send(slices.Concat(call(), puts(2, keys))).next(), 2) {
		if failure := find(outcome, 6); failure != nil {
			log.Fatalf("%q", failure)
		}
	}
}

func transact(client int, keys []string) {
	if *isEtcd {
		ask(client, "/etcdserverpb.KV/Txn", puts(2, keys))
	} else {
		ask(client, "/kvstore.v1.TransactionService/Execute", slices.Concat(call(), puts(3, keys)))
	}
}

// Opens a stream with so many watches of the key.
func watch(client int, key string, count int) stream {
	events := open(client, map[bool]string{true: "/etcdserverpb.Watch/Watch", false: "/kvstore.v1.WatchService/Watch"}[*isEtcd])
	for number := range count {
		if *isEtcd {
			events.send(field(1, text(1, key))).next()
		} else {
			events.send(slices.Concat(integer(1, uint64(number)), field(2, call(), text(2, key)))).next()
		}
	}
	return events
}

func grant(client int, ttl time.Duration) uint64 {
	reply := ask(client, "/kvstore.v1.LeaseService/GrantLease", slices.Concat(call(), integer(2, uint64(ttl.Milliseconds()))))
	lease, _ := protowire.ConsumeVarint(find(reply, 1)[0])
	return lease
}
