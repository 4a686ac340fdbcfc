// Uses every kind of call through grpc-js: node check.mjs ADDRESS KEYSPACE API_FOLDER.
import assert from "node:assert/strict";
import { once } from "node:events";
import { promisify } from "node:util";

import grpc from "@grpc/grpc-js";
import loader from "@grpc/proto-loader";

const [address, keyspace, api] = process.argv.slice(2);
const files = ["kv", "keyspace", "transaction", "watch"].map((name) => `kvstore/v1/${name}.proto`);
const { v1 } = grpc.loadPackageDefinition(loader.loadSync(files, { includeDirs: [api], longs: Number })).kvstore;
const settings = {
  "grpc.enable_http_proxy": 0,
  "grpc.max_receive_message_length": 32 << 20,
  "grpc.default_compression_algorithm": grpc.compressionAlgorithms.gzip,
};
const open = (service) => new v1[service](address, grpc.credentials.createInsecure(), settings);
const ask = (client, method, request) => promisify(client[method].bind(client))(request);
const put = (key) => ({ key: Buffer.from(key), put: { value: Buffer.from("v") } });
const call = { keyspace };

await ask(open("KeyspaceService"), "CreateKeyspace", { name: keyspace, splitAt: [Buffer.from("m")] });
const kv = open("KvService");
const [key, value] = [Buffer.from([0, 255]), Buffer.alloc(5 << 20, 7)];
const written = await ask(kv, "Put", { call, key, value });
const { record } = await ask(kv, "Get", { call, key });
assert(record.value.equals(value) && record.revision === written.revision);
await assert.rejects(
  ask(kv, "Put", { call, key, onlyIf: { present: false } }),
  (error) => error.code === grpc.status.FAILED_PRECONDITION && error.metadata.get("grpc-status-details-bin").length > 0,
);

const batch = kv.Batch();
for (const name of ["s1", "s2", "s3"]) batch.write({ call, operations: [put(name)] });
assert.equal((await batch.end().toArray()).length, 3);
const pages = await kv.Scan({ call, range: { prefix: Buffer.from("s") } }).toArray();
assert.equal(pages[0].records.length, 3);

const watches = open("WatchService");
const events = watches.Watch();
events.write({ watch: 1, start: { call } });
assert((await once(events, "data"))[0].started);
const both = { call, then: [put("a"), put("z")] };
const [[reply]] = await Promise.all([once(events, "data"), ask(open("TransactionService"), "Execute", both)]);
assert.equal(reply.events.length, 2, "a transaction comes whole");
const ended = once(events, "error");
events.cancel();
assert.equal((await ended)[0].code, grpc.status.CANCELLED);
const [late] = await once(watches.Watch({ deadline: Date.now() + 1000 }), "error");
assert.equal(late.code, grpc.status.DEADLINE_EXCEEDED);
