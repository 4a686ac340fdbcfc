// The fields for one table.

import { GraphQLObjectType, type GraphQLError } from "graphql";
import { aggregateOf, type Query, type QueryPage } from "./aggregate.js";
import { codeOf, invalid } from "./errors.js";
import { orderOf, whereOf } from "./filter.js";
import type { Context } from "./index.js";
import { isObject, parseJson, printJson, type Members } from "./json.js";
import {
  checkFirst,
  flag,
  key,
  keyFields,
  pageArgs,
  pageType,
  text,
  ttlSeconds,
  type Roots,
  type WriteArgs,
} from "./keys.js";
import { graphqlName, titleOf, type Names } from "./names.js";
import { Json, listOf, required, type Field } from "./scalars.js";
import { columnsOf, shapeOf, TableTypes } from "./shape.js";
import type { Store, Stored, Table } from "./store.js";
import { requireVariables } from "./variables.js";
import { changeType, resolveChange, watch } from "./watch.js";

interface FilterArgs {
  where?: Members | null;
  from?: string | null;
  to?: string | null;
  requireIndex?: boolean;
}

interface PageArgs extends FilterArgs {
  orderBy?: Members[] | null;
  first: number;
  cursor?: string | null;
}

const ROW_COLUMNS = ["key", "value", { field: "_revision", as: "mod_revision" }];
// As in the server's queries, deeper levels are not read, and the first of two equal names counts.
const VALUE_LEVELS_MAX = 32;

function objectIn({ value = "" }: Stored): Members | null {
  try {
    const parsed = parseJson(value, VALUE_LEVELS_MAX, "first");
    return isObject(parsed) ? parsed : null;
  } catch {
    return null;
  }
}

/** The same names as `tableRoots` gives, for a table that cannot be served. */
export function failingRoots(table: Table, error: GraphQLError): Roots {
  const [name, title] = [graphqlName(table.name), titleOf(table.name)];
  const fail = () => {
    throw error;
  };
  const field = { type: Json, description: error.message, resolve: fail };
  return {
    query: { [name]: field, [`${name}ByKey`]: field, [`${name}Aggregate`]: field },
    subscription: { [`${name}Changed`]: { ...field, subscribe: fail } },
    writes: {
      [`put${title}`]: { args: { key, value: { type: Json }, ttlSeconds }, toOperation: fail },
      [`delete${title}`]: { args: { key }, toOperation: fail },
    },
  };
}

export function tableRoots(store: Store, table: Table, typeNames: Names): Roots {
  const [name, types] = [graphqlName(table.name), new TableTypes(table.name, typeNames)];
  const prefix = table.prefix_base64 ? Buffer.from(table.prefix_base64, "base64") : Buffer.from(table.prefix ?? "");
  const declared = shapeOf(table.schema);
  const shape = declared.kind === "object" ? declared : ({ kind: "any" } as const);
  const columns = columnsOf(shape);
  const [where, order] = [whereOf(types, columns), orderOf(types, columns)];

  const Value = types.output(shape, "Value");
  const valueOf = (row: Members) => row["value"];
  const builtIn = { ...keyFields, _value: { type: Json, description: "The whole value.", resolve: valueOf } };
  const fields = { ...builtIn, ...types.fields(shape, "Value", Object.keys(builtIn), valueOf) };
  const Row = new GraphQLObjectType<Members>({ name: types.name("Row"), fields: fields as Record<string, Field> });
  const Change = changeType(types.name("Change"), { ...keyFields, value: { type: Value, resolve: objectIn } });

  const isDeeper = (key: Buffer) => table.delimiter !== undefined && key.includes(table.delimiter, prefix.length);
  const checkKey = (key: string) => {
    if (isDeeper(Buffer.from(key))) {
      throw invalid(`the keys of table '${table.name}' have no '${table.delimiter ?? ""}' after the prefix`);
    }
    if (Buffer.from(key).subarray(0, prefix.length).equals(prefix)) return key;
    throw invalid(`the keys of table '${table.name}' start with '${prefix.toString()}'`);
  };
  const query: Query = async (args: FilterArgs, rest, context) => {
    const filter = args.where ? where.translate(args.where) : undefined;
    const range = { from: args.from ?? undefined, to: args.to ?? undefined };
    const body = { table: table.name, where: filter, ...range, require_index: args.requireIndex, ...rest };
    const page = await store.call<QueryPage>({ method: "POST", path: "/v1/query", body }, context);
    for (const warning of page.warnings ?? []) {
      const message = `table '${table.name}': ${warning}`;
      if (context?.onWarning) context.onWarning(message);
      else process.emitWarning(message, "KVStoreQueryWarning");
    }
    return page;
  };
  const loadPage: Field["resolve"] = async (_, args: PageArgs, context, info) => {
    requireVariables(info, "where");
    const paging = { page_size: checkFirst(args.first), cursor: args.cursor ?? undefined };
    const order_by = args.orderBy?.map((item) => order.translate(item));
    const { rows, cursor } = await query(args, { select: ROW_COLUMNS, order_by, ...paging }, context);
    return { nodes: rows, cursor };
  };
  const loadRow = async (_: unknown, { key }: { key: string }, context?: Context) => {
    try {
      const stored = await store.loadKey(checkKey(key), context);
      const value = stored && objectIn(stored);
      if (!stored || value) return stored && { ...stored, value };
    } catch (error) {
      if (codeOf(error) !== "WRONG_TYPE") throw error;
    }
    // Only a query reads a hash as an object, and says what it cannot read of another value.
    return (await query({ from: key, to: `${key}\0` }, { select: ROW_COLUMNS }, context)).rows[0];
  };
  const put = ({ key, value, ttlSeconds }: WriteArgs) => {
    if (!isObject(value)) throw invalid("value must be an object");
    const stored = printJson(types.toStored(value, shape));
    return {
      op: "put" as const,
      key: checkKey(key),
      value: stored,
      ttl_seconds: ttlSeconds ?? undefined,
      keep_hash: true,
    };
  };
  const subscribe = (_: unknown, args: { position?: string }, context?: Context) =>
    watch(store, prefix, args, context, isDeeper);

  const filterArgs = { where: { type: where.type }, from: text, to: text, requireIndex: flag };
  const listArgs = { ...filterArgs, orderBy: { type: listOf(order.type) }, ...pageArgs };
  const value = { type: required(types.input(shape, "Input") as typeof Json) };
  return {
    query: {
      [name]: { type: pageType(types.name("Page"), Row), args: listArgs, resolve: loadPage },
      [`${name}ByKey`]: { type: Row, args: { key }, resolve: loadRow },
      [`${name}Aggregate`]: aggregateOf(types, columns, filterArgs, query),
    },
    subscription: { [`${name}Changed`]: { type: Change, args: { position: text }, subscribe, resolve: resolveChange } },
    writes: {
      [`put${titleOf(table.name)}`]: { args: { key, value, ttlSeconds }, toOperation: put },
      [`delete${titleOf(table.name)}`]: {
        args: { key },
        toOperation: ({ key }) => ({ op: "delete", key: checkKey(key) }),
      },
    },
  };
}
