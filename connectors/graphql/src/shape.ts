// What a table's JSON Schema says about its values, and the GraphQL types that follow from it.

import { GraphQLBoolean, GraphQLInputObjectType, GraphQLList, GraphQLObjectType, GraphQLString } from "graphql";
import type { GraphQLInputType, GraphQLOutputType } from "graphql";
import { failure } from "./errors.js";
import { isObject, memberOf, type Members } from "./json.js";
import { byName, mapFields, titleOf, type Names } from "./names.js";
import { Json, Long, Numeric, type Field } from "./scalars.js";

export const SCALARS = { string: GraphQLString, integer: Long, number: Numeric, boolean: GraphQLBoolean, any: Json };
export type Scalar = keyof typeof SCALARS;

export type Shape = { kind: Scalar } | { kind: "array"; item: Shape } | { kind: "object"; members: Member[] };

export interface Member {
  path: string[];
  shape: Shape;
  description?: string;
}

/** Of a schema with its references expanded. */
const [DEPTH_MAX, VISITS_MAX] = [64, 4096];

/** Whatever has no single type apart from null is `any`. So is a schema within itself. */
export function shapeOf(schema: unknown, root = schema, parents: unknown[] = [], visits = { count: 0 }): Shape {
  if (!isObject(schema) || parents.includes(schema) || parents.length > DEPTH_MAX || ++visits.count > VISITS_MAX) {
    return { kind: "any" };
  }
  const shapeWithin = (part: unknown) => shapeOf(part, root, [...parents, schema], visits);
  const { $ref, anyOf, type, properties, items } = schema;
  if (typeof $ref === "string") {
    const steps = $ref.split("/").slice(1);
    return shapeWithin(steps.map((step) => step.replaceAll("~1", "/").replaceAll("~0", "~")).reduce(memberOf, root));
  }
  if (Array.isArray(anyOf) && type === undefined && properties === undefined) {
    const choices = anyOf.filter((choice) => memberOf(choice, "type") !== "null");
    return shapeWithin(choices.length === 1 ? choices[0] : undefined);
  }
  const constants = [schema["enum"] ?? [schema["const"]]].flat();
  const implied = properties ? "object" : constants.every((each) => typeof each === "string") ? "string" : "any";
  const [kind, ...others] = [type ?? implied].flat().filter((each) => each !== "null");
  if (others.length > 0) return { kind: "any" };
  if (kind === "array") return { kind, item: shapeWithin(schema["prefixItems"] ? undefined : items) };
  if (kind === "object" && isObject(properties) && Object.keys(properties).length > 0) {
    const members = Object.entries(properties).map(([name, member]) => {
      const description = memberOf(member, "description");
      return { path: [name], shape: shapeWithin(member), ...(typeof description === "string" && { description }) };
    });
    return { kind, members };
  }
  return { kind: typeof kind === "string" && kind in SCALARS ? (kind as Scalar) : "any" };
}

export function membersOf(shape: Shape): Member[] {
  return shape.kind === "object" ? shape.members : [];
}

/** The members at all levels outside arrays, each with its whole path. */
export function columnsOf(shape: Shape, parent: string[] = []): Member[] {
  return membersOf(shape).flatMap((member) => {
    const path = [...parent, ...member.path];
    return [{ ...member, path }, ...columnsOf(member.shape, path)];
  });
}

/** Lazy, so that the limit on a response applies before a long list has become as many errors. */
function* checkedItems(items: unknown[], shape: Shape): Generator {
  for (const item of items) yield checked(item, shape);
}

/** Replaces a value that is older than the schema and does not fit it by an error, which GraphQL reports as null. */
export function checked(value: unknown, shape: Shape): unknown {
  if (value == null || shape.kind === "any") return value;
  if (shape.kind === "array" && Array.isArray(value)) return checkedItems(value, shape.item);
  if (shape.kind === "integer" && Number.isInteger(value) && !Number.isSafeInteger(value)) {
    // A double, such as 1e19. A sum beyond 64 bits is one too, and has been rounded.
    const double = value as number;
    return double > -(2 ** 63) && double < 2 ** 64
      ? BigInt(double)
      : failure("WRONG_TYPE", "the value exceeds 64 bits");
  }
  const isInteger = typeof value === "bigint" || Number.isInteger(value);
  const fits = isInteger
    ? ["integer", "number"].includes(shape.kind)
    : !Array.isArray(value) && typeof value === shape.kind;
  return fits ? value : failure("WRONG_TYPE", `the stored value is not of type ${shape.kind}`);
}

/** Builds the types of one table. */
export class TableTypes {
  readonly #outputs = new Map<Shape, GraphQLOutputType>();

  constructor(
    readonly table: string,
    private readonly names: Names,
  ) {}

  name(suffix: string): string {
    return this.names.claim(titleOf(this.table) + suffix, `a type of table '${this.table}'`);
  }

  fields(shape: Shape, suffix: string, reserved: string[], valueOf: (source: never) => unknown): Record<string, Field> {
    return mapFields(byName(this.table, membersOf(shape), reserved), (member, name) => ({
      type: this.output(member.shape, `${suffix}__${name}`),
      description: member.description,
      resolve: (source) => checked(member.path.reduce(memberOf, valueOf(source as never)), member.shape),
    }));
  }

  output(shape: Shape, suffix: string): GraphQLOutputType {
    if (shape.kind === "array") return new GraphQLList(this.output(shape.item, suffix));
    if (shape.kind !== "object") return SCALARS[shape.kind];
    const type =
      this.#outputs.get(shape) ??
      new GraphQLObjectType({ name: this.name(suffix), fields: this.fields(shape, suffix, [], (value) => value) });
    this.#outputs.set(shape, type);
    return type;
  }

  input(shape: Shape, suffix: string): GraphQLInputType {
    if (shape.kind === "array") return new GraphQLList(this.input(shape.item, suffix));
    if (shape.kind !== "object") return SCALARS[shape.kind];
    const fields = mapFields(byName(this.table, shape.members), ({ shape, description }, name) => ({
      type: this.input(shape, `${suffix}__${name}`),
      description,
    }));
    return new GraphQLInputObjectType({ name: this.name(suffix), fields });
  }

  /** Gives the members of an input their stored names. */
  toStored(value: unknown, shape: Shape): unknown {
    if (shape.kind === "array" && Array.isArray(value)) return value.map((item) => this.toStored(item, shape.item));
    if (shape.kind !== "object" || !isObject(value)) return value;
    const given = [...byName(this.table, shape.members)].filter(([name]) => Object.hasOwn(value, name));
    return Object.fromEntries(
      given.map(([name, { path, shape }]) => [path[0], this.toStored(value[name], shape)]),
    ) as Members;
  }
}
