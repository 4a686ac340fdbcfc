// The server's HTTP API. Every request carries the credentials of its caller, and no others.

import http from "node:http";
import https from "node:https";
import { codeOf, failure, fromProblem, invalid, messageOf, type Effect, type Problem } from "./errors.js";
import type { Context, ServerOptions } from "./index.js";
import { memberOf, parseJson, printJson } from "./json.js";

// Longer than the server's default timeout for a query, and than the pauses of an idle watch.
const SILENCE_MS_MAX = 60_000;
const PROBE_MS_MAX = 10_000;
const PROBE_BYTES_MAX = 8 << 20;

export interface Call {
  method: "GET" | "POST" | "PUT" | "DELETE";
  path: string;
  parameters?: Record<string, string | number | boolean | null | undefined>;
  body?: unknown;
  isWrite?: boolean;
  requestId?: string | null;
}

export interface Stored {
  key?: string;
  key_base64?: string;
  value?: string;
  value_base64?: string;
  value_type?: string;
  mod_revision?: number | bigint;
  expires_at_ms?: number | bigint;
  found?: boolean;
  error?: string;
  detail?: string;
}

export interface Table {
  name: string;
  prefix?: string;
  prefix_base64?: string;
  delimiter?: string;
  schema?: unknown;
}

export function percentEncode(text: string | Buffer): string {
  if (typeof text === "string" && /\p{Surrogate}/u.test(text)) throw invalid("an argument is not valid Unicode");
  return Buffer.from(text)
    .toString("latin1")
    .replace(/[^\w-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

function unavailable(error: unknown, effect: Effect): Error {
  return failure("UNAVAILABLE", `the request to kvstore failed: ${messageOf(error)}`, { effect });
}

export class Store {
  readonly #url: URL;
  readonly #batches = new Map<Context | undefined, { keys: string[]; results: Promise<Stored[]> }>();

  constructor(private readonly options: ServerOptions) {
    if (!/^https?:\/\/[^@?#]+$/.test(options.url) || !URL.canParse(options.url)) {
      throw invalid("the server's URL must have the form http://HOST:PORT or https://HOST:PORT, without credentials");
    }
    this.#url = new URL(options.url);
    if (options.ca !== undefined && this.#url.protocol !== "https:") throw invalid("a CA needs an https:// URL");
  }

  /** Returns the response, with its body unread, if its status is one of success. */
  async open(call: Call, context?: Context): Promise<http.IncomingMessage> {
    const response = await this.#send(call, context);
    if ((response.statusCode ?? 0) < 300) return response;
    const problem = (await this.#read(response, call)) as Problem | null;
    if (!problem?.type) throw unavailable(`status ${response.statusCode ?? 0}`, call.isWrite ? "unknown" : "none");
    throw fromProblem(problem);
  }

  async call<T>(call: Call, context?: Context): Promise<T> {
    const response = await this.open(call, context);
    return (await this.#read(response, call, call.isWrite ? undefined : context?.budget)) as T;
  }

  async loadTables(context?: Context): Promise<Table[]> {
    try {
      return (await this.call<{ tables: Table[] }>({ method: "GET", path: "/v1/tables" }, context)).tables;
    } catch (error) {
      if (codeOf(error) === "UNIMPLEMENTED") return []; // A quorum keyspace has only plain keys.
      throw error;
    }
  }

  /**
   * Lists the tables without credentials, and throws if the answer shows that the URL or the keyspace is wrong.
   * Only warns if kvstore does not answer: a proxy whose server is down looks like a wrong port.
   */
  async probe(): Promise<string | undefined> {
    const [call, signal] = [{ method: "GET", path: "/v1/tables" } as const, AbortSignal.timeout(PROBE_MS_MAX)];
    const advice = "check that --url names kvstore's HTTP port";
    let response: http.IncomingMessage;
    try {
      response = await this.#send(call, { signal });
    } catch (error) {
      return `${signal.aborted ? "kvstore does not answer" : messageOf(error)}; if the server is running, ${advice}`;
    }
    const status = response.statusCode ?? 0;
    const reply = await this.#read(response, call, { bytes: PROBE_BYTES_MAX }).catch(() => undefined);
    const { type, detail } = (reply ?? {}) as Problem;
    if (type === "urn:kvstore:error:keyspace-not-found") throw new Error(detail);
    if (type === "urn:kvstore:error:no-such-path") throw new Error(`${detail ?? type}; check the path of --url`);
    if (memberOf(reply, "tables") || String(type).startsWith("urn:kvstore:")) return undefined;
    return `the answer with status ${status} is not from kvstore; if the server is running, ${advice}`;
  }

  /** The root fields of a query start without a pause between them, so their keys go into one batch. */
  async loadKey(key: string, context?: Context): Promise<Stored | null> {
    let batch = this.#batches.get(context);
    if (!batch) {
      const keys: string[] = [];
      const results = Promise.resolve().then(() => {
        this.#batches.delete(context);
        return this.#loadKeys(keys, context);
      });
      this.#batches.set(context, (batch = { keys, results }));
    }
    const index = batch.keys.push(key) - 1;
    let stored: Stored | undefined;
    try {
      stored = (await batch.results)[index];
    } catch (error) {
      // The server rejects a whole batch because of one key. Only the field of that key should fail.
      if (batch.keys.length === 1 || !["PERMISSION_DENIED", "TOO_LARGE"].includes(String(codeOf(error)))) throw error;
      [stored] = await this.#loadKeys([key], context);
    }
    if (stored?.error) throw fromProblem({ type: stored.error, detail: stored.detail, effect: "none" });
    return stored?.found ? stored : null;
  }

  async #loadKeys(keys: string[], context?: Context): Promise<Stored[]> {
    const call: Call = { method: "POST", path: "/v1/batch/get", body: { keys } };
    return (await this.call<{ results: Stored[] }>(call, context)).results;
  }

  #send(call: Call, context?: Context): Promise<http.IncomingMessage> {
    const parameters: Call["parameters"] = { keyspace: this.options.keyspace, ...call.parameters };
    const query = Object.entries(parameters)
      .flatMap(([name, value]) => (value == null ? [] : `${name}=${percentEncode(String(value))}`))
      .join("&");
    const path = `${this.#url.pathname.replace(/\/$/, "")}${call.path}?${query}`;
    const body = call.body === undefined ? undefined : printJson(call.body);
    if (call.requestId != null && !/^[!-~]+$/.test(call.requestId)) throw invalid("requestId must be visible ASCII");
    const headers = {
      ...(body !== undefined && { "content-type": "application/json" }),
      ...(context?.authorization && { authorization: context.authorization }),
      ...(call.requestId && { "idempotency-key": call.requestId }),
    };
    const isTls = this.#url.protocol === "https:";
    const options = { method: call.method, path, headers, ca: this.options.ca, timeout: SILENCE_MS_MAX };
    return new Promise((resolve, reject) => {
      const request = (isTls ? https : http).request(this.#url, options, resolve);
      // The `signal` option would outlive the request, and close a connection that another caller has reused.
      const cancel = () => request.destroy(new Error("the caller has left"));
      context?.signal?.addEventListener("abort", cancel);
      request.on("close", () => context?.signal?.removeEventListener("abort", cancel));
      let wasConnected = false;
      request.on("socket", (socket) => {
        if (request.reusedSocket) wasConnected = true;
        else socket.once(isTls ? "secureConnect" : "connect", () => (wasConnected = true));
      });
      request.on("timeout", () => request.destroy(new Error("no response in time")));
      request.on("error", (error) => reject(unavailable(error, call.isWrite && wasConnected ? "unknown" : "none")));
      if (context?.signal?.aborted) cancel();
      else request.end(body);
    });
  }

  async #read(response: http.IncomingMessage, call: Call, budget = { bytes: Infinity }): Promise<unknown> {
    const chunks: Buffer[] = [];
    try {
      for await (const chunk of response as AsyncIterable<Buffer>) {
        if ((budget.bytes -= chunk.length) < 0) throw failure("TOO_LARGE", "the request reads too much data");
        chunks.push(chunk);
      }
      return parseJson(Buffer.concat(chunks).toString());
    } catch (error) {
      if (codeOf(error) === "TOO_LARGE") throw error;
      const reason = error instanceof SyntaxError ? `status ${response.statusCode ?? 0} without JSON` : error;
      throw unavailable(reason, call.isWrite ? "unknown" : "none");
    }
  }
}
