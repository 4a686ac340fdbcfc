// Requests to the node that served the page. All URLs are relative, so that a proxy may add a subpath.
import { type Bytes, fromText, percentEncode } from "./bytes";
import { savedStore, Store } from "./store";

export const token = savedStore("sessionStorage", "token");
/** Why the server has refused the credentials; null while it accepts them. */
export const refusal = new Store<string | null>(null);
/** Rises after each request that may have changed something. */
export const changeCount = new Store(0);

const READ_TIMEOUT_MS = 10_000;
const WRITE_TIMEOUT_MS = 60_000;

export class ApiError extends Error {
  constructor(
    message: string,
    /** 0: there was no response. */
    readonly status: number,
    /** The request may have taken effect. */
    readonly isUnknown = false,
  ) {
    super(message);
  }
}

export const hasStatus = (error: unknown, ...statuses: number[]): boolean =>
  error instanceof ApiError && statuses.includes(error.status);

export const toError = (thrown: unknown): Error => (thrown instanceof Error ? thrown : new Error(String(thrown)));

export type Query = Record<string, string | number | boolean | { bytes: Bytes } | undefined>;

export function url(path: string, query: Query = {}): string {
  const parts = Object.entries(query).flatMap(([name, value]) =>
    value === undefined
      ? []
      : [`${name}=${percentEncode(typeof value === "object" ? value.bytes : fromText(String(value)))}`],
  );
  return parts.length > 0 ? `${path}?${parts.join("&")}` : path;
}

export interface Options {
  method?: string;
  /** An array is sent as it is, and anything else as JSON. */
  body?: unknown;
  headers?: Record<string, string>;
  signal?: AbortSignal;
  /** A request that only reads, although its method is not GET. */
  isRead?: boolean;
  timeoutMs?: number;
  /** Replaces `JSON.parse`, which rounds numbers. */
  parse?: (text: string) => unknown;
}

async function errorOf(response: Response, isRead: boolean): Promise<ApiError> {
  const problem = (await response.json().catch(() => null)) as Record<string, unknown> | null;
  if (typeof problem?.detail !== "string") {
    const message = `A proxy or an unknown server responded with status ${response.status}.`;
    return new ApiError(message, response.status, !isRead && response.status >= 500);
  }
  if (problem.title === "no such path") {
    return new ApiError("This node runs an older version of kvstore, which lacks this view.", 501);
  }
  // This advice is for programs.
  const detail = problem.detail.replace(/ To read possibly stale data, .*/, "");
  return new ApiError(detail, response.status, !isRead && problem.effect === "unknown");
}

/** Returns a successful response whose body is still to be read. */
export async function open(target: string, options: Options = {}): Promise<Response> {
  const { method = "GET", body, signal, isRead = method === "GET" } = options;
  const sent = token.get();
  const headers = new Headers({ "Kvstore-Client": "console", ...options.headers });
  const usesToken = !headers.has("Authorization");
  if (sent && usesToken) {
    headers.set("Authorization", `Bearer ${sent}`);
  }
  const isRaw = body instanceof Uint8Array;
  if (body !== undefined) {
    headers.set("Content-Type", isRaw ? "application/octet-stream" : "application/json");
  }
  const payload = isRaw ? (body as Uint8Array<ArrayBuffer>) : JSON.stringify(body);
  const response = await fetch(target, { method, headers, signal, body: payload, cache: "no-store" });
  if (response.ok) {
    return response;
  }
  const error = await errorOf(response, isRead);
  if (error.status === 401 && usesToken && sent === token.get()) {
    refusal.set(error.message);
  }
  throw error;
}

export async function request<T>(target: string, options: Options = {}): Promise<T> {
  const isRead = options.isRead ?? (options.method ?? "GET") === "GET";
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  const timer = setTimeout(abort, options.timeoutMs ?? (isRead ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS));
  options.signal?.addEventListener("abort", abort);
  try {
    options.signal?.throwIfAborted();
    const response = await open(target, { ...options, signal: controller.signal });
    return (response.status === 204 ? {} : (options.parse ?? JSON.parse)(await response.text())) as T;
  } catch (error) {
    if (error instanceof SyntaxError) {
      throw new ApiError("The response is not from kvstore. A proxy may want you to log in again.", 0, !isRead);
    }
    const why = controller.signal.aborted ? "did not respond in time" : "cannot be reached";
    throw error instanceof ApiError ? error : new ApiError(`The node that serves this page ${why}.`, 0, !isRead);
  } finally {
    clearTimeout(timer);
    options.signal?.removeEventListener("abort", abort);
    if (!isRead) {
      changeCount.set(changeCount.get() + 1);
    }
  }
}

export const post = <T>(target: string, body?: unknown): Promise<T> => request<T>(target, { method: "POST", body });

export function newRequestId(): string {
  const parts = crypto.getRandomValues(new Uint32Array(4));
  return `console-${Array.from(parts, (part) => part.toString(36)).join("")}`;
}

export type Reply = null | Reply[] | { status?: string; error?: string; integer?: string };

export async function runCommand(database: number, words: Bytes[]): Promise<Reply> {
  const body = { database, arguments: words.map((word) => ({ value_base64: btoa(word) })) };
  return (await post<{ reply: Reply }>("v1/command", body)).reply;
}
