import { runBatch } from "./batch.js";
import { Call } from "./call.js";
import { configOf } from "./config.js";
import { type Core, coreOf, scopeOf } from "./core.js";
import { runPlan } from "./execute.js";
import { readFeed } from "./feed.js";
import { changeFeed, createFeed, getFeed, listFeeds } from "./feed-admin.js";
import { checkOptions, flagOf, keyOf, listOf, textOf } from "./input.js";
import { Joiner } from "./join.js";
import { Keeper } from "./keeper.js";
import { runOne } from "./keys.js";
import { grantLease } from "./lease.js";
import { Locker } from "./lock.js";
import { deletePrefix } from "./prefix.js";
import { queryPage, queryRows } from "./query.js";
import {
  CALL_OPTIONS,
  conditionOf,
  deleteOp,
  EXPIRY_OPTIONS,
  getOp,
  incrementOp,
  isWrite,
  levelOf,
  opOf,
  putOp,
  RANGE_OPTIONS,
  READ_OPTIONS,
  sizeOf,
} from "./requests.js";
import { scanRecords, takeSnapshot } from "./scan.js";
import { Session } from "./session.js";
import { runTransaction } from "./transaction.js";
import type {
  Bytes,
  CallOptions,
  ClientOptions,
  CreateFeedOptions,
  DeletePrefixOptions,
  ExecuteOptions,
  FeedInfo,
  FeedReader,
  GetOptions,
  KeyRange,
  KVRecord,
  Lease,
  Lock,
  LockOptions,
  Operation,
  Outcome,
  Plan,
  PutOptions,
  Query,
  QueryOptions,
  QueryPage,
  QueryPageOptions,
  ReadFeedOptions,
  ReadOptions,
  RequestOptions,
  Result,
  Row,
  ScanOptions,
  Transaction,
  WatchEvent,
  WatchOptions,
  WriteOptions,
  Written,
} from "./types.js";
import { watchEvents } from "./watch.js";

const TRANSACTION_TIMEOUT_MS = 30_000;
const LOCK_TTL_SECONDS = 10;
const GET_OPTIONS = [...READ_OPTIONS, "position"];
const WRITE_OPTIONS = [...CALL_OPTIONS, "consistency", "requestId", "ifAbsent", "ifRevision"];
const PUT_OPTIONS = [...WRITE_OPTIONS, ...EXPIRY_OPTIONS, "previous"];

/**
 * Talks to one keyspace of a cluster. Make one for each process, and share it.
 *
 * It repeats calls on other nodes until their time is up, and every write happens at most once.
 * Calls that are under way together have no order: await one before you start another that depends on it.
 */
export class KVStoreClient {
  readonly #core: Core;
  readonly #joiner: Joiner;
  readonly #keeper: Keeper;

  /**
   * Connects at the first call.
   * @param endpoints `["host:9090", ...]`, or a URL such as `kvstore://ada@host:9090,host2:9090/keyspace?tls=ca.pem`.
   */
  constructor(endpoints: string | readonly string[], options?: ClientOptions);
  /** @internal */
  constructor(parent: KVStoreClient, options: undefined, session: Session);
  constructor(source: string | readonly string[] | KVStoreClient, options: ClientOptions = {}, session?: Session) {
    const isView = source instanceof KVStoreClient;
    this.#core = isView ? { ...source.#core, session } : coreOf(configOf(source, options));
    this.#joiner = isView ? source.#joiner : new Joiner();
    this.#keeper = isView ? source.#keeper : new Keeper(this.#core);
  }

  /** Resolves to null if the key is absent. */
  async get(key: Bytes, options?: GetOptions): Promise<Buffer | null> {
    return (await this.getRecord(key, options))?.value ?? null;
  }

