import type { Bytes } from "./bytes";

const DEPTH_MAX = 32;
const TOKEN = /"(?:[^"\\]+|\\.)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s"{}[\],:]+/g;

function isJsonContainer(bytes: Bytes): boolean {
  try {
    // Only a check: the parsed value would have rounded numbers.
    return /^\s*[{[]/.test(bytes) && JSON.parse(bytes) !== null;
  } catch {
    return false;
  }
}

/** Indents a JSON object or array, and changes nothing but the space between its tokens. Null: it is none. */
export function formatJson(bytes: Bytes): Bytes | null {
  if (!isJsonContainer(bytes)) {
    return null;
  }
  let depth = 0;
  let text = "";
  const newLine = (): string => `\n${"  ".repeat(Math.min(depth, DEPTH_MAX))}`;
  for (const [token] of bytes.matchAll(TOKEN)) {
    if (token === "{" || token === "[") {
      depth++;
      text += token + newLine();
    } else if (token === "}" || token === "]") {
      depth--;
      text += newLine() + token;
    } else if (token === ",") {
      text += token + newLine();
    } else {
      text += token === ":" ? ": " : token;
    }
  }
  return text as Bytes;
}

/** The text of each element of a valid JSON array, or of each name and value of an object. */
export function splitJson(text: string): string[] {
  const parts: string[] = [];
  let depth = 0;
  let start = 0;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (token === "{" || token === "[") {
      start = depth++ === 0 ? index + 1 : start;
    } else if (token === "}" || token === "]" ? --depth === 0 : depth === 1 && (token === "," || token === ":")) {
      parts.push(text.slice(start, index).trim());
      start = index + 1;
    }
  }
  return parts;
}

/** The text of each value of a valid JSON object, by its name. */
export function jsonMembers(text: string): Map<string, string> {
  const parts = splitJson(text);
  return new Map(
    parts.flatMap((part, at) => (at % 2 === 0 ? [[JSON.parse(part) as string, parts[at + 1] ?? ""]] : [])),
  );
}
