// GraphQL names for tables and members, whose own names may have any characters.

import type { GraphQLError } from "graphql";
import { failure } from "./errors.js";

export function graphqlName(name: string): string {
  const mapped = name.replace(/\W/g, (letter) => (letter < "\x80" ? "_" : `u${letter.charCodeAt(0).toString(16)}`));
  if (mapped.startsWith("__")) return `x${mapped}`;
  return /^(\d|$)/.test(mapped) ? `_${mapped}` : mapped;
}

/** A table's name as the start of a type's name. */
export function titleOf(table: string): string {
  return graphqlName(table).replace(/^./, (letter) => letter.toUpperCase());
}

export function clashOf(first: string, second: string, name: string): GraphQLError {
  return failure("NAME_CLASH", `${first} and ${second} both need the GraphQL name '${name}'; rename one of them`);
}

/** Names that must differ: those of a table's types, or of the fields of one type. */
export class Names {
  readonly #owners = new Map<string, string>();

  claim(name: string, owner: string): string {
    const earlier = this.#owners.get(name);
    if (earlier !== undefined) throw clashOf(earlier, owner, name);
    this.#owners.set(name, owner);
    return name;
  }

  all(): string[] {
    return [...this.#owners.keys()];
  }
}

/** Names each item by its path. A name in `reserved` gets a trailing underscore. */
export function byName<T extends { path: string[] }>(
  table: string,
  items: T[],
  reserved: string[] = [],
): Map<string, T> {
  const names = new Names();
  return new Map(
    items.map((item) => {
      const name = graphqlName(item.path.join("__"));
      const owner = `member '${item.path.join(".")}' of table '${table}'`;
      return [names.claim(reserved.includes(name) ? `${name}_` : name, owner), item];
    }),
  );
}

export function mapFields<T, R>(items: Map<string, T>, make: (item: T, name: string) => R): Record<string, R> {
  return Object.fromEntries([...items].map(([name, item]) => [name, make(item, name)]));
}
