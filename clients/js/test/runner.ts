// Turns lines of JSON into calls of the client, as api/vectors/README.md describes.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { inspect } from "node:util";
import {
  AbortError,
  type CallOptions,
  type Condition,
  ConflictError,
  type FeedBatch,
  type FeedReader,
  type KVRecord,
  KVStoreClient,
  KVStoreError,
  type Lease,
  type Operation,
  type Result,
  type Transaction,
  type WatchOptions,
} from "../src/index.js";

const HEX_FIELDS = ["key", "value", "name", "prefix", "start", "end"];
const BIGINT_FIELDS = ["by", "revision", "if_revision"];
const EXIT_MS_MAX = 2500;

/** The fields that are not options. All others go to the client under their JavaScript names. */
interface Order {
  op: string;
  key: Buffer;
  value: Buffer;
  name: Buffer;
  by: bigint;
  url: string;
  token?: string;
  ops: Operation[];
  body: BodyStep[];
  if?: Condition[];
  then?: Operation[];
  else?: Operation[];
  feed: string;
  startNow?: boolean;
  holdMs?: number;
  ttlMs?: number;
  timeoutMs?: number;
  signal?: AbortSignal;
}
interface Envelope {
  id: number;
  as: string;
  client?: string;
  handle?: string;
  count: number;
  waitMs: number;
  cancelMs?: number;
}
interface BodyStep extends Order {
  prefix?: Buffer;
  swallow?: boolean;
  reached?: boolean;
}
type Cursor = AsyncIterator<KVRecord, unknown>;

interface Feed {
  reader: FeedReader;
  last: FeedBatch;
}

const named = new Map<string, unknown>();

function revive(field: string, given: unknown): unknown {
  if (typeof given === "string") {
    if (HEX_FIELDS.includes(field)) return Buffer.from(given, "hex");
    if (BIGINT_FIELDS.includes(field)) return BigInt(given);
    if (field === "lease") return named.get(given);
  }
  if (typeof given !== "object" || given === null || Array.isArray(given)) return given;
  const rename = (name: string) => (name === "do" ? "op" : name.replace(/_./g, (part) => part.slice(1).toUpperCase()));
  return Object.fromEntries(Object.entries(given).map(([name, value]) => [rename(name), value]));
}

function showRecord(record: KVRecord | null) {
  return (
    record && {
      ...record,
      key: record.key.toString("hex"),
      value: record.value.toString("hex"),
      expires: record.expiresAt !== null,
    }
  );
}

function showResult({ error, record, number, revision }: Result) {
  return error ? showError(error) : { record: showRecord(record), number, revision };
}

function showError(error: unknown): object {
  if (!(error instanceof KVStoreError)) return { error: "Thrown", message: inspect(error) };
  return {
    error: error instanceof AbortError ? "Cancelled" : error.name.replace(/Error$/, ""),
    code: error.code,
    message: error.message,
    request_id: error.requestId,
    revision: error instanceof ConflictError ? error.revision : undefined,
  };
}

async function takeItems(cursor: Cursor, count: number): Promise<object> {
  const items = [];
  while (items.length < count) {
    const next = await cursor.next();
    if (next.done) break;
    items.push(showRecord(next.value));
  }
  return { items };
}

function beginWatch(client: KVStoreClient, options: WatchOptions): Promise<Cursor> {
  return new Promise((resolve, reject) => {
    const events = client.watch({
      ...options,
      onState: () => resolve({ ...events, next: () => early.pop() ?? events.next() }),
    });
    const early = [events.next()];
    early[0]?.catch(reject);
  });
}

async function runStep(client: KVStoreClient, tx: Transaction, step: BodyStep): Promise<object> {
  const { op, key, value, by, prefix, reached } = step;
  step.reached = true;
  if (op === "get") return { record: showRecord(await tx.getRecord(key)) };
  if (op === "scan") return takeItems(tx.scan({ prefix }), Infinity);
  if (op === "throw") throw new Error("thrown by the transaction's function");
  if (op === "put") tx.put(key, value);
  if (op === "delete") tx.delete(key);
  if (op === "add") tx.put(key, String(BigInt((await tx.get(key))?.toString() ?? 0) + by));
  if (op === "outside" && !reached) await client.put(key, value);
  return {};
}

function runBody(client: KVStoreClient, body: BodyStep[], options: CallOptions): Promise<object> {
  let runs = 0;
  return client.transact(async (tx) => {
    runs++;
    const results = [];
    for (const step of body) results.push(await runStep(client, tx, step).catch(step.swallow ? () => ({}) : undefined));
    return { runs, results };
  }, options);
}

