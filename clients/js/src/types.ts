import type { KVStoreError } from "./errors.js";

/** Text is sent as UTF-8. What comes back is always a Buffer. */
export type Bytes = string | Uint8Array;

/** How many replicas of a quorum keyspace a call waits for. */
export type QuorumLevel = "one" | "quorum" | "all";

/** How fresh a read is. The default shows every acknowledged write; `causal` shows what the session has seen. */
export type Consistency = "linearizable" | "causal" | "bounded" | "eventual" | QuorumLevel;

/** Contents in PEM format, as for `node:tls`. Without `ca`, Node's authorities are trusted. */
export interface TlsOptions {
  ca?: Bytes;
  cert?: Bytes;
  key?: Bytes;
}

/** These win over the URL. */
export interface ClientOptions {
  keyspace?: string;
  /** For a call with all its repeats. Default: 5000. */
  timeoutMs?: number;
  tls?: boolean | TlsOptions;
  user?: string;
  /** Default: `KVSTORE_PASSWORD`. */
  password?: string;
  /** An API key or a token. Default, without another login: `KVSTORE_API_KEY`. */
  apiKey?: string;
  /** For tokens that expire. It is called for the first one, and whenever a server refuses the current one. */
  tokenSource?: () => string | Promise<string>;
  /** Nodes of this zone are preferred while one of them is healthy. */
  zone?: string;
  /** False: only the given addresses are used, as a load balancer needs it. */
  discover?: boolean;
  /** False: every call has a message of its own. */
  join?: boolean;
}

export interface CallOptions {
  timeoutMs?: number;
  /** Ends the call with `AbortError`; a write that was sent ends with `UnknownOutcomeError`. */
  signal?: AbortSignal;
}

export interface ReadOptions extends CallOptions {
  consistency?: Consistency;
  /** Chooses `bounded` with this greatest age. */
  maxStalenessMs?: number;
}

export interface GetOptions extends ReadOptions {
  /** Reads the moment of a `snapshot`. */
  position?: string;
}

export interface RequestOptions extends CallOptions {
  /** Of an `UnknownOutcomeError`, or your own. While the servers remember it, a repeat gets the first outcome. */
  requestId?: string;
}

export interface ExecuteOptions extends RequestOptions {
  /**
   * If an operation fails, no key changes, and the call throws that operation's error, whose message names it.
   * Needs cluster version 3.
   */
  allOrNothing?: boolean;
}

/** At most one of these. A put without any removes an earlier time to live. */
export interface Expiry {
  ttlSeconds?: number;
  ttlMs?: number;
  lease?: Lease;
}

export interface Guard {
  ifAbsent?: boolean;
  /** 0n means absent. */
  ifRevision?: bigint;
  /** Asks for the record that is replaced. */
  previous?: boolean;
}

export interface WriteOptions extends RequestOptions, Omit<Guard, "previous"> {
  consistency?: QuorumLevel;
}

export interface DeletePrefixOptions extends RequestOptions {
  /** Only counts the keys. */
  dryRun?: boolean;
  consistency?: QuorumLevel;
}

export interface PutOptions extends WriteOptions, Guard, Expiry {}

export interface KVRecord {
  key: Buffer;
  value: Buffer;
  /** Of the last change. Each shard counts its own. */
  revision: bigint;
  createRevision: bigint;
  /** 1n at first, and one more with each put. */
  version: bigint;
  expiresAt: Date | null;
  /** 0n: none. */
  lease: bigint;
  /** A Redis type such as "hash" or "list", whose `value` is empty. Absent for a string. */
  valueType?: string;
  /** The number of elements of a collection. */
  length?: bigint;
}

export interface Written {
  revision: bigint;
  /** Null if there was none, or if it was not asked for. */
  previous: KVRecord | null;
}

export type Operation =
  | { op: "get"; key: Bytes }
  | ({ op: "put"; key: Bytes; value: Bytes } & Guard & Expiry)
  | ({ op: "delete"; key: Bytes } & Guard)
  | ({ op: "increment"; key: Bytes; by?: bigint | number } & Guard);

/** What one operation has done. */
export interface Result {
  /** That was read, or replaced under `previous`. */
  record: KVRecord | null;
  /** Of the change. */
  revision: bigint;
  /** False for a read, and for the delete of an absent key. */
  changed: boolean;
  /** The sum of an increment. */
  number: bigint;
  error: KVStoreError | null;
}

