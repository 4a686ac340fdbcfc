// Reading keys, for all parts of the Keys page.
import { hasStatus, type Query, request, url } from "../lib/api";
import { type Bytes, EMPTY, member } from "../lib/bytes";
import { Store } from "../lib/store";

export const PREVIEW_BYTES = 65_536;

export interface Listed {
  type: "string" | "hash" | "set" | "list" | "zset" | "stream";
  size?: number;
  mod_revision: number;
  modified_ms: number;
  expires_at_ms?: number;
}

export interface KeyRecord extends Listed {
  size: number;
  /** The start of the value, or all of it. */
  bytes: Bytes;
  /** Absent in a quorum keyspace. */
  etag?: string;
  version: string;
  version_count: number;
  ttl_seconds?: number;
  lease?: string;
}

export interface Place {
  keyspace: string;
  key: Bytes;
}

export const keyUrl = ({ keyspace, key }: Place, query: Query = {}, path = "v1/key"): string =>
  url(path, { keyspace, key: { bytes: key }, ...query });

export const timeParameter = (ms: number | undefined): string | undefined =>
  ms === undefined ? undefined : new Date(ms).toISOString();

export const isWhole = (record: KeyRecord): boolean => record.type !== "string" || record.bytes.length === record.size;

/** The TTL in seconds that was left when this version was written. */
export function ttlWhenWritten({ expires_at_ms, modified_ms }: KeyRecord): number | "none" {
  return expires_at_ms === undefined ? "none" : Math.max(1, Math.round((expires_at_ms - modified_ms) / 1000));
}

/** Null: the key does not exist. */
export async function readKey(place: Place, query: Query = {}, signal?: AbortSignal): Promise<KeyRecord | null> {
  try {
    const body = await request<KeyRecord & { value?: string; value_base64?: string }>(keyUrl(place, query), {
      signal,
      headers: { "Kvstore-Timeout": "2s" },
      timeoutMs: 60_000,
    });
    const { value, value_base64, ...record } = body;
    return { ...record, bytes: member({ value, value_base64 }, "value") ?? EMPTY };
  } catch (error) {
    if (hasStatus(error, 404)) {
      return null;
    }
    throw error;
  }
}

const STALE_FOR_MS = 10_000;
let staleUntil = 0;
/** Whether the last read was of one node's replica, because there was no majority. */
export const isStale = new Store(false);

/** Calls `read` for the newest data. Without a majority it calls it for what the node itself has. */
export async function orStale<T>(read: (level: Query) => Promise<T>): Promise<T> {
  if (Date.now() >= staleUntil) {
    try {
      const result = await read({});
      isStale.set(false);
      return result;
    } catch (error) {
      if (!hasStatus(error, 503, 504)) {
        throw error;
      }
      staleUntil = Date.now() + STALE_FOR_MS;
    }
  }
  const result = await read({ consistency: "eventual" });
  isStale.set(true);
  return result;
}

export function browse<T>(path: string, query: Query, signal?: AbortSignal): Promise<T> {
  const headers = { "Kvstore-Timeout": "2s" };
  return orStale((level) => request<T>(url(path, { ...query, ...level }), { signal, headers }));
}
