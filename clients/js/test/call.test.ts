import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type * as grpc from "@grpc/grpc-js";
import { AbortError, InvalidArgumentError, UnauthenticatedError, UnknownOutcomeError } from "../src/index.js";
import * as pb from "../src/pb.js";
import { endOf, FakeNode, LOST_ANSWER, refusedWith } from "./fake.js";

const OLD_ID = refusedWith(pb.Reason.OUT_OF_RANGE, "the request id is too old; the server's time is 17592186044416 ms");

async function failingPuts(t: TestContext, ...ends: (Partial<grpc.StatusObject> | undefined)[]) {
  const node = await FakeNode.start(t);
  const puts = node.on(pb.KvService.method.put, ({ send, fail }) => {
    const end = ends.shift();
    if (end) fail(end);
    else send({});
  });
  return { client: node.client, puts };
}

test("only a verdict ends the doubt after a lost answer", async (t) => {
  for (const [second, name] of [
    [undefined, "done"],
    [OLD_ID, "UnknownOutcomeError"],
    [refusedWith(pb.Reason.CONFLICT), "ConflictError"],
    [refusedWith(pb.Reason.PERMISSION_DENIED), "UnknownOutcomeError"],
    [refusedWith(pb.Reason.UNIMPLEMENTED), "UnknownOutcomeError"],
  ] as const) {
    const { client, puts } = await failingPuts(t, LOST_ANSWER, second);
    const value = Buffer.from("v");

    const ended = endOf(client.put("a", value));
    value.fill(0);

    assert.equal((await ended).name, name);
    assert.deepEqual(puts, [puts[0], puts[0]]);
  }
});

test("a slow clock is set by the server, but an id of the caller is never replaced", async (t) => {
  const { client, puts } = await failingPuts(t, OLD_ID, OLD_ID);

  await assert.rejects(client.put("a", "", { requestId: "mine" }), UnknownOutcomeError);
  await client.put("a", "");

  assert.match(puts[2]?.call?.requestId ?? "", /^10000000-\w{4}-7\w{3}-[89ab]\w{3}-\w{12}$/);
});

test("where ids are refused, a lost write is not repeated", async (t) => {
  const { client, puts } = await failingPuts(t, refusedWith(pb.Reason.UNIMPLEMENTED), undefined, LOST_ANSWER);

  await client.put("a", "", { consistency: "all" });
  await assert.rejects(client.put("a", ""), UnknownOutcomeError);

  assert.deepEqual(
    puts.map(({ call }) => call?.requestId.length),
    [36, 0, 0],
  );
  assert.equal(puts[1]?.call?.consistency, pb.Consistency.ALL);
});

test("a success without a reply counts as a lost answer", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.KvService.method.put, ({ count, send }, { call }) => {
    if (count > 1 && call?.requestId) send({ revision: 7n });
  });

  assert.equal((await node.client.put("a", "")).revision, 7n);
});

test("an aborted write is unknown only if it was sent", async (t) => {
  const node = await FakeNode.start(t);
  const stop = new AbortController();
  node.on(pb.KvService.method.put, () => stop.abort("why"));

  await assert.rejects(node.client.put("a", "", { signal: stop.signal }), {
    name: "UnknownOutcomeError",
    cause: "why",
  });
  await assert.rejects(node.client.put("a", "", { signal: stop.signal }), AbortError);
});

test("a refused token is replaced once for a call", async (t) => {
  let fetched = 0;
  const node = await FakeNode.start(t, { tokenSource: () => String(++fetched) });
  node.on(pb.KvService.method.get, ({ metadata, send, fail }) => {
    if (metadata.get("authorization")[0] === "Bearer 3") send({});
    else fail(refusedWith(pb.Reason.UNAUTHENTICATED));
  });

  await assert.rejects(node.client.get("a"), UnauthenticatedError);
  assert.equal(await node.client.get("a"), null);
});

test("wrong options are refused before anything is sent", async (t) => {
  const { client, puts } = await failingPuts(t);
  const wrong = [
    null,
    60,
    { ttl: 1 },
    { ttlMs: NaN },
    { lease: 7n },
    { ifRevision: -1n },
    { ifAbsent: "no" },
    { signal: {} },
    { timeoutMs: 0 },
  ];

  for (const options of wrong) await assert.rejects(client.put("a", "", options as never), InvalidArgumentError);
  await assert.rejects(client.increment("a", 2n ** 63n), InvalidArgumentError);
  await assert.rejects(client.execute({ if: [{ key: "a" } as never] }), InvalidArgumentError);

  assert.deepEqual(puts, []);
});

test("a question by id without an answer leaves the outcome unknown", async (t) => {
  const { client } = await failingPuts(t);
  const options = { requestId: "mine", signal: AbortSignal.abort() };
  const unknown = { name: "UnknownOutcomeError", requestId: "mine" };

  await assert.rejects(client.put("a", "", options), unknown);
  await assert.rejects(client.batch([{ op: "delete", key: "a" }], options), unknown);
  await assert.rejects(client.execute({ then: [{ op: "delete", key: "a" }] }, options), unknown);
  await assert.rejects(client.batch([{ op: "get", key: "a" }], options), AbortError);
});

test("what a quorum keyspace lacks is not blamed on versions", async (t) => {
  const message = "a quorum keyspace has no leader";
  const { client } = await failingPuts(t, refusedWith(pb.Reason.UNIMPLEMENTED, message));

  await assert.rejects(client.put("a", "", { requestId: "mine" }), { message });
});

test("a lease is released under its own signal", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.LeaseService.method.grantLease, ({ send }) => send({ lease: 1n }));
  const revoked = node.on(pb.LeaseService.method.revokeLease, ({ send }) => send({}));
  const lease = await node.client.lease(3600);

  await lease.release({ signal: lease.signal });

  assert.equal(revoked.length, 1);
});

test("a scan yields nothing behind its abort", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.KvService.method.scan, ({ send }) => send({ revision: 1n, records: [{}, {}] }));
  const stop = new AbortController();
  const scan = node.client.scan({ signal: stop.signal });
  await scan.next();

  stop.abort();

  await assert.rejects(scan.next(), AbortError);
});
