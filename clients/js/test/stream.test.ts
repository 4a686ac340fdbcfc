import assert from "node:assert/strict";
import { test } from "node:test";
import { ClosedError, LeaseLostError, type Transaction } from "../src/index.js";
import * as pb from "../src/pb.js";
import { endOf, eventually, FakeNode, LOST_ANSWER, refusedWith } from "./fake.js";

const recordNamed = (key: string) => ({ key: Buffer.from(key) });

test("a watch shows a transaction once that breaks in the middle, and return ends a waiting next", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.WatchService.method.watch, ({ send, fail }, { what }) => {
    send({ position: "1" });
    send({ events: [{ record: recordNamed("a") }] });
    if (what.case === "start" && what.value.after.value === "1")
      send({ events: [{ record: recordNamed("b") }], position: "2" });
    else fail(LOST_ANSWER);
  });
  const seen: string[] = [];
  const events = node.client.watch({ onState: (state) => seen.push(state) });

  for await (const { key, position } of events) {
    seen.push(key.toString() + position);
    if (position === "2") setImmediate(() => void events.return?.());
  }

  assert.equal(seen.join(" "), "connected waiting connected a1 b2");
});

test("a scan without snapshots goes on by cursor over empty pages", async (t) => {
  const node = await FakeNode.start(t);
  const pages = [
    { records: [recordNamed("z")], rest: { cursor: 1n } },
    { rest: { cursor: 2n } },
    { records: [recordNamed("a")] },
  ];
  node.on(pb.KvService.method.scan, ({ send }, { range }) => send(pages[Number(range?.cursor)] ?? {}));

  let keys = "";
  for await (const { key } of node.client.scan()) keys += key.toString();

  assert.equal(keys, "za");
});

test("a lost commit runs again only if it was certainly not done", async (t) => {
  for (const [lost, repeatedRequest, ...wanted] of [
    [1, true, 1, "done"],
    [1, false, 2, "done"],
    [2, true, 1, "UnknownOutcomeError"],
  ] as const) {
    const node = await FakeNode.start(t);
    let commits = 0;
    node.on(pb.TransactionService.method.interact, ({ send, fail }, { step }) => {
      if (step.case === "scan") send({});
      if (step.case !== "commit") return;
      if (++commits <= lost) fail(LOST_ANSWER);
      else send({ committed: true, repeatedRequest });
    });
    const runs: Transaction[] = [];

    const { name } = await endOf(
      node.client.transact(async (tx) => {
        runs.push(tx);
        await tx.scan().next();
        tx.put("a", "");
      }),
    );

    assert.deepEqual([runs.length, name], wanted);
    assert.throws(() => runs[0]?.put("late", ""), ClosedError);
  }
});

test("concurrent reads of a transaction get their own answers, and all become conditions", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.TransactionService.method.interact, ({ send }, { step }) => {
    if (step.case === "read") send({ records: [{ value: step.value.keys[0] }] });
  });
  const commits = node.on(pb.TransactionService.method.execute, ({ send }) =>
    send({ conditionsHeld: true, outcomes: [{}] }),
  );
  const keys = [Buffer.of(0xfe), Buffer.of(0xff)];

  const values = await node.client.transact((tx) => {
    tx.delete("a");
    return Promise.all(keys.map((key) => tx.get(key)));
  });

  assert.deepEqual(values, keys);
  assert.equal(commits[0]?.conditions.length, 2);
});

test("a lock is lost when its key changes, and a lease when the client closes", async (t) => {
  const node = (await FakeNode.start(t)).hold("of another holder");
  node.on(pb.LeaseService.method.grantLease, ({ count, send }) => send({ lease: BigInt(count) }));
  node.on(pb.KvService.method.put, ({ send }) => send({ revision: 7n }));
  await using lease = await node.client.lease(1e8); // longer than setTimeout can wait
  await using lock = await node.client.lock("job", { ttlSeconds: 3600 });

  await eventually(() => lock.signal.reason instanceof LeaseLostError);
  assert.equal(lease.signal.aborted, false);
  await node.client.close();
  assert.ok(lease.signal.reason instanceof LeaseLostError);
});

test("a watch reports progress in order with its events", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.WatchService.method.watch, ({ send }) => {
    const events = [{ record: recordNamed("a") }];
    for (const reply of [{ position: "1" }, { events }, { position: "2" }, { position: "3" }]) send(reply);
    send({ events, position: "4" });
  });
  const seen: string[] = [];

  for await (const { key, position } of node.client.watch({ onProgress: (position) => seen.push(position) })) {
    seen.push(key.toString() + position);
    if (position === "4") break;
  }

  assert.equal(seen.join(" "), "1 a2 3 a4");
});

test("tryLock does not wait for a held lock", async (t) => {
  const node = await FakeNode.start(t);
  node.on(pb.LeaseService.method.grantLease, ({ send }) => send({ lease: 1n }));
  node.on(pb.KvService.method.put, ({ fail }) => fail(refusedWith(pb.Reason.CONFLICT)));

  assert.equal((await endOf(node.client.tryLock("job", { ttlSeconds: 3600 }))).name, "ConflictError");
});

test("getMany reads in one step and guards every key", async (t) => {
  const node = await FakeNode.start(t);
  const steps = node.on(pb.TransactionService.method.interact, ({ send }, { step }) => {
    if (step.case === "read") send({ records: [{ ...recordNamed("b"), value: Buffer.from("2"), revision: 7n }] });
  });
  const commits = node.on(pb.TransactionService.method.execute, ({ send }) =>
    send({ conditionsHeld: true, outcomes: [{}] }),
  );

  const values = await node.client.transact((tx) => {
    tx.delete("c");
    return tx.getMany(["a", "b"]);
  });

  assert.deepEqual(values, [null, Buffer.from("2")]);
  assert.equal(steps.filter(({ step }) => step.case === "read").length, 1);
  assert.equal(commits[0]?.conditions.length, 2);
});
