// JSON for queries. JSON.stringify refuses a bigint and turns NaN into null, and JSON.parse rounds large integers.
import { InvalidArgumentError } from "./errors.js";
import type { Row } from "./types.js";

/** Deeper than the server allows. It ends the walk through an object that contains itself. */
const DEPTH_MAX = 128;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

function numberText(place: string, value: number | bigint): string {
  const refuse = (why: string) => new InvalidArgumentError(`${place} is ${String(value)}, ${why}`);
  if (typeof value === "bigint") {
    if (value < -(2n ** 63n) || value >= 2n ** 64n) throw refuse("which has more than 64 bits");
    return String(value);
  }
  if (!Number.isFinite(value)) throw refuse("and JSON has only finite numbers");
  if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return String(value);
  if (value >= -(2 ** 63) && value <= 2 ** 64) throw refuse("which may have been rounded; pass a bigint");
  return value.toExponential(); // or the server would read an integer that is too large
}

/** Throws `InvalidArgumentError`, which names `place`, unless the server would get exactly `value`. */
export function toExactJson(place: string, value: unknown, depth = 0): string {
  if (depth > DEPTH_MAX) throw new InvalidArgumentError("the query is nested too deeply");
  if (typeof value === "number" || typeof value === "bigint") return numberText(place, value);
  if (typeof value === "string" && /\p{Surrogate}/u.test(value)) {
    throw new InvalidArgumentError(`${place} has a lone surrogate, which is invalid in UTF-8`);
  }
  if (typeof value === "string" || typeof value === "boolean" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) {
    return `[${Array.from(value, (item, at) => toExactJson(`${place}[${at}]`, item, depth + 1)).join()}]`;
  }
  const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (type !== "Object") {
    throw new InvalidArgumentError(`${place} has the type ${type}; pass a string, number, bigint or boolean`);
  }
  // An undefined member is refused too, since a filter without it would match more rows.
  const members = Object.entries(value as object).map(
    ([name, member]) => `${JSON.stringify(name)}:${toExactJson(`${place}.${name}`, member, depth + 1)}`,
  );
  return `{${members.join()}}`;
}

/** `quoted` is the same value, with its long integers as strings. */
function restoreIntegers(rounded: Row, quoted: Row): void {
  for (const [name, value] of Object.entries(rounded)) {
    const exact = quoted[name];
    if (typeof value === "object" && value !== null) {
      restoreIntegers(value as Row, exact as Row);
    } else if (typeof value === "number" && typeof exact === "string" && !Number.isSafeInteger(value)) {
      rounded[name] = BigInt(exact);
    }
  }
}

export function parseRow(text: string, columns: readonly string[]): Row {
  const row = JSON.parse(text) as Row;
  if (/\d{16}/.test(text)) {
    const quoted = text.replace(STRING_OR_NUMBER, (token) => (/^-?\d{16,}$/.test(token) ? `"${token}"` : token));
    restoreIntegers(row, JSON.parse(quoted) as Row);
  }
  for (const name of columns) {
    if (!Object.hasOwn(row, name)) {
      row[name] = Buffer.from(row[`${name}_base64`] as string, "base64");
      Reflect.deleteProperty(row, `${name}_base64`);
    }
  }
  return row;
}
