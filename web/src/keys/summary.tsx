// Counts the keys under a prefix and finds the largest, on request, since it reads them all.
import { type ReactElement, useEffect, useRef, useState } from "react";
import { toError } from "../lib/api";
import { type Bytes, EMPTY, member } from "../lib/bytes";
import { amount, counted } from "../lib/format";
import { grantedRanges, useCaller } from "../lib/session";
import { GuardedButton } from "../ui/action";
import { ErrorNote } from "../ui/layout";
import { Table } from "../ui/table";
import { KeyLink } from "../ui/text";
import { browse, type Listed } from "./records";
import { Size } from "./tree";

interface Summary {
  count: number;
  bytes: number;
  strings: Listed[];
  collections: Listed[];
  /** Where the scan continues; absent at its end. */
  cursor?: string;
}

const LARGEST_MAX = 20;
const NO_KEYS: Summary = { count: 0, bytes: 0, strings: [], collections: [] };

function add(sum: Summary, page: Summary): Summary {
  const largest = (list: "strings" | "collections"): Listed[] =>
    [...sum[list], ...page[list]].sort((one, other) => (other.size ?? 0) - (one.size ?? 0)).slice(0, LARGEST_MAX);
  return {
    count: sum.count + page.count,
    bytes: sum.bytes + page.bytes,
    strings: largest("strings"),
    collections: largest("collections"),
    cursor: page.cursor,
  };
}

export function PrefixSummary({ keyspace, prefix }: { keyspace: string; prefix: Bytes }): ReactElement {
  const [summary, setSummary] = useState<Summary>();
  const [error, setError] = useState<Error>();
  const [isRunning, setRunning] = useState(false);
  const scan = useRef<AbortController>();
  const mayRead = grantedRanges(useCaller(), "read", keyspace).length > 0;
  useEffect(() => () => scan.current?.abort(), []);

  const run = async (): Promise<void> => {
    const { signal } = (scan.current = new AbortController());
    let sum = summary?.cursor === undefined ? NO_KEYS : summary;
    setRunning(true);
    setError(undefined);
    try {
      do {
        const query = { keyspace, prefix: { bytes: prefix }, cursor: sum.cursor };
        sum = add(sum, await browse<Summary>("v1/browse/summary", query, signal));
        setSummary(sum);
      } while (sum.cursor !== undefined);
    } catch (thrown) {
      setError(signal.aborted ? undefined : toError(thrown));
    }
    setRunning(false);
  };
  const table = (title: string, rows: Listed[]): ReactElement | false =>
    rows.length > 0 && (
      <Table
        label={title}
        rows={rows}
        columns={[
          { title, kind: "wide", cell: (row) => <KeyLink keyspace={keyspace} name={member(row, "key") ?? EMPTY} /> },
          { title: "Size", kind: "number", cell: (row) => <Size record={row} /> },
        ]}
      />
    );
  const isPartial = summary?.cursor !== undefined;
  return (
    <>
      <div className="tools">
        <GuardedButton
          lacks={mayRead ? undefined : "read"}
          onClick={() => (isRunning ? scan.current?.abort() : void run())}
        >
          {isRunning ? "Stop the scan" : isPartial ? "Continue the scan" : "Scan for big keys"}
        </GuardedButton>
        <span role="status" className={summary ? undefined : "muted"}>
          {summary
            ? `${isPartial ? "At least " : ""}${counted(summary.count, "key")}, ${amount(summary.bytes, "bytes")} in names and strings`
            : "It reads every key, and counts them too."}
        </span>
      </div>
      {error && <ErrorNote error={error} />}
      {summary && (
        <div className="columns">
          {table("Largest strings", summary.strings)}
          {table("Largest collections", summary.collections)}
        </div>
      )}
    </>
  );
}