async function callFeeds(client: KVStoreClient, order: Order, keep: (handle: Feed) => object): Promise<object> {
  const { op, feed, startNow, holdMs, ...options } = order;
  switch (op) {
    case "read_feed":
      return keep({ reader: client.readFeed(feed, options), last: { events: [], position: "" } });
    case "create_feed":
      await client.createFeed(feed, {
        ...options,
        start: startNow ? "now" : "copy",
        holdSeconds: holdMs && holdMs / 1000,
      });
      return {};
    case "get_feed": {
      const info = await client.getFeed(feed, options);
      return { ...info, prefix: info.prefix.toString("hex") };
    }
    case "list_feeds":
      return { feeds: (await client.listFeeds(options)).map(({ name }) => name) };
    default:
      await client[op.replace("_f", "F") as "dropFeed"](feed, options);
      return {};
  }
}

async function callReader(feed: Feed, op: string, count: number): Promise<object> {
  if (op !== "next") {
    await (op === "end" ? feed.reader.return?.() : feed.reader.acknowledge(feed.last));
    return {};
  }
  const items = [];
  while (items.length < count) {
    const next = await feed.reader.next();
    if (next.done) break;
    feed.last = next.value;
    items.push(...feed.last.events.map(({ record, kind, version }) => ({ ...showRecord(record), kind, version })));
  }
  return { items, position: feed.last.position };
}

async function callClient(client: KVStoreClient, order: Order, keep: (handle: unknown) => object): Promise<object> {
  const { op, key, value, name, by, url, token, ops, body, if: conditions, then, else: otherwise, ...options } = order;
  const { ttlMs = 0, ...rest } = options;
  if (op.includes("_feed")) return callFeeds(client, order, keep);
  switch (op) {
    case "open":
      return keep(new KVStoreClient(url, options));
    case "close":
      await client.close();
      return {};
    case "session":
      return keep(client.session(token));
    case "token":
      return { token: client.token };
    case "get":
      return { record: showRecord(await client.getRecord(key, options)) };
    case "put": {
      const { revision, previous } = await client.put(key, value, options);
      return { revision, previous: showRecord(previous) };
    }
    case "put_object":
      return client.put(key, { a: 1 } as never);
    case "delete":
      return { deleted: await client.delete(key, options) };
    case "delete_prefix": {
      const { prefix, ...others } = options as typeof options & { prefix: Buffer };
      return { count: await client.deletePrefix(prefix, others) };
    }
    case "increment":
      return { number: await client.increment(key, by, options) };
    case "batch":
      return { results: (await client.batch(ops, options)).map(showResult) };
    case "execute": {
      const { held, results } = await client.execute({ if: conditions, then, else: otherwise }, options);
      return { held, results: results.map(showResult) };
    }
    case "transact":
      return runBody(client, body, options);
    case "scan":
      return keep(client.scan(options));
    case "watch":
      return keep(await beginWatch(client, options));
    case "lease":
      return keep(await client.lease(ttlMs / 1000, rest));
    case "lock": {
      const lock = await client.lock(name, { ...rest, ttlSeconds: ttlMs / 1000 });
      return { ...keep(lock), token: lock.token };
    }
    default:
      throw new Error(`unknown request ${op}`);
  }
}

async function callHandle(handle: Cursor | Lease | Feed, op: string, count: number, waitMs: number): Promise<object> {
  if ("reader" in handle) return callReader(handle, op, count);
  if (op === "end") {
    await ("next" in handle ? handle.return?.() : handle.release());
    return {};
  }
  if ("next" in handle) return takeItems(handle, count);
  return { lost: await delay(waitMs, false, { signal: handle.signal }).catch(() => true) };
}

async function answerLine(line: string): Promise<void> {
  const {
    id,
    as,
    client = "",
    handle,
    count,
    waitMs,
    cancelMs,
    ...order
  } = JSON.parse(line, revive) as Envelope & Order;
  if (cancelMs !== undefined) order.signal = AbortSignal.timeout(cancelMs);
  const keep = (made: unknown) => {
    named.set(as, made);
    return {};
  };
  const work = handle
    ? callHandle(named.get(handle) as Cursor | Lease | Feed, order.op, count, waitMs)
    : callClient(named.get(client) as KVStoreClient, order, keep);
  const reply = { id, ...(await work.catch(showError)) };
  console.log(JSON.stringify(reply, (_, field: unknown) => (typeof field === "bigint" ? String(field) : field)));
}

createInterface({ input: process.stdin })
  .on("line", (line) => void answerLine(line))
  .on("close", () => setTimeout(() => assert.fail("a timer or a socket keeps the process alive"), EXIT_MS_MAX).unref());
