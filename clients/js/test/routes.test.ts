import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { type Access, RouteTable } from "../src/routes.js";

type Step =
  | { hint: string; sender: string }
  | { after_ms?: number; keys: string[]; access: Access; nodes: string; asks: boolean };

const vectors = JSON.parse(readFileSync("../../api/vectors/routes.json", "utf8")) as { name: string; steps: Step[] }[];

for (const { name, steps } of vectors) {
  test(name, () => {
    const table = new RouteTable();
    let time = 0;
    for (const step of steps) {
      if ("hint" in step) {
        assert.equal(table.learn(time, step.hint), step.sender, step.hint);
        continue;
      }
      time += step.after_ms ?? 0;
      const keys = step.keys.map((key) => ({ key: Buffer.from(key) }));
      const { nodes, asks } = table.find(time, keys, step.access);
      assert.deepEqual({ ...step, nodes: nodes.join("+"), asks }, step);
    }
  });
}

test("the route table is bounded", () => {
  const table = new RouteTable();
  for (let i = 1; i <= 4097; i++) {
    table.learn(0, `1;2;2;leader;${1000 + i};${1001 + i}`);
    assert.equal(table.destination(Buffer.from("1001", "hex"), "write"), i <= 4096 ? "2" : "");
  }
});

test("a damaged hint is ignored, or serves its whole range", () => {
  let seed = 1;
  const random = (count: number) => {
    seed = (seed * 48271) % 2147483647;
    return seed % count;
  };
  const pieces = [";", "+", "0", "7", "a", "F", "g", "-", " ", "\n", "\0", "é", "", "leader", "9".repeat(700)];
  const table = new RouteTable();
  let accepted = 0;
  for (let i = 0; i < 20_000; i++) {
    const letters = Array.from(`4;2;1+2+5;leader;${10 + random(90)};${10 + random(90)}`);
    for (let edits = random(4); edits > 0; edits--) {
      letters.splice(random(letters.length + 1), random(3), pieces[random(pieces.length)] as string);
    }
    const hint = letters.join("");
    const probe = Buffer.from([random(256)]);
    const before = table.destination(probe, "write");
    const [sender, , voters, , start = "", end = ""] = hint.split(";");

    const learned = table.learn(0, hint);

    const hex = probe.toString("hex");
    const isInside = learned !== "" && hex >= start && (end === "" || hex < end);
    if (learned === "") assert.equal(table.destination(probe, "write"), before, hint);
    else assert.equal(learned, sender, hint);
    if (isInside) assert.equal(table.find(0, [{ key: probe }], "weak read").nodes.join("+"), voters, hint);
    accepted += isInside ? 1 : 0;
  }
  assert.ok(accepted > 100);
});
