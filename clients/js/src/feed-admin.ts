import { Call } from "./call.js";
import { type Core, scopeOf } from "./core.js";
import { InternalError } from "./errors.js";
import { bytesOf, checkOptions, positive, textOf } from "./input.js";
import { methods } from "./methods.js";
import { CALL_OPTIONS } from "./requests.js";
import type { CallOptions, CreateFeedOptions, FeedInfo } from "./types.js";

const DEFINITION = ["prefix", "start", "holdSeconds", "holdBytes", "reader", "expandClear", "collections"];
const NOT_IDEMPOTENT = ["skipFeed", "resetFeed", "dropFeed"];

/** A feed in the JSON of the server. */
interface Described {
  name: string;
  keyspace: string;
  prefix?: string;
  prefix_base64?: string;
  state: FeedInfo["state"];
  lag_seconds: number;
  held_bytes: number;
  epoch: number;
  last_error?: string;
}

export async function createFeed(core: Core, name: string, options: CreateFeedOptions): Promise<void> {
  checkOptions("createFeed", options, [...CALL_OPTIONS, ...DEFINITION]);
  const { prefix, start, holdSeconds, holdBytes, reader, expandClear, collections, ...callOptions } = options;
  const fields = {
    name: textOf("name", name),
    keyspace: core.config.keyspace || undefined,
    prefix_base64: bytesOf("prefix", prefix ?? "").toString("base64") || undefined,
    start,
    hold: holdSeconds === undefined ? undefined : `${Math.ceil(positive("holdSeconds", holdSeconds) * 1000)}ms`,
    hold_bytes: holdBytes === undefined ? undefined : String(Math.ceil(positive("holdBytes", holdBytes))),
    reader,
    expand_clear: expandClear,
    collections,
  };
  await administer(core, "createFeed", fields, callOptions);
}

export async function getFeed(core: Core, name: string, options: CallOptions): Promise<FeedInfo> {
  return infoOf((await administer(core, "getFeed", { name: textOf("name", name) }, options)) as Described);
}

export async function listFeeds(core: Core, options: CallOptions): Promise<FeedInfo[]> {
  return ((await administer(core, "listFeeds", {}, options)) as { feeds: Described[] }).feeds.map(infoOf);
}

export async function changeFeed(core: Core, operation: string, name: string, options: CallOptions): Promise<void> {
  await administer(core, operation, { name: textOf("name", name) }, options);
}

async function administer(core: Core, operation: string, fields: object, options: CallOptions): Promise<unknown> {
  checkOptions(operation, options, CALL_OPTIONS);
  // A write without a request ID is not retried if it may have been applied.
  const call = new Call(core, scopeOf(core, options), { write: NOT_IDEMPOTENT.includes(operation) });
  call.header.requestId = "";
  const { resultJson } = await call.unary(methods.invoke, { operation, fieldsJson: JSON.stringify(fields) });
  try {
    return JSON.parse(resultJson || "{}");
  } catch (cause) {
    throw new InternalError(`the result of ${operation} is malformed`, { cause });
  }
}

function infoOf(feed: Described): FeedInfo {
  return {
    name: feed.name,
    keyspace: feed.keyspace,
    prefix: feed.prefix_base64 ? Buffer.from(feed.prefix_base64, "base64") : Buffer.from(feed.prefix ?? ""),
    state: feed.state,
    lagSeconds: feed.lag_seconds,
    heldBytes: feed.held_bytes,
    epoch: BigInt(feed.epoch),
    lastError: feed.last_error ?? null,
  };
}
