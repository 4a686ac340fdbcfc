// Searches for keys, in which * stands for any bytes and \* for a star.
import { type Bytes, escaped, parseLeniently } from "./bytes";

/** The pieces of text between the stars. There is at least one. */
export function parsePattern(text: string): Bytes[] {
  const parts: Bytes[] = [];
  let part = "";
  for (const [token] of text.matchAll(/\\?[^]/g)) {
    if (token === "*") {
      parts.push(parseLeniently(part));
      part = "";
    } else {
      part += token === "\\*" ? "*" : token;
    }
  }
  return [...parts, parseLeniently(part)];
}

/** A pattern without wildcards. */
export const literalPattern = (bytes: Bytes): string => escaped(bytes).replaceAll("*", "\\*");

/** Whether `bytes` has all `parts` in this order, without overlap. */
export function containsInOrder(bytes: string, parts: Bytes[]): boolean {
  let from = 0;
  return parts.every((part) => {
    const at = bytes.indexOf(part, from);
    from = at + part.length;
    return at >= 0;
  });
}
