import { type ReactElement, useState } from "react";
import { url } from "../lib/api";
import { type ClusterEvent, type Series, type SeriesList, useHealth } from "../lib/cluster";
import { dateTime, parseDuration, timeZone } from "../lib/format";
import { POLL_MS, usePoll } from "../lib/resource";
import { setParameters, useRoute } from "../lib/router";
import { useStore } from "../lib/store";
import { Chart, type ChartProps } from "../ui/chart";
import { Choice, chosen, Loaded, MissingNodes, PageHead, Panel, Select, Toggle } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { Amount, Time } from "../ui/text";
import { EventList } from "./overview";

const GROUPS = {
  traffic: {
    requests: "Requests",
    writes: "Writes",
    latency_p50: "Latency, median",
    latency_p99: "Latency, p99",
    server_errors: "Server errors",
    client_errors: "Client errors",
  },
  resources: { cpu: "CPU, of one core", memory: "Memory", disk_used: "Disk used", connections: "Client connections" },
  replication: {
    sync_p99: "Log sync, p99",
    log_bytes: "Log writes",
    peer_bytes: "Sent to other nodes",
    lag: "Follower lag, in log entries",
    leaders: "Shards led",
    keys: "Keys in the shards led",
  },
};
const GROUP_NAMES = [
  ["traffic", "Traffic"],
  ["resources", "Resources"],
  ["replication", "Replication"],
] as const;
const WINDOWS = [
  ["5m", "5m"],
  ["15m", "15m"],
  ["1h", "1h"],
  ["6h", "6h"],
  ["24h", "24h"],
] as const;
const CLUSTER = "(cluster)";

function ValuesTable({ title, unit, fromMs, stepMs, lines, band }: ChartProps): ReactElement {
  const all = [...lines, ...(band ?? []).map((values, at) => ({ name: at === 0 ? "Lowest" : "Highest", values }))];
  const columns = all.map(({ name, values }): Column<number> => ({
    title: name,
    kind: "number",
    cell: (at) => <Amount value={values[at]} unit={unit} />,
  }));
  const steps = (lines[0]?.values ?? []).map((_, at) => at).reverse();
  return (
    <div className="chart">
      <Table
        label={title}
        rows={steps}
        columns={[{ title: "Time", cell: (at) => <Time ms={fromMs + at * stepMs} /> }, ...columns]}
      />
    </div>
  );
}

function linesOf(series: Series, node: string): Pick<ChartProps, "lines" | "band"> {
  if (node === CLUSTER) {
    return { lines: [{ name: "all", values: series.cluster }] };
  }
  return { lines: series.nodes, band: series.lowest && series.highest && [series.lowest, series.highest] };
}

export function Charts(): ReactElement {
  const { parameters } = useRoute();
  const { node = "", maxima, table } = parameters;
  const group = chosen(GROUP_NAMES, parameters.group);
  const span = chosen(WINDOWS, parameters.window);
  const titles: Record<string, string> = GROUPS[group];
  const everyMs = parseDuration(span) > 600 ? 5 * POLL_MS : POLL_MS;
  const only = node === "" || node === CLUSTER ? undefined : node;
  const query = { names: Object.keys(titles).join(","), window: span, node: only, maxima: maxima !== undefined };
  const list = usePoll<SeriesList>(url("v1/cluster/series", query), everyMs);
  const events =
    usePoll<{ events: ClusterEvent[] }>(`v1/cluster/events?window=${span}&limit=50`, everyMs).data?.events ?? [];
  const names = (useHealth().data?.nodes ?? []).map(({ name }) => [name, name] as const);
  const [cursor, setCursor] = useState<number | null>(null);
  const zone = useStore(timeZone) ? "UTC" : "local";

  const describeCursor = ({ from_ms, step_ms }: SeriesList, at: number): string => {
    const near = events.filter((event) => Math.abs((event.at_ms - from_ms) / step_ms - at) <= 1.5);
    return [dateTime(from_ms + at * step_ms), ...near.map((event) => event.text)].join(" · ");
  };
  return (
    <>
      <PageHead title="Charts">
        <Choice
          label="Topic"
          value={group}
          options={GROUP_NAMES}
          onChange={(value) => setParameters({ group: value })}
        />
        <Choice
          label="Time range"
          value={span}
          options={WINDOWS}
          onChange={(value) => setParameters({ window: value })}
        />
        <Select
          label="Nodes"
          value={node}
          options={[["", "Each node"], [CLUSTER, "Whole cluster"], ...names]}
          onChange={(value) => setParameters({ node: value || undefined })}
        />
        <Toggle
          label="Maxima"
          isOn={maxima !== undefined}
          onChange={(isOn) => setParameters({ maxima: isOn ? "1" : undefined })}
        />
        <Toggle
          label="As tables"
          isOn={table !== undefined}
          onChange={(isOn) => setParameters({ table: isOn ? "1" : undefined })}
        />
      </PageHead>
      <Loaded from={list}>
        {(data) => (
          <>
            <p className="readout" role="status">
              {cursor !== null
                ? describeCursor(data, cursor)
                : data.series[0]?.highest && node !== CLUSTER
                  ? "A band spans all nodes, and its line is the most unusual node."
                  : `Point at a chart to read all of them. Ticks below the axis are events. Times are ${zone}.`}
            </p>
            <MissingNodes names={data.missing} note="The charts show the earlier values that other nodes have kept." />
            <div className="charts">
              {data.series.map((series) => {
                const title = titles[series.name] ?? series.name;
                const View = table === undefined ? Chart : ValuesTable;
                const shared = { fromMs: data.from_ms, stepMs: data.step_ms, events, cursor, onCursor: setCursor };
                return (
                  <Panel key={series.name} title={title}>
                    <View title={title} unit={series.unit} {...shared} {...linesOf(series, node)} />
                  </Panel>
                );
              })}
            </div>
          </>
        )}
      </Loaded>
      <Panel title="Events">
        <EventList events={events} />
      </Panel>
    </>
  );
}