  /** Like `get`, with the key's revision, expiry and lease. */
  async getRecord(key: Bytes, options: GetOptions = {}): Promise<KVRecord | null> {
    checkOptions("get", options, GET_OPTIONS);
    return (await runOne(this.#core, this.#joiner, getOp(key), options)).record;
  }

  /** Throws `ConflictError` if `ifAbsent` or `ifRevision` does not hold. */
  async put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<Written> {
    checkOptions("put", options, PUT_OPTIONS);
    const { revision, record } = await runOne(this.#core, this.#joiner, putOp(key, value, options), options);
    return { revision, previous: record };
  }

  /** Resolves to whether the key existed. A delete in a `batch` can also give the previous record. */
  async delete(key: Bytes, options: WriteOptions = {}): Promise<boolean> {
    checkOptions("delete", options, WRITE_OPTIONS);
    return (await runOne(this.#core, this.#joiner, deleteOp(key, options), options)).changed;
  }

  /**
   * Deletes all keys that start with `prefix`, which must not be empty, and resolves to their number.
   *
   * It is not atomic. After `UnknownOutcomeError`, call it again to delete the rest. A server before version 0.4.0
   * deletes nothing, and the call throws `UnsupportedError`.
   */
  async deletePrefix(prefix: Bytes, options: DeletePrefixOptions = {}): Promise<number> {
    checkOptions("deletePrefix", options, [...CALL_OPTIONS, "consistency", "requestId", "dryRun"]);
    return deletePrefix(this.#core, prefix, options);
  }

  /** Adds to a decimal number, and resolves to the sum. An absent key counts as 0. */
  async increment(key: Bytes, by: bigint | number = 1n, options: WriteOptions = {}): Promise<bigint> {
    checkOptions("increment", options, WRITE_OPTIONS);
    return (await runOne(this.#core, this.#joiner, incrementOp(key, by, options), options)).number;
  }

  /**
   * Does independent operations in one request, those on one key in their order. Each result has its own `error`.
   * Throws if the request has failed as a whole.
   */
  async batch(operations: readonly Operation[], options: ReadOptions & RequestOptions = {}): Promise<Result[]> {
    checkOptions("batch", options, [...READ_OPTIONS, "requestId"]);
    const ops = listOf("operations", operations).map(opOf);
    const scope = scopeOf(this.#core, options);
    const traits = {
      level: levelOf(options),
      write: ops.some(isWrite),
      requestId: options.requestId,
      size: sizeOf(ops),
      routeBy: ops,
    };
    return this.#core.room.runRequest(scope, traits, () =>
      runBatch(new Call(this.#core, scope, traits), ops, traits.requestId),
    );
  }

  /**
   * Tests the conditions and does one of the two lists, all at one moment. An operation that fails, such as an
   * increment of text, does not undo the others, unless `allOrNothing` is set.
   */
  async execute(plan: Plan, options: ExecuteOptions = {}): Promise<Outcome> {
    checkOptions("a plan", plan, ["if", "then", "else"]);
    checkOptions("execute", options, [...CALL_OPTIONS, "requestId", "allOrNothing"]);
    const checked = {
      conditions: listOf("if", plan.if).map(conditionOf),
      then: listOf("then", plan.then).map(opOf),
      otherwise: listOf("else", plan.else).map(opOf),
      allOrNothing: flagOf("allOrNothing", options.allOrNothing),
    };
    return runPlan(this.#core, scopeOf(this.#core, options), checked, options.requestId);
  }

  /**
   * May run `body` several times, so `body` must have no effects outside `tx`.
   *
   * All reads of `tx` show one moment and its own writes. If `body` returns, its writes are done at once; if it
   * throws, none is. After a conflict or the loss of a node it runs again, for 30 seconds unless `timeoutMs` is set.
   */
  async transact<T>(body: (tx: Transaction) => T | Promise<T>, options: CallOptions = {}): Promise<T> {
    checkOptions("transact", options, CALL_OPTIONS);
    return runTransaction(this.#core, scopeOf(this.#core, options, TRANSACTION_TIMEOUT_MS), body);
  }

  /**
   * Yields records in the order of their keys. A linearizable scan shows one moment, even if it has to go on at
   * another node. `timeoutMs` is for each page. A quorum keyspace has neither an order nor snapshots.
   */
  scan(options: ScanOptions = {}): AsyncIterableIterator<KVRecord> {
    return scanRecords(this.#core, options);
  }

  /** Filters, sorts or aggregates JSON values and hashes, and yields the rows of all pages. */
  query(query: Query, options: QueryOptions = {}): AsyncIterableIterator<Row> {
    return queryRows(this.#core, query, options);
  }

  /** Resolves to one page of a query, or to its plan. */
  queryPage(query: Query, options: QueryPageOptions = {}): Promise<QueryPage> {
    return queryPage(this.#core, query, options);
  }

  /** Resolves to the `position` of this moment, which can be used for as long as the keyspace keeps history. */
  async snapshot(options: KeyRange & CallOptions = {}): Promise<string> {
    checkOptions("snapshot", options, [...RANGE_OPTIONS, ...CALL_OPTIONS]);
    return takeSnapshot(this.#core, options);
  }

  /**
   * Yields each change once, and goes on at another node if its own fails. `break` ends it. `timeoutMs` is for its
   * start. Throws `CompactedError` if the history has moved on.
   */
  watch(options: WatchOptions = {}): AsyncIterableIterator<WatchEvent> {
    return watchEvents(this.#core, options);
  }

  /**
   * Yields the batches of a change feed, and continues on another node if its own fails. When its loop starts, it takes
   * the feed over from any other reader. `timeoutMs` is for that start.
   *
   * The loop throws `ConflictError` if the feed is paused or taken over, `CompactedError` if it is lost or was reset,
   * and `InvalidArgumentError` if it does not exist.
   */
  readFeed(name: string, options: ReadFeedOptions = {}): FeedReader {
    return readFeed(this.#core, name, options);
  }

  /** Creates a feed in the client's keyspace. Throws `InvalidArgumentError` if it exists with another definition. */
  createFeed(name: string, options: CreateFeedOptions = {}): Promise<void> {
    return createFeed(this.#core, name, options);
  }

  /** Throws `InvalidArgumentError` if the feed does not exist. */
  getFeed(name: string, options: CallOptions = {}): Promise<FeedInfo> {
    return getFeed(this.#core, name, options);
  }

  /** Resolves to the feeds of all keyspaces. */
  listFeeds(options: CallOptions = {}): Promise<FeedInfo[]> {
    return listFeeds(this.#core, options);
  }

  /** Ends the feed's reader, and refuses new ones until `resumeFeed`. */
  pauseFeed(name: string, options: CallOptions = {}): Promise<void> {
    return changeFeed(this.#core, "pauseFeed", name, options);
  }

  /** Lets a paused feed be read again. */
  resumeFeed(name: string, options: CallOptions = {}): Promise<void> {
    return changeFeed(this.#core, "resumeFeed", name, options);
  }

  /** Passes over one batch without delivering it. May throw `UnknownOutcomeError`. */
  skipFeed(name: string, options: CallOptions = {}): Promise<void> {
    return changeFeed(this.#core, "skipFeed", name, options);
  }

  /** Restarts the feed with `clear` and a new copy. May throw `UnknownOutcomeError`. */
  resetFeed(name: string, options: CallOptions = {}): Promise<void> {
    return changeFeed(this.#core, "resetFeed", name, options);
  }

  /** Deletes the feed and releases its history. May throw `UnknownOutcomeError`. */
  dropFeed(name: string, options: CallOptions = {}): Promise<void> {
    return changeFeed(this.#core, "dropFeed", name, options);
  }

  /** Makes a lease of at least 0.1 seconds. The options limit this call, not the lease. */
  async lease(ttlSeconds: number, options: CallOptions = {}): Promise<Lease> {
    checkOptions("lease", options, CALL_OPTIONS);
    return grantLease(this.#core, this.#keeper, scopeOf(this.#core, options), ttlSeconds);
  }

  /**
   * Waits until it has the key `name`, without limit unless `timeoutMs` is set. Waiters are not served in order,
   * and a second `lock` by the holder waits too.
   */
  async lock(name: Bytes, options: LockOptions = {}): Promise<Lock> {
    checkOptions("lock", options, [...CALL_OPTIONS, "ttlSeconds"]);
    const locker = new Locker(this.#core, this.#keeper, keyOf(name));
    return locker.acquire(scopeOf(this.#core, options, Infinity), options.ttlSeconds ?? LOCK_TTL_SECONDS);
  }

  /** Like `lock`, but does not wait: rejects with `ConflictError` if the lock is held. */
  async tryLock(name: Bytes, options: LockOptions = {}): Promise<Lock> {
    checkOptions("tryLock", options, [...CALL_OPTIONS, "ttlSeconds"]);
    const locker = new Locker(this.#core, this.#keeper, keyOf(name));
    return locker.tryOnce(scopeOf(this.#core, options), options.ttlSeconds ?? LOCK_TTL_SECONDS);
  }

  /**
   * Returns a view of the client whose reads, at any consistency, show at least what it has written and read before.
   * It goes on from the `token` of a session in any process.
   */
  session(token?: string): KVStoreClient {
    return new KVStoreClient(this, undefined, new Session(textOf("token", token)));
  }

  /** What a session has seen. Empty outside a session. */
  get token(): string {
    return this.#core.session?.text ?? "";
  }

  /**
   * Ends all calls and connections of the client and its sessions. Leases and locks that were not released run out.
   * Closing a session, or closing twice, does nothing.
   */
  async close(): Promise<void> {
    if (!this.#core.session) this.#core.closed.set();
    await new Promise((resolve) => setImmediate(resolve)); // by then the calls have ended
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