export type Condition = { key: Bytes } & ({ present: boolean } | { revision: bigint } | { value: Bytes });

export interface Plan {
  if?: readonly Condition[];
  then?: readonly Operation[];
  else?: readonly Operation[];
}

export interface Outcome {
  /** Whether all conditions held. */
  held: boolean;
  /** Of the list that was done. */
  results: Result[];
}

/** The keys that meet all three. `start` is inclusive, and `end` is not. */
export interface KeyRange {
  prefix?: Bytes;
  start?: Bytes;
  end?: Bytes;
}

export interface ScanOptions extends KeyRange, GetOptions {
  limit?: number;
  reverse?: boolean;
  keysOnly?: boolean;
  /** False: each page shows its own moment, so that the scan needs no history. */
  snapshot?: boolean;
}

export interface WatchOptions extends KeyRange, CallOptions {
  /** Begins behind an event or a snapshot. Default: when the loop begins. */
  position?: string;
  /** With it, a watch that has begun waits for a node without limit. Without it, for a minute. */
  onState?: (state: "connected" | "waiting", why?: KVStoreError) => void;
  /**
   * Gets each position that comes without an event: when the watch connects, and every 15 seconds while it is quiet.
   * Store it like an event's position. It runs after the loop has handled all earlier events.
   */
  onProgress?: (position: string) => void;
}

/** One change. Only a put has a value. */
export interface WatchEvent extends KVRecord {
  /** `clear` deletes all keys from `key` on and before `end`. `unknown` comes from a newer server. */
  kind: "put" | "delete" | "expire" | "clear" | "unknown";
  /** Empty: to the last key. */
  end: Buffer;
  /** The next event is of the same transaction. */
  more: boolean;
  /**
   * Lets a new watch go on from here, and lose nothing. Servers give one position for a group of events,
   * so a watch from the middle of a group shows that group again.
   */
  position: string;
}

export interface CreateFeedOptions extends CallOptions {
  prefix?: Bytes;
  /** `now` leaves out the first copy. Default: `copy`. */
  start?: "copy" | "now";
  /** How long history waits for the reader. */
  holdSeconds?: number;
  /** How much history waits for the reader. */
  holdBytes?: number;
  /** The user who may read the feed. Default: its creator. */
  reader?: string;
  /** Delivers FLUSHDB as a delete of each key. */
  expandClear?: boolean;
  /** `whole` fills `FeedEvent.items`, and `changes` fills `FeedEvent.changes`. Default: `summary`. */
  collections?: "summary" | "whole" | "changes";
}

export interface FeedInfo {
  name: string;
  keyspace: string;
  prefix: Buffer;
  state: "active" | "copying" | "paused" | "lost";
  lagSeconds: number;
  heldBytes: number;
  epoch: bigint;
  lastError: string | null;
}

export interface ReadFeedOptions extends CallOptions {
  /** Begins after the batch with this position. Default: the stored position. */
  position?: string;
  /** Delivers FLUSHDB as a delete of each key, even if the feed was not created that way. */
  expandClear?: boolean;
  /** With it, a reader that has begun waits for a node without limit. Without it, for a minute. */
  onState?: WatchOptions["onState"];
}

/** One change, or one key of the first copy. */
export interface FeedEvent {
  /**
   * `copy` is a key of the first copy, and `copied` ends that copy. `clear` deletes all keys from `record.key` up to
   * but excluding `end`. `unknown` comes from a newer server.
   */
  kind: "put" | "delete" | "expire" | "clear" | "copy" | "copied" | "unknown";
  /** Its key is empty for `copied`. */
  record: KVRecord;
  /** Empty: no upper bound. */
  end: Buffer;
  /** The next event belongs to the same transaction. */
  more: boolean;
  /** The timestamp of the change. An event is a repeat if its key has had a higher one. */
  version: bigint;
  /** The site that made the change. Empty in a copy, and if the cluster has no site name. */
  site: string;
  /** The elements of a collection, if the feed delivers whole collections. */
  items: unknown[] | null;
  /** The collection is too large for `items`. */
  itemsOmitted: boolean;
  /** The changes to the elements of a collection, to be applied in order, if the feed delivers changes. */
  changes: ElementChange[] | null;
  /** In such a feed, an event is a repeat unless (`version`, `part`) is higher than that of its key's last one. */
  part: number;
  /** The collection has its new state only after further events with the same key and version. */
  incomplete: boolean;
}

