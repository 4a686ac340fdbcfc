import { type ReactElement, useState } from "react";
import { PrefixSummary } from "../keys/summary";
import { url } from "../lib/api";
import { EMPTY, escaped, member, parseLeniently } from "../lib/bytes";
import type { Keyspace } from "../lib/cluster";
import { usePoll } from "../lib/resource";
import { type Parameters, setParameters, useRoute } from "../lib/router";
import { Choice, chosen, Empty, Loaded, MissingNodes, PageHead, Panel, Select, Toggle } from "../ui/layout";
import { Table } from "../ui/table";
import { Amount, KeyLink, Time } from "../ui/text";
import { type Area, type Heat, HeatMap, HeatTable, KeyRange } from "./heat";

interface SeenKey {
  keyspace: string;
  shard?: number;
  truncated?: boolean;
}

export interface HotKey extends SeenKey {
  percent: number;
  reads_per_second: number;
  writes_per_second: number;
}

interface SlowRequest extends SeenKey {
  at_ms: number;
  duration_us: number;
  node: string;
  operation: string;
  user: string;
  trace_id: string;
  pipelined: number;
}

const WINDOWS = [
  ["5m", "5m"],
  ["15m", "15m"],
  ["1h", "1h"],
] as const;
const MEASURES = [
  ["requests", "All"],
  ["reads", "Reads"],
  ["writes", "Writes"],
  ["written_bytes", "Bytes written"],
] as const;
const HOT_KEYS_MAX = 12;

export function SeenKeyLink({ item }: { item: SeenKey }): ReactElement {
  const key = member(item, "key");
  if (key === undefined) {
    return <span className="muted">{item.shard === undefined ? "–" : `hidden, in shard ${item.shard}`}</span>;
  }
  return <KeyLink keyspace={item.keyspace} name={key} isTruncated={item.truncated} />;
}

function areaIn({ from, to, since, until }: Parameters): Area | undefined {
  const [fromMs, untilMs] = [Number(since), Number(until)];
  return untilMs > fromMs
    ? { from: parseLeniently(from ?? ""), to: parseLeniently(to ?? ""), fromMs, untilMs }
    : undefined;
}

const NO_AREA = { from: undefined, to: undefined, since: undefined, until: undefined };

function HotKeyTable({ keys }: { keys: HotKey[] }): ReactElement {
  if (keys.length === 0) {
    return <Empty>No key has 1 % of the requests or more.</Empty>;
  }
  return (
    <Table
      label="Hot keys"
      rows={keys.slice(0, HOT_KEYS_MAX)}
      idOf={(item) => `${item.keyspace} ${member(item, "key") ?? keys.indexOf(item)}`}
      columns={[
        { title: "Key", kind: "wide", cell: (item) => <SeenKeyLink item={item} /> },
        { title: "Keyspace", cell: (item) => item.keyspace },
        { title: "Share", kind: "number", cell: (item) => <Amount value={item.percent} unit="percent" /> },
        { title: "Reads", kind: "number", cell: (item) => <Amount value={item.reads_per_second} unit="per_second" /> },
        {
          title: "Writes",
          kind: "number",
          cell: (item) => <Amount value={item.writes_per_second} unit="per_second" />,
        },
      ]}
    />
  );
}

function SlowTable({ requests }: { requests: SlowRequest[] }): ReactElement {
  if (requests.length === 0) {
    return <Empty>No request took 50 ms or more.</Empty>;
  }
  const operation = ({ operation: name, pipelined }: SlowRequest): string =>
    pipelined > 1 ? `${name}, one of ${pipelined} in a pipeline` : name;
  return (
    <Table
      label="Slow requests"
      rows={requests}
      idOf={(item) =>
        [
          item.node,
          item.at_ms,
          item.duration_us,
          requests.filter((other, at) => other.at_ms === item.at_ms && at < requests.indexOf(item)).length,
        ].join(" ")
      }
      columns={[
        { title: "Time", cell: (item) => <Time ms={item.at_ms} /> },
        { title: "Took", kind: "number", cell: (item) => <Amount value={item.duration_us} unit="microseconds" /> },
        { title: "Operation", cell: operation },
        { title: "Key", kind: "wide", cell: (item) => <SeenKeyLink item={item} /> },
        { title: "Keyspace", cell: (item) => item.keyspace },
        { title: "Node", cell: (item) => item.node },
        requests.some((item) => item.user) && { title: "User", cell: (item) => item.user },
        requests.some((item) => item.trace_id) && { title: "Trace", cell: (item) => <code>{item.trace_id}</code> },
      ]}
    />
  );
}

