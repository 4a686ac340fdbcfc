// GraphQL leaves out an argument or a member whose variable was not given. In a condition, that would
// make a write unconditional, or match more rows than the caller meant.

import { Kind, versionInfo, visit } from "graphql";
import type { ArgumentNode, GraphQLResolveInfo, ObjectFieldNode, ValueNode } from "graphql";
import { invalid } from "./errors.js";

/** The values at a path of names, in which `*` is any name. The path passes through lists. */
function valuesAt(members: readonly (ArgumentNode | ObjectFieldNode)[], [first, ...rest]: string[]): ValueNode[] {
  const values = members.filter(({ name }) => first === "*" || name.value === first).map(({ value }) => value);
  if (rest.length === 0) return values;
  return values
    .flatMap((value) => (value.kind === Kind.LIST ? value.values : value))
    .flatMap((value) => (value.kind === Kind.OBJECT ? valuesAt(value.fields, rest) : []));
}

/** Throws if the field's arguments name a variable that was not given, at or below `path`. */
export function requireVariables(info: GraphQLResolveInfo, ...path: string[]): void {
  const given = versionInfo.major >= 17 ? info.variableValues.coerced : info.variableValues;
  for (const value of valuesAt(info.fieldNodes[0]?.arguments ?? [], path)) {
    visit(value, {
      Variable: ({ name }) => {
        if (Object.hasOwn(given, name.value)) return;
        throw invalid(`${path.at(-1) ?? ""} uses the variable $${name.value}, which was not given`);
      },
    });
  }
}
