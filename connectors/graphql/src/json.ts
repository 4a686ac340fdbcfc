// JSON that keeps every digit of a 64-bit integer. One that a double cannot hold is a bigint.

import { randomUUID } from "node:crypto";
import { invalid } from "./errors.js";

export type Members = Record<string, unknown>;

export function isObject(value: unknown): value is Members {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function memberOf(value: unknown, name: string): unknown {
  return isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}

/** Beyond the signed and unsigned 64-bit integers, the result is a double. */
export function parseInteger(digits: string): number | bigint {
  const rounded = Number(digits);
  if (Number.isSafeInteger(rounded) || digits.length > 20) return rounded;
  const exact = BigInt(digits);
  return exact >= -(2n ** 63n) && exact < 2n ** 64n ? exact : rounded;
}

/**
 * Objects have no prototype, so a member may have any name. Throws if the text is not JSON, or is nested deeper.
 * `keep` says which of two members with one name counts.
 */
export function parseJson(text: string, levelsMax = 256, keep: "first" | "last" = "last"): unknown {
  // JSON.parse rounds numbers before a reviver sees them, so long integers pass through it as marked strings.
  const mark = randomUUID();
  const namesAt: Set<unknown>[] = [];
  let [marked, copied, level, isInString, opening] = ["", 0, 0, false, 0];
  const replace = (from: number, to: number, content: string) => {
    marked += `${text.slice(copied, from)}"${content}"`;
    copied = to;
  };
  for (const { 0: token, index } of text.matchAll(/\\.|[[\]{}]|(?:"|-?\d[\d.eE+-]*)(?:\s*:)?/g)) {
    if (token.startsWith('"')) {
      isInString = !isInString;
      if (isInString) opening = index;
      else if (keep === "first" && token.endsWith(":")) {
        const [names, name] = [(namesAt[level] ??= new Set()), JSON.parse(text.slice(opening, index + 1)) as string];
        if (names.has(name)) replace(opening, index + 1, mark);
        names.add(name);
      }
    } else if (isInString) continue;
    else if (token === "]" || token === "}") namesAt[level--]?.clear();
    else if (token === "[" || token === "{") level++;
    else if (/^-?[1-9]\d{15,}$/.test(token)) replace(index, index + token.length, mark + token);
    if (level > levelsMax) throw invalid(`the JSON has more than ${levelsMax} levels`);
  }
  return JSON.parse(marked + text.slice(copied), (name, value: unknown): unknown => {
    if (name === mark) return undefined;
    if (isObject(value)) return Object.setPrototypeOf(value, null);
    return typeof value === "string" && value.startsWith(mark) ? parseInteger(value.slice(mark.length)) : value;
  });
}

export function printJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map((item) => printJson(item ?? null)).join(",")}]`;
  if (isObject(value)) {
    const members = Object.entries(value).filter(([, member]) => member !== undefined);
    return `{${members.map(([name, member]) => `${JSON.stringify(name)}:${printJson(member)}`).join(",")}}`;
  }
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "number") return JSON.stringify(value);
  if (!Number.isFinite(value)) throw invalid("a number is too large");
  // Without an exponent, the server would read 1e20 as an integer beyond 64 bits.
  return Math.abs(value) > Number.MAX_SAFE_INTEGER ? value.toExponential() : String(value);
}