/** One change of a collection. `items` have the form of `GET /v1/elements/{key}`. */
export interface ElementChange {
  op: "reset" | "put" | "remove" | "insert" | "remove_range" | "trim";
  items?: unknown[];
  /** A position in a list, counted from 0. */
  index?: number;
  /** For `remove_range`. */
  count?: number;
  /** For `trim`: the last entry that is removed. */
  id?: string;
}

/** One or more events, and the position after them. */
export interface FeedBatch {
  events: FeedEvent[];
  position: string;
}

export interface FeedReader extends AsyncIterableIterator<FeedBatch> {
  /**
   * Durably stores that `batch` and all earlier ones are processed. Throws `ConflictError` if another reader has taken
   * over. After any error, it is safe to call it again.
   */
  acknowledge(batch: FeedBatch, options?: CallOptions): Promise<void>;
}

/** One run of a transaction. Once a call has failed, all later ones fail and nothing is committed. */
export interface Transaction {
  get(key: Bytes): Promise<Buffer | null>;
  /** A write of this transaction has revision 0n. */
  getRecord(key: Bytes): Promise<KVRecord | null>;
  /** Reads in one round trip. The values are in the order of `keys`, with null for an absent key. */
  getMany(keys: readonly Bytes[]): Promise<(Buffer | null)[]>;
  put(key: Bytes, value: Bytes, options?: Expiry): void;
  delete(key: Bytes): void;
  /** A key that appears among these before the commit is a conflict. */
  scan(options?: KeyRange & { limit?: number }): AsyncIterableIterator<KVRecord>;
}

/** A lifetime that keys share. The client renews it until it is released or lost. */
export interface Lease {
  readonly id: bigint;
  /**
   * Aborts with `LeaseLostError` at the release or loss. If renewals fail, that is a tenth of the time to live
   * before the servers can end the lease, unless the event loop is blocked.
   */
  readonly signal: AbortSignal;
  /** Ends the lease and deletes its keys. If this fails, it runs out by itself. One that has ended is no error. */
  release(options?: CallOptions): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface Lock extends Lease {
  /**
   * Higher for each holder of the name. A holder may be paused beyond the end of its lock, so let the protected
   * system refuse tokens below the highest that it has seen.
   */
  readonly token: bigint;
}

export interface LockOptions extends CallOptions {
  /** How long the lock outlives a holder that dies. Default: 10. */
  ttlSeconds?: number;
}

/** SQL, or the JSON form, such as `{ table: "orders", where: { field: "total", gt: 100 } }`. */
export type Query = string | Readonly<Record<string, unknown>>;

/** `timeoutMs` is for each page. Default: 30000. */
export interface QueryOptions extends ReadOptions {
  /** A value for each `?` in SQL. An integer beyond 53 bits must be a bigint. */
  parameters?: readonly (string | number | bigint | boolean)[];
  /** Only keys from this one on. */
  start?: Bytes;
  /** Only keys before this one. */
  end?: Bytes;
  /** Rows in a page. Default and maximum: 10000. */
  pageSize?: number;
  /** Continues the same query after the page with this cursor. */
  cursor?: string;
  /** Reads the moment of a `snapshot`. Such a query uses no index. */
  position?: string;
  /** Reads a time of the past, such as "5m ago". Such a query uses no index. */
  at?: Date | string;
  /** Fails instead of scanning. */
  requireIndex?: boolean;
  /** Gets each of a page's `warnings`, before its rows. Without it, `query` emits process warnings. */
  onWarning?: (warning: string) => void;
}

export interface QueryPageOptions extends QueryOptions {
  /** Asks for `plan` instead of rows. */
  explain?: boolean;
}

/** A JSON value for each column. An integer beyond 53 bits is a bigint, and a string that is not UTF-8 is a Buffer. */
export type Row = Record<string, unknown>;

export interface QueryPage {
  columns: string[];
  rows: Row[];
  /** Undefined on the last page. */
  cursor: string | undefined;
  stats: QueryStats;
  /** With `explain`, how the query would run. */
  plan: string | undefined;
  /** Values that this page could not read or use, and likely mistakes in the query. */
  warnings: string[];
}

/** The work for one page. */
export interface QueryStats {
  /** Null if no index was used. */
  index: string | null;
  rowsRead: number;
  /** Rows read that are neither a JSON object nor a hash. */
  notJson: number;
  shards: number;
  /** Shards that were read without an index. */
  shardsScanned: number;
  elapsedMs: number;
}
