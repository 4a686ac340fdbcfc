// One run of a query: its pages, its plan, or its error.
import { type ReactElement, useState } from "react";
import { hasStatus, request, url } from "../lib/api";
import { type Bytes, fromText } from "../lib/bytes";
import { amount, counted } from "../lib/format";
import { jsonMembers, splitJson } from "../lib/json";
import { useLoad } from "../lib/resource";
import { Empty, Loaded, Panel } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { ByteText, KeyLink, Mark } from "../ui/text";
import { withPlainStrings } from "./strings";

export interface Run {
  keyspace: string;
  sql: string;
  explain: boolean;
}

/** The JSON text of each column. */
type Row = Map<string, string>;

interface Page {
  columns: string[];
  rows: Row[];
  cursor?: string;
  plan?: string;
  warnings?: string[];
  stats: {
    index: string | null;
    rows_read: number;
    not_json: number;
    shards: number;
    shards_scanned: number;
    elapsed_us: number;
  };
}

const PAGE_ROWS = 100;
/** Longer than the server's default limit, so that its error is shown. */
const QUERY_TIMEOUT_MS = 60_000;

const parsePage = (text: string): Page => ({
  ...(JSON.parse(text) as Page),
  rows: splitJson(jsonMembers(text).get("rows") ?? "[]").map(jsonMembers),
});

function Cell({ keyspace, row, name }: { keyspace: string; row: Row; name: string }): ReactElement {
  const json = row.get(name) ?? row.get(`${name}_base64`) ?? "null";
  if (!json.startsWith('"')) {
    return json === "null" ? <span className="muted">null</span> : <ByteText bytes={fromText(json)} />;
  }
  const text = JSON.parse(json) as string;
  const bytes = row.has(name) ? fromText(text) : (atob(text) as Bytes);
  return name === "key" ? <KeyLink keyspace={keyspace} name={bytes} /> : <ByteText bytes={bytes} />;
}

function Rows({ keyspace, page }: { keyspace: string; page: Page }): ReactElement {
  const { index, rows_read, not_json, shards, shards_scanned, elapsed_us } = page.stats;
  const columnOf = (name: string): Column<Row> => ({
    title: name,
    kind: page.rows.every((row) => /^[-\dn]/.test(row.get(name) ?? "")) ? "number" : "wide",
    cell: (row) => <Cell keyspace={keyspace} row={row} name={name} />,
  });
  return (
    <>
      <p className="small muted" role="status">
        {counted(page.rows.length, "row")} in {amount(elapsed_us, "microseconds")}. Read {counted(rows_read, "row")} of{" "}
        {counted(shards, "shard")} {index === null ? "without an index" : `with the index ${index}`}.
        {index !== null && shards_scanned > 0 && ` Scanned ${counted(shards_scanned, "shard")} without it.`}
        {not_json > 0 && ` Not a JSON object or hash: ${counted(not_json, "row")}.`}
      </p>
      {page.rows.length === 0 ? (
        <Empty>No rows.</Empty>
      ) : (
        <Table label="Rows" rows={page.rows} columns={page.columns.map(columnOf)} />
      )}
    </>
  );
}

function Warnings({ page: { warnings = [] } }: { page: Page }): ReactElement {
  return (
    <>
      {warnings.map((text) => (
        <p key={text} className="notice" role="note">
          <Mark level="warning">Warning:</Mark> {text}
        </p>
      ))}
    </>
  );
}

/** The line that an error names, with the word at its column marked. */
function ErrorPosition({ sql, error }: { sql: string; error: Error }): ReactElement | null {
  const [, line, column] = /^line (\d+), column (\d+):/.exec(error.message) ?? [];
  const text = sql.split("\n")[Number(line) - 1];
  if (text === undefined) {
    return null;
  }
  const before = Array.from(text)
    .slice(0, Number(column) - 1)
    .join("");
  const [, word, after] = /^(\S*)(.*)$/s.exec(text.slice(before.length)) ?? [];
  return (
    <pre className="value" translate="no">
      {before}
      <mark>{word || " "}</mark>
      {after}
    </pre>
  );
}

export function QueryResult({ run: { keyspace, sql, explain } }: { run: Run }): ReactElement {
  // One for each page after the first, up to the wanted one.
  const [cursors, setCursors] = useState<string[]>([]);
  const load = async (signal: AbortSignal): Promise<Page & { cursors: string[] }> => {
    const send = (text: string): Promise<Page> => {
      const body = { sql: text, explain, page_size: PAGE_ROWS, cursor: cursors[cursors.length - 1] };
      const options = { method: "POST", body, signal, isRead: true, timeoutMs: QUERY_TIMEOUT_MS, parse: parsePage };
      return request<Page>(url("v1/query", { keyspace }), options);
    };
    // An error must name a position in the user's text, and an older cluster refuses the rewritten query.
    const sendAsTyped = (error: unknown): Promise<Page> => {
      if (!hasStatus(error, 400, 501)) {
        throw error;
      }
      return send(sql);
    };
    const rewritten = explain ? null : withPlainStrings(sql);
    return { ...(await (rewritten === null ? send(sql) : send(rewritten).catch(sendAsTyped))), cursors };
  };
  const result = useLoad(String(cursors.length), load, { isManual: true, keepsPrevious: true });
  const shown = result.data?.cursors ?? cursors;
  const next = result.data?.cursor;
  const pager = (shown.length > 0 || next !== undefined) && (
    <>
      <button type="button" disabled={shown.length === 0} onClick={() => setCursors(shown.slice(0, -1))}>
        Previous
      </button>
      <span>Page {shown.length + 1}</span>
      <button type="button" disabled={next === undefined} onClick={() => setCursors([...shown, next ?? ""])}>
        Next
      </button>
    </>
  );
  return (
    <Panel title={explain ? "Plan" : "Result"} tools={pager}>
      <Loaded from={result}>
        {(page) => (
          <>
            <Warnings page={page} />
            {explain ? <pre className="value">{page.plan}</pre> : <Rows keyspace={keyspace} page={page} />}
          </>
        )}
      </Loaded>
      {result.error && <ErrorPosition sql={sql} error={result.error} />}
    </Panel>
  );
}
