import assert from "node:assert/strict";
import { test } from "node:test";
import { InvalidArgumentError, KVStoreClient, UnknownOutcomeError } from "../src/index.js";
import * as pb from "../src/pb.js";
import { endOf, FakeNode, noEffect, refusedWith } from "./fake.js";

/** The first call goes alone, so that the puts find one under way. */
async function putTogether({ client }: FakeNode, signal?: AbortSignal) {
  const [, a, b] = await Promise.all([
    endOf(client.get("first")),
    endOf(client.put("a", "", { signal })),
    endOf(client.put("b", "")),
  ]);
  return { a, b };
}

test("a joined write that was refused goes on alone", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.KvService.method.put, ({ send }) => send({}));
  node.on(pb.KvService.method.batch, ({ send }) =>
    send({
      outcomes: [{ index: 1, error: noEffect(pb.Reason.PERMISSION_DENIED) }, { error: noEffect(pb.Reason.CONFLICT) }],
    }),
  );

  const { a, b } = await putTogether(node);

  assert.deepEqual([a.name, b.name], ["ConflictError", "done"]);
});

test("joined writes in doubt are only sent as the same message", async (t) => {
  const node = await FakeNode.start(t);
  const sent = node.on(pb.KvService.method.batch, ({ count, send, fail }) => {
    if (count === 1) send({ outcomes: [{ error: noEffect(pb.Reason.UNAVAILABLE) }] });
    else if (count === 2) fail(refusedWith(pb.Reason.DISK_FULL));
    else send({ outcomes: [{}, { index: 1, revision: 7n }] });
  });

  const { a, b } = await putTogether(node);

  const again = { requestId: b.requestId };
  assert.deepEqual([a.name, b.name], ["UnknownOutcomeError", "UnknownOutcomeError"]);
  await assert.rejects(new KVStoreClient(node.address).put("b", "", again), UnknownOutcomeError);
  await assert.rejects(node.client.put("other", "", again), InvalidArgumentError);
  assert.equal((await node.client.put("b", "", again)).revision, 7n);
  assert.deepEqual(sent, [sent[0], sent[0], sent[0]]);
});

test("aborting a joined call leaves the others", async (t) => {
  const node = await FakeNode.start(t);
  const stop = new AbortController();
  const sent = node.on(pb.KvService.method.batch, ({ send }) => {
    stop.abort();
    send({ outcomes: [{ revision: 7n }, { index: 1 }] });
  });

  const { a, b } = await putTogether(node, stop.signal);

  assert.deepEqual([a.name, b.name], ["UnknownOutcomeError", "done"]);
  assert.equal((await node.client.put("a", "", { requestId: a.requestId })).revision, 7n);
  assert.equal(sent.length, 1);
});

test("a joined write that is aborted in time is never sent", async (t) => {
  const node = await FakeNode.start(t);
  const stop = new AbortController();
  const puts = node.on(pb.KvService.method.put, ({ send }) => send({}));
  const batches = node.on(pb.KvService.method.batch, ({ send }) => send({ outcomes: [{}, { index: 1 }] }));

  const ended = putTogether(node, stop.signal);
  stop.abort();

  const { a, b } = await ended;
  assert.deepEqual([a.name, b.name, puts.length, batches.length], ["AbortError", "done", 1, 0]);
});
