import { Kind, parse } from "graphql";
import type { DocumentNode, ExecutableDefinitionNode, SelectionSetNode } from "graphql";
import { failure } from "./errors.js";

export const BODY_BYTES_MAX = 4 << 20;
export const READ_BYTES_MAX = 64 << 20;
export const VARIABLE_LEVELS_MAX = 64;
const TOKENS_MAX = 20_000;
const LEVELS_MAX = 10;
// The usual introspection query has 15 levels.
const INTROSPECTION_LEVELS_MAX = 20;
const ROOT_FIELDS_MAX = 100;
const SELECTIONS_MAX = 2_000;

function check(count: number, limit: number, what: string): void {
  if (count > limit) throw failure("TOO_LARGE", `the request has more than ${limit} ${what}`);
}

/** Counts with all fragments expanded. This precedes validation, whose time grows with the square of the fields. */
export function parseWithinLimits(source: string): DocumentNode {
  // eslint-disable-next-line @typescript-eslint/no-deprecated -- Older releases of graphql 16 lack its successor.
  const document = parse(source, { maxTokens: TOKENS_MAX });
  const fragments = document.definitions.filter((node) => node.kind === Kind.FRAGMENT_DEFINITION);
  const operations = document.definitions.filter((node) => node.kind === Kind.OPERATION_DEFINITION);
  const unused = new Set<ExecutableDefinitionNode>(fragments);
  let [selections, rootFields] = [0, 0];

  const walk = (set: SelectionSetNode, level: number, levelsMax: number, spread: string[]): void => {
    for (const node of set.selections) {
      check(++selections, SELECTIONS_MAX, "fields and fragments");
      if (node.kind === Kind.FIELD) {
        check(level, levelsMax, "levels");
        if (level === 1) check(++rootFields, ROOT_FIELDS_MAX, "root fields");
        const below = ["__schema", "__type"].includes(node.name.value) ? INTROSPECTION_LEVELS_MAX : levelsMax;
        if (node.selectionSet) walk(node.selectionSet, level + 1, below, spread);
      } else if (node.kind === Kind.INLINE_FRAGMENT) {
        walk(node.selectionSet, level, levelsMax, spread);
      } else {
        // Validation reports cycles, and fragments that are unknown or defined twice.
        const fragment = fragments.findLast(({ name }) => name.value === node.name.value);
        if (!fragment || spread.includes(node.name.value)) continue;
        unused.delete(fragment);
        walk(fragment.selectionSet, level, levelsMax, [...spread, node.name.value]);
      }
    }
  };
  for (const operation of operations) {
    rootFields = 0;
    walk(operation.selectionSet, 1, LEVELS_MAX, []);
  }
  for (const fragment of unused) walk(fragment.selectionSet, 2, Infinity, []);
  return document;
}
