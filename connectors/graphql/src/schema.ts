import { GraphQLObjectType, GraphQLSchema, visit, type DocumentNode, type GraphQLError } from "graphql";
import { codeOf } from "./errors.js";
import { keyRoots, mutationOf, transactionOf, type Roots } from "./keys.js";
import { clashOf, mapFields, Names } from "./names.js";
import { withResponseLimit } from "./response.js";
import type { Field } from "./scalars.js";
import type { Store, Table } from "./store.js";
import { failingRoots, tableRoots } from "./tables.js";

/** A table or the plain keys. It has an error if it cannot be served. */
interface Part {
  owner: string;
  table?: Table;
  roots: Roots;
  typeNames: string[];
  error?: GraphQLError;
}

const namesIn = ({ query, subscription, writes }: Roots) => Object.keys({ ...query, ...subscription, ...writes });

function partOf(store: Store, table: Table): Part {
  const [owner, names] = [`table '${table.name}'`, new Names()];
  try {
    return { owner, table, roots: tableRoots(store, table, names), typeNames: names.all() };
  } catch (caught) {
    if (codeOf(caught) !== "NAME_CLASH") throw caught;
    const error = caught as GraphQLError;
    return { owner, table, roots: failingRoots(table, error), typeNames: [], error };
  }
}

/** Both tables of a clash fail. If one won, creating a table could change which data an existing field has. */
function markClashes(parts: Part[]): void {
  const owners = new Map<string, Part>();
  for (const part of parts) {
    const { query, subscription, writes } = part.roots;
    const scopes = {
      query: Object.keys(query),
      subscription: Object.keys(subscription),
      mutation: Object.keys(writes),
      type: [...part.typeNames, ...Object.keys(writes).map((name) => `Operation_${name}`)],
    };
    for (const [scope, names] of Object.entries(scopes)) {
      for (const name of names) {
        const earlier = owners.get(`${scope} ${name}`) ?? part;
        owners.set(`${scope} ${name}`, earlier);
        if (earlier === part) continue;
        for (const each of [earlier, part]) if (each.table) each.error ??= clashOf(earlier.owner, part.owner, name);
      }
    }
  }
}

/** The result holds no credentials. The fields of a table whose names clash fail with NAME_CLASH. */
export function schemaOf(store: Store, tables: Table[]): GraphQLSchema {
  const plain: Part = { owner: "the field for plain keys", roots: keyRoots(store), typeNames: [] };
  const parts = [plain, ...tables.map((table) => partOf(store, table))];
  markClashes(parts);
  const clashes = new Map<string, GraphQLError>();
  const all = parts.map(({ table, roots, error }) => {
    if (!table || !error) return roots;
    for (const name of namesIn(roots)) clashes.set(name, error);
    return failingRoots(table, error);
  });
  // The plain keys come last, so that they keep their names.
  const merge = <T>(pick: (roots: Roots) => Record<string, T>): Record<string, T> =>
    Object.fromEntries([...all, plain.roots].flatMap((roots) => Object.entries(pick(roots))));
  const writes = merge((roots) => roots.writes);
  const mutations = mapFields(new Map(Object.entries(writes)), (write) => mutationOf(store, write));
  const [queries, subscriptions] = [merge((roots) => roots.query), merge((roots) => roots.subscription)];
  const rootType = (name: string, fields: Record<string, Field>) =>
    new GraphQLObjectType({ name, fields: mapFields(new Map(Object.entries(fields)), withResponseLimit) });
  return new GraphQLSchema({
    query: rootType("Query", queries),
    mutation: rootType("Mutation", { ...mutations, transaction: transactionOf(store, writes) }),
    subscription: rootType("Subscription", subscriptions),
    extensions: { clashes },
  });
}

/** The clashes of the tables that a document names. Such tables have no types, so validation rejects most uses. */
export function clashesIn(schema: GraphQLSchema, document: DocumentNode): GraphQLError[] {
  const [clashes, found] = [schema.extensions["clashes"] as Map<string, GraphQLError>, new Set<GraphQLError>()];
  visit(document, {
    Name: ({ value }) => {
      const error = clashes.get(value);
      if (error) found.add(error);
    },
  });
  return [...found];
}
