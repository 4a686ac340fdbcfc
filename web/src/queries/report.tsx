// The report on a keyspace. It is made on request, since it reads all keys.
import { type ReactElement, type ReactNode, useState } from "react";
import { request, url } from "../lib/api";
import { EMPTY, member, parseLeniently } from "../lib/bytes";
import { amount, counted, duration, type Unit } from "../lib/format";
import { useLoad } from "../lib/resource";
import { setParameters, useRoute } from "../lib/router";
import { Empty, Facts, Loaded, MissingNodes, Panel } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { Amount, ByteText, KeyLink, Mark, Time } from "../ui/text";

interface Totals {
  keys: number;
  bytes: number;
  keys_without_ttl: number;
}

type OfType = Totals & { type: string };
type OfSize = Totals & { up_to_bytes: number };
type OfTtl = Totals & { up_to_seconds: number };

interface Report extends Totals {
  keyspace: string;
  at_ms: number;
  sampled: boolean;
  prefixes: Totals[];
  other_prefixes: Totals & { count: number };
  types: OfType[];
  sizes: OfSize[];
  ttls: OfTtl[];
  largest: { bytes: number }[];
  longest: { type: string; length: number }[];
  /** This and the following need `observe`. */
  hot_keys?: { truncated: boolean; reads_per_second: number; writes_per_second: number }[];
  queries?: {
    query: string;
    count: number;
    rows_read: number;
    total_us: number;
    slowest_us: number;
    index: string;
    suggested_index: string;
  }[];
  unused_indexes?: { table: string; name: string }[];
  missing?: string[];
}

/** A report runs several queries. */
const REPORT_TIMEOUT_MS = 120_000;

function figure<Name extends string>(title: string, name: Name, unit?: Unit): Column<Record<Name, number>> {
  return { title, kind: "number", cell: (row) => <Amount value={row[name]} unit={unit} /> };
}

function totalsBy<Row extends Totals>(title: string, cell: (row: Row) => ReactNode): Column<Row>[] {
  return [{ title, kind: "wide", cell }, figure("Keys", "keys"), figure("Size", "bytes", "bytes")];
}

function Section<Row>({ title, rows, columns }: { title: string; rows?: Row[]; columns: Column<Row>[] }): ReactNode {
  return (
    rows && (
      <Panel title={title}>
        {rows.length === 0 ? <Empty>None.</Empty> : <Table label={title} rows={rows} columns={columns} />}
      </Panel>
    )
  );
}

function PrefixName({ row }: { row: Totals & { count?: number } }): ReactElement {
  const prefix = member(row, "prefix");
  if (prefix) {
    return <ByteText bytes={prefix} />;
  }
  return <span className="muted">{row.count === undefined ? "no prefix" : counted(row.count, "other")}</span>;
}

function Sections({ report }: { report: Report }): ReactElement {
  const key: Column<object> = {
    title: "Key",
    kind: "wide",
    cell: (row) => (
      <KeyLink
        keyspace={report.keyspace}
        name={member(row, "key") ?? EMPTY}
        isTruncated={"truncated" in row && row.truncated === true}
      />
    ),
  };
  return (
    <>
      <MissingNodes names={report.missing} />
      {report.sampled && (
        <p className="notice">
          <Mark level="note">Sampled.</Mark> There are too many keys to read, so the figures cover only a part of them.
        </p>
      )}
      <Facts
        items={[
          ["Keys", report.keys.toLocaleString("en")],
          ["Size", amount(report.bytes, "bytes")],
          ["Keys without a TTL", report.keys_without_ttl.toLocaleString("en")],
          ["Made at", <Time ms={report.at_ms} />],
        ]}
      />
      <div className="columns">
        <Section
          title="Prefixes"
          rows={[...report.prefixes, ...(report.other_prefixes.count > 0 ? [report.other_prefixes] : [])]}
          columns={[
            ...totalsBy("Prefix", (row) => <PrefixName row={row} />),
            figure("Without a TTL", "keys_without_ttl"),
          ]}
        />
        <Section title="Types" rows={report.types} columns={totalsBy("Type", (row: OfType) => row.type)} />
        <Section
          title="Sizes"
          rows={report.sizes}
          columns={totalsBy("Up to", (row: OfSize) => amount(row.up_to_bytes, "bytes"))}
        />
        <Section
          title="TTLs"
          rows={report.ttls}
          columns={totalsBy("Up to", (row: OfTtl) => duration(row.up_to_seconds * 1000))}
        />
        <Section title="Largest strings" rows={report.largest} columns={[key, figure("Size", "bytes", "bytes")]} />
        <Section
          title="Longest collections"
          rows={report.longest}
          columns={[key, { title: "Type", cell: (row) => row.type }, figure("Elements", "length")]}
        />
        <Section
          title="Hot keys of the last five minutes, sampled"
          rows={report.hot_keys}
          columns={[
            key,
            figure("Reads", "reads_per_second", "per_second"),
            figure("Writes", "writes_per_second", "per_second"),
          ]}
        />
        <Section
          title="Unused indexes"
          rows={report.unused_indexes}
          columns={[
            { title: "Table", cell: (row) => row.table },
            { title: "Name", kind: "wide", cell: (row) => row.name },
          ]}
        />
      </div>
      <Section
        title="Queries that took the most time"
        rows={report.queries}
        columns={[
          { title: "Query", kind: "wide", cell: (row) => <ByteText bytes={member(row, "query") ?? EMPTY} /> },
          figure("Runs", "count"),
          figure("Rows read", "rows_read"),
          figure("Total", "total_us", "microseconds"),
          figure("Slowest", "slowest_us", "microseconds"),
          { title: "Index", cell: (row) => row.index || "–" },
          { title: "Suggested index", cell: (row) => row.suggested_index || "–" },
        ]}
      />
    </>
  );
}

export function ReportView({ keyspace }: { keyspace: string }): ReactElement {
  const [prefix, setPrefix] = useState(useRoute().parameters.prefix ?? "");
  const [run, setRun] = useState<{ target: string; number: number }>();
  const report = useLoad(
    run ? String(run.number) : null,
    (signal) => request<Report>(run?.target ?? "", { signal, timeoutMs: REPORT_TIMEOUT_MS }),
    { isManual: true },
  );
  return (
    <>
      <form
        className="tools"
        onSubmit={(event) => {
          event.preventDefault();
          setParameters({ prefix: prefix || undefined });
          const target = url("v1/report", { keyspace, prefix: { bytes: parseLeniently(prefix) } });
          setRun({ target, number: (run?.number ?? 0) + 1 });
        }}
      >
        <input
          aria-label="Prefix"
          placeholder="Prefix, or all keys"
          spellCheck={false}
          autoCapitalize="none"
          value={prefix}
          onChange={(event) => setPrefix(event.target.value)}
        />
        <button className="primary">Make report</button>
        <span className="small muted">It reads every key of the keyspace or prefix.</span>
      </form>
      {run && <Loaded from={report}>{(data) => <Sections report={data} />}</Loaded>}
    </>
  );
}
