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
