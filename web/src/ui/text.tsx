// Small pieces of text. Keys and values only ever become text nodes.
import { type ReactElement, type ReactNode, useMemo, useState } from "react";
import { type Bytes, characterStart, escaped, pieces, slice } from "../lib/bytes";
import { dateTime, scale, time, timeZone, type Unit } from "../lib/format";
import { literalPattern } from "../lib/pattern";
import { link } from "../lib/router";
import { useStore } from "../lib/store";

const MARKED_PIECES_MAX = 2000;

/** Shows at most `limit` bytes. With `keepsLines`, line feeds and tabs are not escaped. */
export function ByteText(props: { bytes: Bytes; limit?: number; keepsLines?: boolean }): ReactElement {
  const { bytes, limit = 300, keepsLines = false } = props;
  const shown = useMemo(() => {
    const start = bytes.length > limit ? slice(bytes, 0, characterStart(bytes, limit)) : bytes;
    // A space at the end would be invisible.
    const all =
      !keepsLines && start.endsWith(" ")
        ? [...pieces(slice(start, 0, -1)), { text: "\\x20", isEscape: true }]
        : pieces(start, keepsLines);
    return all.length > MARKED_PIECES_MAX
      ? escaped(start, keepsLines)
      : all.map(({ text, isEscape }, at) =>
          isEscape ? (
            <span key={at} className="escape">
              {text}
            </span>
          ) : (
            text
          ),
        );
  }, [bytes, limit, keepsLines]);
  return (
    <span className="bytes" translate="no">
      {shown}
      {bytes.length > limit && <span className="muted">…</span>}
    </span>
  );
}

export function KeyLink(props: { keyspace: string; name: Bytes; isTruncated?: boolean }): ReactElement {
  const { keyspace, name, isTruncated } = props;
  return (
    <a href={link("keys", { keyspace, ...(isTruncated ? { search: literalPattern(name) } : { key: escaped(name) }) })}>
      {name ? <ByteText bytes={name} /> : "(empty key)"}
      {isTruncated && "…"}
    </a>
  );
}

export function Amount({ value, unit = "count" }: { value: number | null | undefined; unit?: Unit }): ReactElement {
  if (value === null || value === undefined) {
    return <span className="muted">–</span>;
  }
  const [digits, name] = scale(value, unit);
  return (
    <span className="amount">
      {digits}
      {name && <span className="unit"> {name}</span>}
    </span>
  );
}

export function Time({ ms }: { ms: number }): ReactElement {
  useStore(timeZone);
  return (
    <span className="amount" title={dateTime(ms)}>
      {time(ms)}
    </span>
  );
}

export type Level = "healthy" | "note" | "warning" | "problem";

const SHAPES: Record<Level, string> = {
  healthy: "M2 6.5 5 9.5 10.5 3 9.4 2 5 7.4 3 5.4Z",
  note: "M6 2.5a3.5 3.5 0 1 0 0 7 3.5 3.5 0 0 0 0-7Z",
  warning: "M6 1 11.5 11H.5Z",
  problem: "M2.5 1 6 4.5 9.5 1 11 2.5 7.5 6 11 9.5 9.5 11 6 7.5 2.5 11 1 9.5 4.5 6 1 2.5Z",
};

/** A colour, always with a shape and a word. */
export function Mark({ level, children }: { level: Level; children: ReactNode }): ReactElement {
  return (
    <span className={`mark ${level}`}>
      <svg viewBox="0 0 12 12" aria-hidden="true">
        <path d={SHAPES[level]} />
      </svg>
      <span>{children}</span>
    </span>
  );
}

/** A message of the server, with its `code` marked. */
export function Prose({ text }: { text: string }): ReactElement {
  return <>{text.split("`").map((part, at) => (at % 2 === 1 ? <code key={at}>{part}</code> : part))}</>;
}

/** Text to copy. Without TLS the browser has no clipboard interface, so one click selects it all. */
export function Copyable({ text, label }: { text: string; label: string }): ReactElement {
  const [copied, setCopied] = useState("");
  const copy = (): void => {
    navigator.clipboard.writeText(text).then(
      () => setCopied(text),
      () => undefined,
    );
  };
  return (
    <div className="copyable">
      <code translate="no">{text}</code>
      {"clipboard" in navigator && (
        <button type="button" className="quiet" aria-label={`Copy ${label}`} onClick={copy}>
          {copied === text ? "Copied" : "Copy"}
        </button>
      )}
    </div>
  );
}
