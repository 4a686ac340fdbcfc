import { GraphQLObjectType, GraphQLSchema } from "graphql";
import { keyRoots, mutationOf, transactionOf, type Roots } from "./keys.js";
import { mapFields, Names } from "./names.js";
import type { Store, Table } from "./store.js";
import { tableRoots } from "./tables.js";

/** The result holds no credentials. Throws NAME_CLASH if two things need the same GraphQL name. */
export function schemaOf(store: Store, tables: Table[]): GraphQLSchema {
  const typeNames = new Names();
  const parts = [
    { owner: "the field for plain keys", roots: keyRoots(store) },
    ...tables.map((table) => ({ owner: `table '${table.name}'`, roots: tableRoots(store, table, typeNames) })),
  ];
  const merge = <T>(pick: (roots: Roots) => Record<string, T>): Record<string, T> => {
    const names = new Names();
    return Object.fromEntries(
      parts.flatMap(({ owner, roots }) =>
        Object.entries(pick(roots)).map(([name, field]) => [names.claim(name, owner), field]),
      ),
    );
  };
  const writes = merge((roots) => roots.writes);
  const mutations = mapFields(new Map(Object.entries(writes)), (write) => mutationOf(store, write));
  return new GraphQLSchema({
    query: new GraphQLObjectType({ name: "Query", fields: merge((roots) => roots.query) }),
    mutation: new GraphQLObjectType({
      name: "Mutation",
      fields: { ...mutations, transaction: transactionOf(store, writes) },
    }),
    subscription: new GraphQLObjectType({ name: "Subscription", fields: merge((roots) => roots.subscription) }),
  });
}
