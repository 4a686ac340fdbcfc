// The fields for plain keys, and the writes that tables share with them.

import { GraphQLBoolean, GraphQLInputObjectType, GraphQLInt, GraphQLObjectType, GraphQLString } from "graphql";
import type { GraphQLInputFieldConfigMap } from "graphql";
import { codeOf, failure, invalid, messageOf } from "./errors.js";
import type { Context } from "./index.js";
import type { Members } from "./json.js";
import { listOf, Long, required, type Field } from "./scalars.js";
import type { Call, Store, Stored } from "./store.js";
import { requireVariables } from "./variables.js";
import { changeType, resolveChange, watch } from "./watch.js";

/** What one table, or the plain keys, add to the schema. */
export interface Roots {
  query: Record<string, Field>;
  subscription: Record<string, Field>;
  /** Each is a mutation, and an operation of `transaction`. */
  writes: Record<string, Write>;
}

export interface Write {
  args: GraphQLInputFieldConfigMap;
  toOperation(args: WriteArgs): Operation;
}

export interface WriteArgs {
  key: string;
  value?: unknown;
  valueBase64?: string | null;
  ttlSeconds?: number | null;
  ifRevision?: number | bigint | null;
  requestId?: string | null;
}

type Operation = Members & { op: "put" | "delete" | "increment"; key: string; keep_hash?: boolean };
type Outcome = Members & { number?: unknown };

export const text = { type: GraphQLString };
export const key = { type: required(GraphQLString) };
export const ttlSeconds = { type: GraphQLInt };
export const flag = { type: required(GraphQLBoolean), defaultValue: false };
export const pageArgs = {
  from: text,
  to: text,
  first: { type: required(GraphQLInt), defaultValue: 100 },
  cursor: text,
};
const ifRevision = {
  type: Long,
  description: "Write only if the key has this revision. 0: only if it does not exist.",
};
const requestId = { type: GraphQLString, description: "A retry with the same ID is not applied again." };

export const keyFields = {
  key: { type: GraphQLString, description: "Null if the key is not UTF-8." },
  keyBase64: { type: GraphQLString, resolve: (stored: Stored) => stored.key_base64 },
  revision: { type: Long, resolve: (stored: Stored) => stored.mod_revision },
};
const entryFields = {
  ...keyFields,
  value: { type: GraphQLString, resolve: (stored: Stored) => (stored.value_type ? null : stored.value) },
  valueBase64: { type: GraphQLString, resolve: (stored: Stored) => stored.value_base64 },
  collection: { type: GraphQLString, resolve: (stored: Stored) => stored.value_type },
  expiresAtMs: { type: Long, resolve: (stored: Stored) => stored.expires_at_ms },
};
const Entry = new GraphQLObjectType({ name: "Entry", fields: entryFields });
const Entries = pageType("Entries", Entry);
const Event = changeType("Event", entryFields);
const Written = new GraphQLObjectType({
  name: "Written",
  fields: {
    key,
    revision: { type: Long },
    deleted: { type: GraphQLBoolean, description: "After a delete: whether the key existed." },
    number: { type: Long, description: "After an increment: the new value." },
  },
});
const Condition = new GraphQLInputObjectType({
  name: "Condition",
  fields: { key, revision: { type: Long }, exists: { type: GraphQLBoolean }, value: text },
});

export function pageType(name: string, node: GraphQLObjectType): GraphQLObjectType {
  const cursor = { type: GraphQLString, description: "Pass it to get the next page. Null on the last page." };
  return new GraphQLObjectType({ name, fields: { nodes: { type: required(listOf(node)) }, cursor } });
}

export function checkFirst(first: number): number {
  if (first < 1 || first > 10_000) throw invalid("first must be from 1 to 10000");
  return first;
}

/** Of several members, all but one would be ignored, or apply in an order that GraphQL does not keep. */
export function onlyMember<T>(object: Record<string, T | null>, what: string): [string, T] {
  const [member, ...others] = Object.entries(object);
  if (member?.[1] == null || others.length > 0) throw invalid(`${what} needs exactly one field, which is not null`);
  return [member[0], member[1]];
}

/** A null is rejected, because a revision that a client failed to read must not make its write unconditional. */
function conditionsOf({ key, ifRevision }: WriteArgs): Members[] {
  if (ifRevision === null) throw invalid("ifRevision must not be null; 0 means that the key does not exist");
  return ifRevision === undefined ? [] : [{ key, mod_revision: ifRevision }];
}

async function transact(
  store: Store,
  conditions: Members[],
  operations: Operation[],
  requestId: Call["requestId"],
  context?: Context,
) {
  const send = (operations: Operation[]) => {
    const body = { all_or_nothing: true, conditions, operations };
    const call: Call = { method: "POST", path: "/v1/transaction", body, isWrite: true, requestId };
    return store.call<{ conditions_held: boolean; results: Outcome[] }>(call, context);
  };
  const reply = await send(operations).catch((error: unknown) => {
    // A server before 0.4.0 rejects the member, and can only store a string.
    const isOldServer =
      codeOf(error) === "INVALID_ARGUMENT" && /^operations\[\d+\]: 'keep_hash' is not known/.test(messageOf(error));
    if (!isOldServer) throw error;
    return send(operations.map((operation) => ({ ...operation, keep_hash: undefined })));
  });
  if (!reply.conditions_held) throw failure("CONFLICT", "a condition was not met, so nothing was written");
  return reply.results.map(({ number, ...result }, index) =>
    operations[index]?.op === "delete" ? { ...result, deleted: number !== 0 } : { ...result, number },
  );
}

