import { createHash } from "node:crypto";
import type { GraphQLSchema } from "graphql";
import type { Context } from "./index.js";
import { printJson } from "./json.js";
import { schemaOf } from "./schema.js";
import type { Store } from "./store.js";

const FRESH_MS = 10_000;
const CALLERS_MAX = 1_000;
const SCHEMAS_MAX = 32;

const digest = (text: string) => createHash("sha256").update(text).digest("base64");

/** Drops the entry that was set longest ago when the map is full. */
function setBounded<T>(map: Map<string, T>, key: string, value: T, sizeMax: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > sizeMax) map.delete(map.keys().next().value as string);
}

/** The schema of each caller. Two callers share one only if the server has listed the same tables to both. */
export class SchemaCache {
  readonly #callers = new Map<string, { listing: string; expiresAt: number }>();
  readonly #schemas = new Map<string, GraphQLSchema>();

  constructor(private readonly store: Store) {}

  async load(context: Context): Promise<GraphQLSchema> {
    const [caller, now] = [digest(context.authorization ?? ""), performance.now()];
    const known = this.#callers.get(caller);
    const cached = known && known.expiresAt > now && this.#schemas.get(known.listing);
    if (cached) return cached;

    const tables = await this.store.loadTables(context);
    const listing = digest(
      printJson(tables.map((table) => [table.name, table.prefix, table.prefix_base64, table.delimiter, table.schema])),
    );
    const schema = this.#schemas.get(listing) ?? schemaOf(this.store, tables);
    setBounded(this.#schemas, listing, schema, SCHEMAS_MAX);
    setBounded(this.#callers, caller, { listing, expiresAt: now + FRESH_MS }, CALLERS_MAX);
    return schema;
  }
}