export function Activity(): ReactElement {
  const { parameters } = useRoute();
  const { keyspace, table } = parameters;
  const span = chosen(WINDOWS, parameters.window);
  const measure = chosen(MEASURES, parameters.measure);
  const area = areaIn(parameters);
  const inArea = area && {
    from: { bytes: area.from },
    to: { bytes: area.to },
    until_ms: area.untilMs,
    window: `${area.untilMs - area.fromMs}ms`,
  };
  const hot = usePoll<{ keys: HotKey[]; missing: string[] }>(url("v1/activity/hot", { keyspace, ...inArea }));
  const slow = usePoll<{ requests: SlowRequest[] }>(
    url("v1/activity/slow", { keyspace, window: span, limit: 20, ...inArea }),
  );
  const keyspaces = usePoll<{ keyspaces: Keyspace[] }>("v1/keyspaces", 30_000).data?.keyspaces ?? [];
  // Without a choice, the map is of the keyspace that had the hottest key when the page was opened.
  const [busiest, setBusiest] = useState<string>();
  if (busiest === undefined && hot.data?.keys[0]) {
    setBusiest(hot.data.keys[0].keyspace);
  }
  const mapped = keyspace ?? busiest ?? "default";
  const heat = usePoll<Heat>(url("v1/activity/heat", { keyspace: mapped, window: span, measure }), 5000);
  const HeatView = table === undefined ? HeatMap : HeatTable;
  const select = ({ from, to, fromMs, untilMs }: Area): void =>
    setParameters({
      keyspace: mapped,
      from: escaped(from),
      to: escaped(to),
      since: String(fromMs),
      until: String(untilMs),
    });

  return (
    <>
      <PageHead title="Activity">
        <Select
          label="Keyspace"
          value={keyspace ?? ""}
          options={[["", "All keyspaces"], ...keyspaces.map(({ name }) => [name, name] as const)]}
          onChange={(value) => setParameters({ keyspace: value || undefined, ...NO_AREA })}
        />
        <Choice
          label="Time range"
          value={span}
          options={WINDOWS}
          onChange={(value) => setParameters({ window: value })}
        />
      </PageHead>
      <MissingNodes names={hot.data?.missing} />
      {area && (
        <p className="notice" role="status">
          The lists show <KeyRange {...area} />, from <Time ms={area.fromMs} /> to <Time ms={area.untilMs} />.{" "}
          <button type="button" onClick={() => setParameters(NO_AREA)}>
            Show all
          </button>
        </p>
      )}
      <div className="columns">
        <Panel
          title="Hot keys"
          tools={<span className="small muted">{area ? "in the selection" : "last 30 seconds"}, sampled</span>}
        >
          <Loaded from={hot}>{({ keys }) => <HotKeyTable keys={keys} />}</Loaded>
        </Panel>
        <Panel
          title={`Heat map of ${mapped}`}
          tools={
            <>
              <Choice
                label="Measure"
                value={measure}
                options={MEASURES}
                onChange={(value) => setParameters({ measure: value })}
              />
              <Toggle
                label="As table"
                isOn={table !== undefined}
                onChange={(isOn) => setParameters({ table: isOn ? "1" : undefined })}
              />
            </>
          }
        >
          <Loaded from={heat}>
            {(data) =>
              data.rows.some((row) => row.counts.some(Boolean)) ? (
                <HeatView
                  heat={data}
                  unit={measure === "written_bytes" ? "bytes_per_second" : "per_second"}
                  area={area}
                  onSelect={select}
                />
              ) : (
                <Empty command="kvstore stress">
                  There were no such requests in this time. This command makes some:
                </Empty>
              )
            }
          </Loaded>
        </Panel>
      </div>
      <Panel title="Slow requests" tools={<span className="small muted">50 ms or more</span>}>
        <Loaded from={slow}>{({ requests }) => <SlowTable requests={requests} />}</Loaded>
      </Panel>
      <Panel title={`Big keys in ${mapped}`}>
        <PrefixSummary key={mapped} keyspace={mapped} prefix={EMPTY} />
      </Panel>
    </>
  );
}
