// The arguments `where` and `orderBy`, and their translation into the JSON form of a query.

import { GraphQLBoolean, GraphQLEnumType, GraphQLInputObjectType, GraphQLString } from "graphql";
import type { GraphQLInputFieldConfigMap, GraphQLScalarType } from "graphql";
import { invalid } from "./errors.js";
import type { Members } from "./json.js";
import { onlyMember } from "./keys.js";
import { byName, mapFields } from "./names.js";
import { Json, listOf, required } from "./scalars.js";
import { SCALARS, type Member, type Scalar, type Shape, type TableTypes } from "./shape.js";

/** A GraphQL argument, and how it becomes a part of a query. */
export interface Argument<T> {
  type: GraphQLInputObjectType;
  translate(value: Members): T;
}

const OPERATORS: Record<string, string> = { startsWith: "starts_with", isNull: "is_null" };
const BUILT_IN: [string, Member][] = [
  ["key", { path: ["key"], shape: { kind: "string" } }],
  ["revision", { path: ["_revision"], shape: { kind: "integer" } }],
];
export const Direction = new GraphQLEnumType({ name: "Direction", values: { ASC: {}, DESC: {} } });

const isNull = { type: GraphQLBoolean };
const startsWith = { type: GraphQLString };
const testType = (name: string, fields: GraphQLInputFieldConfigMap) =>
  new GraphQLInputObjectType({ name: `${name}Test`, fields: { ...fields, isNull } });
const comparisons = (type: GraphQLScalarType) => ({
  ...Object.fromEntries(["eq", "ne", "lt", "le", "gt", "ge"].map((name) => [name, { type }])),
  in: { type: listOf(type) },
  ...((type === GraphQLString || type === Json) && { startsWith }),
  ...(type === Json && { contains: { type } }),
});
const scalars = new Map(Object.entries(SCALARS));
const TESTS = mapFields(scalars, (type) => testType(type.name, comparisons(type)));
const LIST_TESTS = mapFields(scalars, (type) => testType(`${type.name}List`, { contains: { type } }));
const ObjectTest = testType("Object", {});
const MemberTest = testType("Member", { path: { type: required(listOf(GraphQLString)) }, ...comparisons(Json) });

function testOf(shape: Shape): GraphQLInputObjectType {
  return (shape.kind === "array" ? LIST_TESTS[shape.item.kind] : TESTS[shape.kind]) ?? ObjectTest;
}

export function isScalar(member: Member): member is Member & { shape: { kind: Scalar } } {
  return member.shape.kind in SCALARS;
}

/** The leading `value` keeps a member apart from a built-in field of the same name. */
export function fieldOf(column: Member): string[] {
  return ["value", ...column.path];
}

function withBuiltIn(table: string, columns: Member[], reserved: string[]): Map<string, Member> {
  const named = byName(table, columns, [...BUILT_IN.map(([name]) => name), ...reserved]);
  return new Map([
    ...BUILT_IN,
    ...[...named].map(([name, each]): [string, Member] => [name, { ...each, path: fieldOf(each) }]),
  ]);
}

/** A null or an empty test is rejected, since leaving it out would match more rows than the caller meant. */
function translateTest(field: unknown, test: Members): Members {
  const operators = Object.entries(test).map(([name, value]) => {
    if (value === null) throw invalid(`${name} must not be null; test for null with isNull`);
    return [OPERATORS[name] ?? name, value] as const;
  });
  if (operators.length === 0) throw invalid("a test needs an operator, such as eq");
  return { field, ...Object.fromEntries(operators) };
}

export function whereOf(types: TableTypes, columns: Member[]): Argument<Members> {
  const named = withBuiltIn(types.table, columns, ["and", "or", "not", "_member"]);
  const type: GraphQLInputObjectType = new GraphQLInputObjectType({
    name: types.name("Where"),
    fields: () => ({
      ...mapFields(named, ({ shape }) => ({ type: testOf(shape) })),
      _member: { type: MemberTest, description: "Tests a member by its path, also one that the schema does not name." },
      and: { type: listOf(type) },
      or: { type: listOf(type) },
      not: { type },
    }),
  });
  const translatePart = ([name, value]: [string, unknown]): Members => {
    if (value === null) throw invalid(`${name} must not be null in where; test for null with isNull`);
    if (name === "and" || name === "or") return { [name]: (value as Members[]).map(translate) };
    if (name === "not") return { not: translate(value as Members) };
    const { path, ...test } = value as { path: string[] };
    return translateTest(name === "_member" ? ["value", ...path] : named.get(name)?.path, test);
  };
  const translate = (where: Members): Members => {
    const parts = Object.entries(where).map(translatePart);
    return parts.length === 1 && parts[0] ? parts[0] : { and: parts };
  };
  return { type, translate };
}

export function orderOf(types: TableTypes, columns: Member[]): Argument<Members> {
  const named = withBuiltIn(types.table, columns.filter(isScalar), []);
  const type = new GraphQLInputObjectType({
    name: types.name("Order"),
    fields: mapFields(named, () => ({ type: Direction })),
  });
  const translate = (item: Members) => {
    const [name, direction] = onlyMember(item, "each item of orderBy");
    return { field: named.get(name)?.path, descending: direction === "DESC" };
  };
  return { type, translate };
}
