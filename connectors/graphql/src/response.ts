// Bounds the size of a response. The result of each root field is measured before GraphQL builds it,
// which relies on the resolvers below the root being synchronous and free of side effects.

import {
  defaultFieldResolver,
  getArgumentValues,
  getDirectiveValues,
  getNamedType,
  getNullableType,
  getOperationAST,
  getVariableValues,
  GraphQLIncludeDirective,
  GraphQLSkipDirective,
  isLeafType,
  isListType,
  isObjectType,
  Kind,
  OperationTypeNode,
  SchemaMetaFieldDef,
  TypeMetaFieldDef,
  TypeNameMetaFieldDef,
} from "graphql";
import type { ExecutionArgs, FieldNode, GraphQLOutputType, GraphQLResolveInfo, SelectionSetNode } from "graphql";
import { failure, type Effect } from "./errors.js";
import type { Context } from "./index.js";
import { RESPONSE_BYTES_MAX } from "./limits.js";
import type { Field } from "./scalars.js";

// More than its text, because an error also holds a stack trace.
const ERROR_BYTES = 1024;
const META_FIELDS = [SchemaMetaFieldDef, TypeMetaFieldDef, TypeNameMetaFieldDef];

type Budget = NonNullable<Context["responseBudget"]>;
type Scope = Pick<GraphQLResolveInfo, "schema" | "fragments" | "variableValues">;

/** A member of an object in the response. */
interface Selected {
  alias: string;
  type: GraphQLOutputType;
  resolve(source: unknown): unknown;
  members: Selected[];
}

function fieldNodesOf(set: SelectionSetNode | undefined, scope: Scope): FieldNode[] {
  return (set?.selections ?? []).flatMap((node) => {
    if (getDirectiveValues(GraphQLSkipDirective, node, scope.variableValues)?.["if"] === true) return [];
    if (getDirectiveValues(GraphQLIncludeDirective, node, scope.variableValues)?.["if"] === false) return [];
    if (node.kind === Kind.FIELD) return node;
    return fieldNodesOf(
      (node.kind === Kind.INLINE_FRAGMENT ? node : scope.fragments[node.name.value])?.selectionSet,
      scope,
    );
  });
}

const nodesBelow = (nodes: readonly FieldNode[], scope: Scope) =>
  nodes.flatMap((node) => fieldNodesOf(node.selectionSet, scope));

/** The schema has no interfaces or unions, so every fragment applies. */
function select(type: GraphQLOutputType, nodes: FieldNode[], scope: Scope): Selected[] {
  const parentType = getNamedType(type);
  if (!isObjectType(parentType)) return [];
  const byAlias = new Map<string, [FieldNode, ...FieldNode[]]>();
  for (const node of nodes) {
    const alias = (node.alias ?? node.name).value;
    if (!byAlias.get(alias)?.push(node)) byAlias.set(alias, [node]);
  }
  return [...byAlias].flatMap(([alias, same]) => {
    const fieldName = same[0].name.value;
    const field = parentType.getFields()[fieldName] ?? META_FIELDS.find(({ name }) => name === fieldName);
    if (!field) return [];
    const args = getArgumentValues(field, same[0], scope.variableValues);
    const info = { ...scope, parentType, fieldName } as GraphQLResolveInfo;
    const resolve = (source: unknown) => (field.resolve ?? defaultFieldResolver)(source, args, undefined, info);
    return { alias, type: field.type, resolve, members: select(field.type, nodesBelow(same, scope), scope) };
  });
}

/** GraphQL reports a thrown error like a returned one. */
function resultOf(compute: () => unknown): unknown {
  try {
    return compute();
  } catch (error) {
    return error;
  }
}

/** Subtracts the bytes of a value as JSON, and stops when the budget is negative. An error repeats its path. */
function charge(budget: Budget, value: unknown, declared: GraphQLOutputType, members: Selected[], pathBytes: number) {
  const type = getNullableType(declared);
  if (value instanceof Error) {
    budget.bytes -= ERROR_BYTES + value.message.length + pathBytes;
  } else if (value == null) {
    budget.bytes -= "null".length;
  } else if (isListType(type)) {
    budget.bytes -= "[]".length;
    for (const item of value as Iterable<unknown>) {
      if ((budget.bytes -= ",".length) < 0) return;
      charge(budget, item, type.ofType, members, pathBytes);
    }
  } else if (isLeafType(type)) {
    // eslint-disable-next-line @typescript-eslint/no-deprecated -- graphql 16 has no replacement
    const text = resultOf(() => JSON.stringify(type.serialize(value)));
    if (typeof text === "string") budget.bytes -= Buffer.byteLength(text);
    else charge(budget, text, type, members, pathBytes);
  } else {
    budget.bytes -= "{}".length;
    for (const member of members) {
      if ((budget.bytes -= member.alias.length + '"":,'.length) < 0) return;
      const result = resultOf(() => member.resolve(value));
      charge(budget, result, member.type, member.members, pathBytes + member.alias.length);
    }
  }
}

function check(budget: Budget, effect: Effect): void {
  if (budget.bytes >= 0) return;
  const advice = effect === "none" ? "ask for fewer rows, fields or aliases" : "the write was applied";
  throw failure("TOO_LARGE", `the response would have more than ${RESPONSE_BYTES_MAX} bytes; ${advice}`, { effect });
}

/** The root field fails if its result exceeds the context's `responseBudget`. Later ones then fail without running. */
export function withResponseLimit(field: Field): Field {
  const resolve = field.resolve ?? defaultFieldResolver;
  const bounded: Field["resolve"] = async (source, args, context, info) => {
    if (!context?.responseBudget) return resolve(source, args, context, info);
    const { operation } = info.operation;
    // Each event of a subscription is a response of its own.
    const budget =
      operation === OperationTypeNode.SUBSCRIPTION ? { ...context.responseBudget } : context.responseBudget;
    check(budget, "none");
    const members = select(field.type, nodesBelow(info.fieldNodes, info), info);
    const result = await resolve(source, args, context, info);
    const aliasBytes = String(info.path.key).length;
    budget.bytes -= aliasBytes + '"":,'.length;
    charge(budget, result, field.type, members, aliasBytes);
    check(budget, operation === OperationTypeNode.MUTATION ? "unknown" : "none");
    return result;
  };
  return { ...field, resolve: bounded };
}

/** GraphQL's own root fields cannot be wrapped, so they are measured before execution. Requires a valid document. */
export function chargeIntrospection(budget: Budget, args: ExecutionArgs): void {
  const { schema, document } = args;
  const [operation, root] = [getOperationAST(document, args.operationName), schema.getQueryType()];
  if (operation?.operation !== OperationTypeNode.QUERY || !root) return;
  const definitions = operation.variableDefinitions ?? [];
  const found = getVariableValues(schema, definitions, args.variableValues ?? {}, { maxErrors: 1 });
  // graphql 16 calls them `coerced`.
  const variableValues = found.variableValues ?? (found as { coerced?: Scope["variableValues"] }).coerced;
  if (!variableValues) return; // Execution reports the reason.
  const fragments = document.definitions.filter((node) => node.kind === Kind.FRAGMENT_DEFINITION);
  const byName = Object.fromEntries(fragments.map((node) => [node.name.value, node]));
  const scope = { schema, fragments: byName, variableValues };
  const nodes = fieldNodesOf(operation.selectionSet, scope).filter(({ name }) => name.value.startsWith("__"));
  charge(budget, {}, root, select(root, nodes, scope), 0);
  check(budget, "none");
}
