import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf } from "../src/config.js";
import { coreOf } from "../src/core.js";
import { readFeed } from "../src/feed.js";
import { ConflictError } from "../src/index.js";
import * as pb from "../src/pb.js";
import { eventually, FakeNode, LOST_ANSWER, refusedWith } from "./fake.js";

test("a feed drops a partial batch and leaves a silent node", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.FeedService.method.read, ({ send, fail }, { position }) => {
    if (position === "2") {
      fail(refusedWith(pb.Reason.CONFLICT));
      return;
    }
    send({ epoch: 1n });
    if (position === "") send({ position: "idle" });
    send({ events: [{ kind: pb.FeedEvent_Kind.COPY }] });
    if (position === "idle") send({ events: [{ version: 7n, site: "eu", itemsJson: '["x"]' }], position: "2" });
  });
  const core = coreOf(configOf(node.address, { timeoutMs: 30_000 }));
  t.after(() => core.closed.set());
  const seen: unknown[] = [];

  await assert.rejects(async () => {
    for await (const { events, position } of readFeed(core, "f", {}, 100)) {
      seen.push(position, ...events.map(({ kind, version, site, items }) => [kind, version, site, items]));
    }
  }, ConflictError);

  assert.deepEqual(seen, ["2", ["copy", 0n, "", null], ["unknown", 7n, "eu", ["x"]]]);
});

test("a feed delivers element changes", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.FeedService.method.read, ({ send }) => {
    send({ epoch: 1n });
    send({ events: [{ changesJson: '[{"op":"reset"}]', part: 2n, incomplete: true }, {}], position: "1" });
  });
  const core = coreOf(configOf(node.address, { timeoutMs: 30_000 }));
  t.after(() => core.closed.set());
  const seen: unknown[] = [];

  for await (const { events } of readFeed(core, "f", {})) {
    seen.push(...events.flatMap(({ changes, part, incomplete }) => [changes, part, incomplete]));
    break;
  }

  assert.deepEqual(seen, [[{ op: "reset" }], 2, true, null, 0, false]);
});

test("a reconnect and an acknowledgement use the epoch of the first stream", async (t) => {
  const node = await FakeNode.start(t);
  const reads = node.on(pb.FeedService.method.read, ({ count, send, fail }) => {
    send({ epoch: 7n });
    if (count === 1) fail(LOST_ANSWER);
  });
  const acknowledgements = node.on(pb.FeedService.method.acknowledge, ({ send }) => send({}));
  const feed = node.client.readFeed("f");
  const waiting = feed.next();
  await eventually(() => reads.length === 2);

  await feed.acknowledge({ events: [], position: "1" });

  await Promise.all([feed.return?.(), waiting]);
  assert.deepEqual(
    [...reads, ...acknowledgements].map(({ epoch }) => epoch),
    [0n, 7n, 7n],
  );
});

test("a feed is created with all its fields", async (t) => {
  const node = await FakeNode.start(t);
  const requests = node.on(pb.AdminService.method.invoke, ({ send }) => send({ resultJson: "{}" }));
  const same = { start: "now", reader: "ada", collections: "whole" } as const;

  await node.client.createFeed("f", {
    ...same,
    prefix: Buffer.of(255),
    holdSeconds: 1,
    holdBytes: 5,
    expandClear: true,
  });

  const wanted = { ...same, name: "f", prefix_base64: "/w==", hold: "1000ms", hold_bytes: "5", expand_clear: true };
  assert.deepEqual(JSON.parse(requests[0]?.fieldsJson ?? ""), wanted);
});

test("a write to a read-only copy is not retried", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.KvService.method.put, ({ fail }) => fail(refusedWith(pb.Reason.READ_ONLY)));

  await assert.rejects(node.client.put("k", "v"), { name: "ReadOnlyError", code: "KVSTORE-1017", attempts: 1 });
});
