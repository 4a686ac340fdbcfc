import { type Bytes, characterStart, slice } from "./bytes";
import { formatJson } from "./json";

export type DiffLine = { kind: "same" | "removed" | "added"; bytes: Bytes } | { kind: "gap"; text: string };

const WHOLE_BYTES_MAX = 16384;
const CONTEXT_BYTES = 80;
const CONTEXT_LINES = 3;
const COMPARED_PAIRS_MAX = 250_000;

function commonEnds(before: ArrayLike<string>, after: ArrayLike<string>): [number, number] {
  const shortest = Math.min(before.length, after.length);
  let start = 0;
  while (start < shortest && before[start] === after[start]) {
    start++;
  }
  let end = 0;
  while (end < shortest - start && before[before.length - 1 - end] === after[after.length - 1 - end]) {
    end++;
  }
  return [start, end];
}

const marked = (kind: "same" | "removed" | "added", lines: Bytes[]): DiffLine[] =>
  lines.map((bytes) => ({ kind, bytes }));

/** By the longest common subsequence, where that is cheap. */
function compare(before: Bytes[], after: Bytes[]): DiffLine[] {
  if (before.length * after.length > COMPARED_PAIRS_MAX) {
    return [...marked("removed", before), ...marked("added", after)];
  }
  const width = after.length + 1;
  const lengths = new Uint16Array((before.length + 1) * width);
  const common = (i: number, j: number): number => lengths[i * width + j] ?? 0;
  for (let i = before.length - 1; i >= 0; i--) {
    for (let j = after.length - 1; j >= 0; j--) {
      lengths[i * width + j] =
        before[i] === after[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
    }
  }
  const lines: DiffLine[] = [];
  for (let i = 0, j = 0; i < before.length || j < after.length;) {
    const [old, fresh] = [before[i], after[j]];
    if (old !== undefined && old === fresh) {
      lines.push({ kind: "same", bytes: old });
      i++;
      j++;
    } else if (old !== undefined && (fresh === undefined || common(i + 1, j) >= common(i, j + 1))) {
      lines.push({ kind: "removed", bytes: old });
      i++;
    } else if (fresh !== undefined) {
      lines.push({ kind: "added", bytes: fresh });
      j++;
    }
  }
  return lines;
}

const gap = (count: number, what: string): DiffLine[] =>
  count > 0 ? [{ kind: "gap", text: `${count.toLocaleString("en")} ${what}` }] : [];

function diffLines(before: Bytes, after: Bytes): DiffLine[] {
  const [old, fresh] = [before, after].map((bytes) => (bytes ? bytes.split("\n") : [])) as [Bytes[], Bytes[]];
  const [start, end] = commonEnds(old, fresh);
  return [
    ...gap(start - CONTEXT_LINES, "unchanged lines"),
    ...marked("same", old.slice(Math.max(0, start - CONTEXT_LINES), start)),
    ...compare(old.slice(start, old.length - end), fresh.slice(start, fresh.length - end)),
    ...marked("same", old.slice(old.length - end, old.length - end + CONTEXT_LINES)),
    ...gap(end - CONTEXT_LINES, "unchanged lines"),
  ];
}

/** What changed between two values. The result is small, however large they are. */
export function diff(before: Bytes, after: Bytes): DiffLine[] {
  if (Math.max(before.length, after.length) <= WHOLE_BYTES_MAX) {
    const [old, fresh] = [before && formatJson(before), after && formatJson(after)] as (Bytes | null)[];
    return typeof old === "string" && typeof fresh === "string" && old !== fresh
      ? diffLines(old, fresh)
      : diffLines(before, after);
  }
  const [sameStart, sameEnd] = commonEnds(before, after);
  const start = characterStart(before, Math.max(0, sameStart - CONTEXT_BYTES));
  const end = Math.max(0, sameEnd - CONTEXT_BYTES);
  const shown = (bytes: Bytes): Bytes => slice(bytes, start, Math.min(bytes.length - end, start + WHOLE_BYTES_MAX));
  return [
    ...gap(start, "unchanged bytes"),
    ...diffLines(shown(before), shown(after)),
    ...gap(Math.max(before.length, after.length) - end - start - WHOLE_BYTES_MAX, "more bytes that are not compared"),
    ...gap(end, "unchanged bytes"),
  ];
}
