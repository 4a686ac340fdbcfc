// The scalars that keep 64-bit integers exact, and short forms for GraphQL's types.

import { GraphQLList, GraphQLNonNull, GraphQLScalarType, Kind, valueFromASTUntyped } from "graphql";
import type { GraphQLFieldConfig, GraphQLNullableType, ValueNode } from "graphql";
import { invalid } from "./errors.js";
import type { Context } from "./index.js";
import { isObject, parseInteger, type Members } from "./json.js";

// GraphQL has validated a resolver's arguments, so each resolver declares their type itself.
// eslint-disable-next-line @typescript-eslint/no-explicit-any
export type Field = GraphQLFieldConfig<any, Context | undefined>;

export const required = <T extends GraphQLNullableType>(type: T) => new GraphQLNonNull(type);
export const listOf = <T extends GraphQLNullableType>(type: T) => new GraphQLList(required(type));

function fromLiteral(node: ValueNode, variables?: Members | null): unknown {
  if (node.kind === Kind.INT) return parseInteger(node.value);
  if (node.kind === Kind.LIST) return node.values.map((item) => fromLiteral(item, variables));
  if (node.kind !== Kind.OBJECT) return valueFromASTUntyped(node, variables);
  return Object.fromEntries(node.fields.map((field) => [field.name.value, fromLiteral(field.value, variables)]));
}

function withLongsAsText(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withLongsAsText);
  if (!isObject(value)) return typeof value === "bigint" ? String(value) : value;
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, withLongsAsText(member)]));
}

function toLong(value: unknown): unknown {
  const number = typeof value === "string" && /^-?\d+$/.test(value) ? parseInteger(value) : value;
  if (typeof number === "bigint" || Number.isSafeInteger(number)) return number;
  throw invalid("expected an integer of at most 64 bits, as a number or as text");
}

function scalar(
  name: string,
  description: string,
  parseValue: (value: unknown) => unknown,
  serialize = withLongsAsText,
) {
  const parseLiteral = (node: ValueNode, variables?: Members | null) => parseValue(fromLiteral(node, variables));
  // eslint-disable-next-line @typescript-eslint/no-deprecated -- graphql 16 has no replacement
  return new GraphQLScalarType({ name, description, serialize, parseValue, parseLiteral });
}

export const Long = scalar("Long", "A 64-bit integer. Results have it as text.", toLong, String);
export const Numeric = scalar("Number", "A number. Results have an integer beyond 2^53 as text.", (value) =>
  typeof value === "number" ? value : toLong(value),
);
export const Json = scalar("JSON", "Any JSON value. Results have an integer beyond 2^53 as text.", (value) => value);
