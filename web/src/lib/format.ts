import { type Bytes, escaped, fromText, toText } from "./bytes";
import { savedStore } from "./store";

export type Unit = "count" | "per_second" | "bytes" | "bytes_per_second" | "microseconds" | "percent";

const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
const SCALES: Record<Unit, [number, string[]]> = {
  count: [1000, ["", "k", "M", "G", "T"]],
  per_second: [1000, ["/s", "k/s", "M/s"]],
  bytes: [1024, BYTE_UNITS],
  bytes_per_second: [1024, BYTE_UNITS.map((unit) => `${unit}/s`)],
  microseconds: [1000, ["µs", "ms", "s"]],
  percent: [1, ["%"]],
};

/** Three digits with at most two decimals, and their unit. */
export function scale(value: number, unit: Unit): [string, string] {
  const [base, names] = SCALES[unit];
  let at = 0;
  while (value / base ** at >= 999.5 && at < names.length - 1) {
    at++;
  }
  const scaled = value / base ** at;
  const decimals = Math.min(unit === "percent" ? 1 : 2, scaled < 10 ? 2 : scaled < 100 ? 1 : 0);
  return [String(Number(scaled.toFixed(decimals))), names[at] ?? ""];
}

export const amount = (value: number, unit: Unit): string => scale(value, unit).join(" ").trim();

export const counted = (count: number, noun: string): string =>
  `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

export const sentence = (text: string): string =>
  text.replace(/^[a-z]+\b(?!\d)/, (word) => word.charAt(0).toUpperCase() + word.slice(1)).replace(/([^.!?])$/, "$1.");

// ---- time ----

/** "utc", or empty for the browser's time zone. */
export const timeZone = savedStore("localStorage", "time zone");

let clockOffsetMs = 0;
export const serverNow = (): number => Date.now() + clockOffsetMs;
export function setServerNow(ms: number): void {
  clockOffsetMs = ms - Date.now();
}

function shifted(ms: number): string {
  const offset = timeZone.get() ? 0 : new Date(ms).getTimezoneOffset() * 60_000;
  const date = new Date(ms - offset);
  return isNaN(date.getTime()) ? "never" : date.toISOString().replace("T", " ").replace(/\..*/, "");
}

export const dateTime = (ms: number): string => shifted(ms) + (timeZone.get() ? " UTC" : "");

/** Without the date if it is today. */
export function time(ms: number): string {
  const text = shifted(ms);
  return text.slice(0, 10) === shifted(serverNow()).slice(0, 10) ? text.slice(11) : text;
}

export const clockTime = (ms: number): string => shifted(ms).slice(11);

/** Adds the page's time zone to a date or a time of day. Other forms, such as "10m ago", stay as they are. */
export function withTimeZone(text: string): string {
  const [, date = shifted(serverNow()).slice(0, 10), clock] =
    /^(?:(\d{4}-\d\d-\d\d)[ T])?(\d\d?:\d\d(?::\d\d)?)$/.exec(text.trim()) ?? [];
  const parsed = new Date(`${date}T${clock?.replace(/^\d:/, "0$&") ?? ""}${timeZone.get() ? "Z" : ""}`);
  return isNaN(parsed.getTime()) ? text.trim() : parsed.toISOString();
}

const SECONDS: Record<string, number> = { y: 31_536_000, w: 604_800, d: 86_400, h: 3600, m: 60, s: 1, ms: 0.001 };

/** The two largest units, as in "1h 5m". */
export function duration(ms: number): string {
  let rest = Math.max(0, Math.round(ms / 1000));
  const parts = ["d", "h", "m", "s"].map((unit) => {
    const size = SECONDS[unit] ?? 1;
    const count = Math.floor(rest / size);
    rest %= size;
    return count > 0 ? `${count}${unit}` : "";
  });
  const first = parts.findIndex(Boolean);
  return first < 0
    ? "0s"
    : parts
        .slice(first, first + 2)
        .join(" ")
        .trim();
}

/** Seconds of "90", "90s" or "1h 30m". NaN if it is no duration. */
export function parseDuration(text: string): number {
  const compact = text.replaceAll(" ", "").replace(/^\d+$/, "$&s");
  const parts = [...compact.matchAll(/(\d+)(ms|[ywdhms])/g)];
  return parts.length > 0 && parts.map(([all]) => all).join("") === compact
    ? parts.reduce((sum, [, count, unit = ""]) => sum + Number(count) * (SECONDS[unit] ?? 0), 0)
    : NaN;
}

export function parseTtl(text: string): number {
  const seconds = Math.ceil(parseDuration(text));
  if (!(seconds > 0)) {
    throw new Error("The time to live must be a duration such as 90s, 15m or 1h30m.");
  }
  return seconds;
}

// ---- command lines ----

function shellWord(bytes: Bytes): string {
  const text = toText(bytes);
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(bytes)) {
    return bytes;
  }
  if (text !== null && escaped(bytes) === text.replaceAll("\\", "\\\\")) {
    return `'${text.replaceAll("'", "'\\''")}'`;
  }
  const byteEscape = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return `$'${bytes.replace(/[^ -~]|['\\!]/g, byteEscape)}'`;
}

export type Word = string | { bytes: Bytes } | false | undefined;

/** A line that Bash splits into exactly these words. */
export function commandLine(...words: Word[]): string {
  return words
    .flatMap((word) => (word === false || word === undefined ? [] : [word]))
    .map((word) => shellWord(typeof word === "string" ? fromText(word) : word.bytes))
    .join(" ");
}

/** A flag with its value, or nothing if that is empty. */
export const flag = (name: string, value: string | undefined): Word[] => (value ? [name, value] : []);
