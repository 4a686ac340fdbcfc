import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { BusyError } from "../src/index.js";
import { Budget, Room } from "../src/limits.js";
import { isStrong, levelOf } from "../src/requests.js";
import { Session } from "../src/session.js";
import { now } from "../src/time.js";
import { Latch, Scope } from "../src/waiting.js";

test("repeats are a tenth of calls plus ten a second", () => {
  const budget = new Budget();
  const drain = (time: number) => Array.from({ length: 2000 }).filter(() => budget.take(time)).length;
  assert.equal(drain(0), 1000);
  budget.earn(50);
  assert.equal(drain(2000), 25);
});

test("bytes under way are bounded, and waiting calls share one listener on their signal", async () => {
  const room = new Room();
  const done = new Latch();
  const { signal } = new AbortController();
  const scope = new Scope(new Latch(), now() + 20_000, signal);
  const enter = (ms: number) => room.run(scope.within(ms), 30 * 2 ** 20, () => scope.wait(done));
  const calls = [enter(0), enter(0), enter(Infinity)];

  await assert.rejects(enter(1), BusyError);
  assert.equal(getEventListeners(signal, "abort").length, 1);
  done.set();

  assert.deepEqual(await Promise.all(calls), [true, true, true]);
});

test("a busy session stays bounded, and reads linearizably", () => {
  const session = new Session("");
  for (let round = 0; round < 5; round++) {
    const headers = Array.from({ length: 200 }, () => ({ ...levelOf({ consistency: "causal" }), sessions: [] }));
    for (const header of headers) session.attach(header);
    for (const [i, { sessions }] of headers.entries()) session.note(sessions, `${round}-${i}`);
    assert.equal(headers.every(isStrong), round > 0);
    assert.equal(session.text.split(",").length, 200);
  }
});
