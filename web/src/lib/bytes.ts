// Keys and values are bytes. They are held as strings with one character for each byte, so that they compare as on
// the server, and they become text only for display.

export type Bytes = string & { readonly isBytes: true };

export const EMPTY = "" as Bytes;

export function toArray(bytes: Bytes): Uint8Array<ArrayBuffer> {
  const array = new Uint8Array(bytes.length);
  for (let at = 0; at < bytes.length; at++) {
    array[at] = bytes.charCodeAt(at);
  }
  return array;
}

export function fromText(text: string): Bytes {
  const array = new TextEncoder().encode(text);
  let bytes = "";
  for (let at = 0; at < array.length; at += 8192) {
    bytes += String.fromCharCode(...array.subarray(at, at + 8192));
  }
  return bytes as Bytes;
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Null if the bytes are not UTF-8. */
export function toText(bytes: Bytes): string | null {
  try {
    return decoder.decode(toArray(bytes));
  } catch {
    return null;
  }
}

export const slice = (bytes: Bytes, from: number, to?: number): Bytes => bytes.slice(from, to) as Bytes;
export const concat = (...parts: Bytes[]): Bytes => parts.join("") as Bytes;

/** The member `name` or `name`_base64 of a response. */
export function member(from: object, name: string): Bytes | undefined {
  const { [name]: text, [`${name}_base64`]: base64 } = from as Record<string, unknown>;
  if (typeof base64 === "string") {
    return atob(base64) as Bytes;
  }
  return typeof text === "string" ? fromText(text) : undefined;
}

/** The first key after all that begin with `prefix`; empty if there is none. */
export function prefixEnd(prefix: Bytes): Bytes {
  const kept = prefix.replace(/\xff+$/, "");
  return (kept && kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1)) as Bytes;
}

/** The largest offset up to `at` that is not inside a UTF-8 character. */
export function characterStart(bytes: Bytes, at: number): number {
  let start = at;
  while (start > 0 && start > at - 3 && (bytes.charCodeAt(start) & 0xc0) === 0x80) {
    start--;
  }
  return start;
}

const hex = (byte: string): string => byte.charCodeAt(0).toString(16).padStart(2, "0");

export const percentEncode = (bytes: Bytes): string => bytes.replace(/[^\w.~-]/g, (byte) => `%${hex(byte)}`);

// ---- escapes ----

// Runs of printable ASCII, one valid UTF-8 character, or any other byte.
const TOKEN = new RegExp(
  "[ -~]+|[\\xc2-\\xdf][\\x80-\\xbf]|(?:\\xe0[\\xa0-\\xbf]|\\xed[\\x80-\\x9f]|[\\xe1-\\xec\\xee\\xef][\\x80-\\xbf])[\\x80-\\xbf]" +
    "|(?:\\xf0[\\x90-\\xbf]|[\\xf1-\\xf3][\\x80-\\xbf]|\\xf4[\\x80-\\x8f])[\\x80-\\xbf]{2}|[^]",
  "g",
);
// Control, format and unassigned characters, separators, and all else that shows nothing.
const INVISIBLE = /[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]/u;
const NAMED: Record<string, string> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

export interface Piece {
  text: string;
  isEscape: boolean;
}

function pieceOf(token: Bytes, keepsLines: boolean): Piece {
  if (/^[ -~]/.test(token) || (keepsLines && (token === "\n" || token === "\t"))) {
    return { text: token, isEscape: false };
  }
  const character = token.length > 1 ? toText(token) : null;
  if (character === null) {
    return { text: NAMED[token] ?? `\\x${hex(token)}`, isEscape: true };
  }
  return INVISIBLE.test(character)
    ? { text: `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`, isEscape: true }
    : { text: character, isEscape: false };
}

/** Alternating runs of visible text and of escapes. */
export function pieces(bytes: Bytes, keepsLines = false): Piece[] {
  const all: Piece[] = [];
  for (const [token] of bytes.matchAll(TOKEN)) {
    const piece = pieceOf(token as Bytes, keepsLines);
    const last = all.at(-1);
    if (last?.isEscape === piece.isEscape) {
      last.text += piece.text;
    } else {
      all.push(piece);
    }
  }
  return all;
}

/** Text from which `parseEscaped` gives the same bytes. */
export function escaped(bytes: Bytes, keepsLines = false): string {
  return pieces(bytes, keepsLines)
    .map((piece) => (piece.isEscape ? piece.text : piece.text.replaceAll("\\", "\\\\")))
    .join("");
}

export function parseEscaped(text: string): Bytes {
  return fromText(text).replace(/\\(?:x([\da-f]{2})|u\{([\da-f]{1,6})\}|([^]?))/gi, (all, ...groups: unknown[]) => {
    const [byte, point, letter] = groups as (string | undefined)[];
    if (byte !== undefined) {
      return String.fromCharCode(parseInt(byte, 16));
    }
    if (point !== undefined && parseInt(point, 16) <= 0x10ffff) {
      return fromText(String.fromCodePoint(parseInt(point, 16)));
    }
    const named = { n: "\n", r: "\r", t: "\t", "\\": "\\", '"': '"' }[letter ?? ""];
    if (named === undefined) {
      throw new Error(
        `"${toText(all as Bytes) ?? "\\"}" is not an escape. Write a backslash as \\\\, and a byte as \\x1f.`,
      );
    }
    return named;
  }) as Bytes;
}

/** For search fields and addresses, where a backslash that begins no escape is meant literally. */
export function parseLeniently(text: string): Bytes {
  try {
    return parseEscaped(text);
  } catch {
    return fromText(text);
  }
}

export function hexDump(bytes: Bytes, offset: number): string {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = bytes.slice(at, at + 16);
    const codes = row.replace(/[^]/g, (byte) => `${hex(byte)} `).padEnd(49);
    lines.push(`${(offset + at).toString(16).padStart(8, "0")}  ${codes}${row.replace(/[^ -~]/g, ".")}`);
  }
  return lines.join("\n");
}
