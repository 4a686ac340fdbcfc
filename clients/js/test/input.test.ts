import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { inspect } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { errorInStatus, failureOfStatus } from "../src/failure.js";
import { InvalidArgumentError, KVStoreClient, VERSION } from "../src/index.js";
import * as pb from "../src/pb.js";
import { parseEndpoint, parseUrl } from "../src/url.js";
import { LOST_ANSWER, noEffect, packStatus } from "./fake.js";

const FULL_URL = "kvstore://a%40b@one,[::1]:7/redis%2F1?tls=a+b.pem&cert=c&key=k&timeout=1.5s&zone=z&discover=off";

/** `KVSTORE_SEED` repeats a run, and `KVSTORE_FUZZ_RUNS` makes it longer. */
function* mutationsOf(t: TestContext, sample: Buffer): Generator<Buffer> {
  const MODULUS = 2 ** 31 - 1;
  let state = Number(process.env.KVSTORE_SEED ?? Date.now()) % MODULUS || 1;
  t.diagnostic(`KVSTORE_SEED=${state}`);
  const below = (bound: number) => (state = (state * 48271) % MODULUS) % bound;
  for (let runs = Number(process.env.KVSTORE_FUZZ_RUNS ?? 10_000); runs > 0; runs--) {
    const bytes = [...sample];
    for (let edits = below(4); edits >= 0; edits--) {
      const from = below(sample.length);
      bytes.splice(
        below(sample.length),
        below(4),
        ...(below(2) ? [below(256)] : sample.subarray(from, from + below(6))),
      );
    }
    yield Buffer.from(bytes);
  }
}

test("a URL gives every setting", () => {
  assert.deepEqual(parseUrl(FULL_URL), {
    addresses: ["one:9090", "[::1]:7"],
    files: { ca: "a+b.pem", cert: "c", key: "k" },
    options: { user: "a@b", keyspace: "redis/1", tls: true, timeoutMs: 1500, zone: "z", discover: false },
  });
});

test("wrong URLs and keys are refused without their secrets", () => {
  const isDiscreet = (error: unknown) => error instanceof InvalidArgumentError && !inspect(error).includes("s3cret");
  const wrong = " a, a:0 a:65536 a/% u:s3cret@a u:s3cret?@a a?password=s3cret a?tls a?tls=on&tls=off a?timeout=5";

  for (const rest of wrong.split(" ")) assert.throws(() => parseUrl(`kvstore://${rest}`), isDiscreet, rest);
  assert.throws(() => new KVStoreClient("a", { apiKey: "s3cret\n" }), isDiscreet);
});

test("fuzz: a URL is refused, or gives endpoints in their normal form", (t) => {
  for (const bytes of mutationsOf(t, Buffer.from(FULL_URL))) {
    try {
      const { addresses } = parseUrl(bytes.toString());
      assert.deepEqual(addresses.map(parseEndpoint), addresses);
    } catch (error) {
      if (!(error instanceof InvalidArgumentError)) throw error;
    }
  }
});

test("fuzz: a broken status means no effect only if it says so", (t) => {
  for (const bytes of mutationsOf(t, packStatus(noEffect(pb.Reason.CONFLICT, "text")))) {
    const metadata = new grpc.Metadata();
    metadata.set("grpc-status-details-bin", bytes);
    assert.equal(
      failureOfStatus({ ...LOST_ANSWER, metadata }).maybeDone,
      errorInStatus(bytes)?.effect !== pb.Effect.NONE,
    );
  }
});

test("the package has the client's version, and sends browsers to the HTTP API", async () => {
  assert.ok(readFileSync(`${__dirname}/../../package.json`, "utf8").includes(`"version": "${VERSION}"`));
  await assert.rejects(import("../src/browser.js"), /HTTP API/);
});
