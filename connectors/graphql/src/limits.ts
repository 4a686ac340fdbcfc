import { Kind, parse, visit } from "graphql";
import type { DocumentNode, ExecutableDefinitionNode, SelectionSetNode } from "graphql";
import { failure } from "./errors.js";
import { memberOf, printJson } from "./json.js";

export const BODY_BYTES_MAX = 4 << 20;
export const READ_BYTES_MAX = 64 << 20;
export const RESPONSE_BYTES_MAX = 64 << 20;
export const VARIABLE_LEVELS_MAX = 64;
const TOKENS_MAX = 20_000;
const LEVELS_MAX = 10;
// The usual introspection query has 15 levels.
const INTROSPECTION_LEVELS_MAX = 20;
const ROOT_FIELDS_MAX = 100;
const SELECTIONS_MAX = 2_000;
const COPIES_MAX = 10;
const VARIABLE_BYTES_MAX = 2 * BODY_BYTES_MAX;

/** The place of a selection set. Both paths begin with the alias of the root field. */
interface Place {
  level: number;
  levelsMax: number;
  /** The fragments that enclose it. */
  spread: string[];
  names: string;
  aliases: string;
}

function check(count: number, limit: number, what: string): void {
  if (count > limit) throw failure("TOO_LARGE", `the request has more than ${limit} ${what}`);
}

/**
 * Counts with all fragments expanded. This precedes validation, whose time grows with the square of the fields.
 * `copies` is the most times that aliases repeat one value in the response.
 */
export function parseWithinLimits(source: string): { document: DocumentNode; copies: number } {
  // eslint-disable-next-line @typescript-eslint/no-deprecated -- Older releases of graphql 16 lack its successor.
  const document = parse(source, { maxTokens: TOKENS_MAX });
  const fragments = document.definitions.filter((node) => node.kind === Kind.FRAGMENT_DEFINITION);
  const operations = document.definitions.filter((node) => node.kind === Kind.OPERATION_DEFINITION);
  const unused = new Set<ExecutableDefinitionNode>(fragments);
  const aliasesOf = new Map<string, Set<string>>();
  // Numbers stand for the paths, which long names would make large.
  const ids = new Map<string, number>();
  const idOf = (text: string) => ids.get(text) ?? ids.set(text, ids.size).size - 1;
  let [selections, rootFields, copies] = [0, 0, 1];

  const walk = (set: SelectionSetNode, place: Place): void => {
    for (const node of set.selections) {
      check(++selections, SELECTIONS_MAX, "fields and fragments");
      if (node.kind === Kind.FIELD) {
        const { level, spread } = place;
        check(level, place.levelsMax, "levels");
        if (level === 1) check(++rootFields, ROOT_FIELDS_MAX, "root fields");
        const aliases = `${place.aliases}.${idOf((node.alias ?? node.name).value)}`;
        const names = level === 1 ? aliases : `${place.names}.${idOf(node.name.value)}`;
        const seen = (aliasesOf.get(names) ?? new Set<string>()).add(aliases);
        aliasesOf.set(names, seen);
        check((copies = Math.max(copies, seen.size)), COPIES_MAX, "aliases of one field");
        const levelsMax = ["__schema", "__type"].includes(node.name.value) ? INTROSPECTION_LEVELS_MAX : place.levelsMax;
        if (node.selectionSet) walk(node.selectionSet, { level: level + 1, levelsMax, spread, names, aliases });
      } else if (node.kind === Kind.INLINE_FRAGMENT) {
        walk(node.selectionSet, place);
      } else {
        // Validation reports cycles, and fragments that are unknown or defined twice.
        const fragment = fragments.findLast(({ name }) => name.value === node.name.value);
        if (!fragment || place.spread.includes(node.name.value)) continue;
        unused.delete(fragment);
        walk(fragment.selectionSet, { ...place, spread: [...place.spread, node.name.value] });
      }
    }
  };
  const start = (set: SelectionSetNode, level: number, levelsMax: number): void => {
    rootFields = 0;
    aliasesOf.clear();
    walk(set, { level, levelsMax, spread: [], names: "", aliases: "" });
  };
  for (const operation of operations) start(operation.selectionSet, 1, LEVELS_MAX);
  for (const fragment of unused) start(fragment.selectionSet, 2, Infinity);
  return { document, copies };
}

/** Each use of a variable becomes a copy of its value, or of its default, in a request to the server. */
export function checkVariableBytes(document: DocumentNode, variables: unknown): void {
  const sizes = new Map<string, number>();
  for (const operation of document.definitions.filter((node) => node.kind === Kind.OPERATION_DEFINITION)) {
    for (const { variable, defaultValue } of operation.variableDefinitions ?? []) {
      const name = variable.name.value;
      const given = sizes.get(name) ?? Buffer.byteLength(printJson(memberOf(variables, name) ?? null));
      sizes.set(name, Math.max(given, defaultValue?.loc ? defaultValue.loc.end - defaultValue.loc.start : 0));
    }
  }
  let bytes = 0;
  visit(document, {
    VariableDefinition: () => false,
    Variable: ({ name }) => void (bytes += sizes.get(name.value) ?? 0),
  });
  check(bytes, VARIABLE_BYTES_MAX, "bytes of variables, counting each use");
}