export function mutationOf(store: Store, write: Write): Field {
  const resolve: Field["resolve"] = async (_, args: WriteArgs, context, info) => {
    requireVariables(info, "ifRevision");
    const [operation, conditions] = [write.toOperation(args), conditionsOf(args)];
    const { op, key, ...body } = operation;
    if (conditions.length > 0 || op === "increment" || operation.keep_hash) {
      return (await transact(store, conditions, [operation], args.requestId, context))[0];
    }
    // Unlike a transaction, this route also serves quorum keyspaces.
    const call = { path: "/v1/key", parameters: { key }, isWrite: true, requestId: args.requestId };
    const reply = await store.call<Members>(
      op === "put" ? { ...call, method: "PUT", body } : { ...call, method: "DELETE" },
      context,
    );
    return { key, revision: reply["revision"], deleted: op === "delete" ? reply["deleted"] !== 0 : null };
  };
  return { type: Written, args: { ...write.args, ifRevision, requestId }, resolve };
}

export function transactionOf(store: Store, writes: Record<string, Write>): Field {
  const choices = Object.entries(writes).map(([name, { args }]) => {
    const type = new GraphQLInputObjectType({ name: `Operation_${name}`, fields: { ...args, ifRevision } });
    return [name, { type }] as const;
  });
  const Operation = new GraphQLInputObjectType({ name: "Operation", fields: Object.fromEntries(choices) });
  const checks: Record<string, string> = { revision: "mod_revision", exists: "present", value: "value" };
  type Args = { conditions: Members[]; operations: Record<string, WriteArgs>[]; requestId?: string };
  return {
    type: listOf(Written),
    description: "Applies all operations, or none.",
    args: {
      // eslint-disable-next-line @typescript-eslint/no-deprecated -- graphql 16 has no replacement
      conditions: { type: required(listOf(Condition)), defaultValue: [] },
      operations: { type: required(listOf(Operation)) },
      requestId,
    },
    resolve: (_, args: Args, context, info) => {
      requireVariables(info, "conditions");
      requireVariables(info, "operations", "*", "ifRevision");
      const chosen = args.operations.map((operation) => onlyMember(operation, "an operation"));
      const conditions = args.conditions.map(({ key, ...rest }): Members => {
        const [check, value] = onlyMember(rest, "besides its key, a condition");
        return { key, [checks[check] as string]: value };
      });
      conditions.push(...chosen.flatMap(([, each]) => conditionsOf(each)));
      const operations = chosen.map(([name, each]) => (writes[name] as Write).toOperation(each));
      return transact(store, conditions, operations, args.requestId, context);
    },
  };
}

export function keyRoots(store: Store): Roots {
  const scan = async (_: unknown, { first, ...args }: { first: number }, context?: Context) => {
    const call: Call = { method: "GET", path: "/v1/keys", parameters: { ...args, limit: checkFirst(first) } };
    const page = await store.call<{ keys: Stored[]; has_more: boolean; cursor?: string }>(call, context);
    return { nodes: page.keys, cursor: page.has_more ? page.cursor : null };
  };
  const subscribe = (_: unknown, args: { key?: string; prefix?: string; position?: string }, context?: Context) => {
    const { position, ...target } = args;
    const [kind, prefix] = onlyMember(target, "of key and prefix, watch");
    return watch(store, prefix, { exact: kind === "key", position }, context);
  };
  const put = ({ key, value, valueBase64, ttlSeconds }: WriteArgs): Operation => {
    if ((value == null) === (valueBase64 == null)) throw invalid("put needs either value or valueBase64");
    const content = value == null ? { value_base64: valueBase64 } : { value };
    return { op: "put", key, ...content, ttl_seconds: ttlSeconds ?? undefined };
  };
  return {
    query: {
      get: { type: Entry, args: { key }, resolve: (_, args: WriteArgs, context) => store.loadKey(args.key, context) },
      scan: { type: Entries, args: { prefix: text, ...pageArgs, reverse: flag }, resolve: scan },
    },
    subscription: {
      watch: { type: Event, args: { key: text, prefix: text, position: text }, subscribe, resolve: resolveChange },
    },
    writes: {
      put: { args: { key, value: text, valueBase64: text, ttlSeconds }, toOperation: put },
      delete: { args: { key }, toOperation: ({ key }) => ({ op: "delete", key }) },
      increment: {
        // eslint-disable-next-line @typescript-eslint/no-deprecated -- graphql 16 has no replacement
        args: { key, by: { type: required(Long), defaultValue: 1 } },
        toOperation: ({ key, by }: WriteArgs & { by?: unknown }) => ({ op: "increment", key, by }),
      },
    },
  };
}
