import { type ReactElement, useState } from "react";
import { post, url } from "../lib/api";
import { member } from "../lib/bytes";
import { type ClusterNode, type Keyspace, useHealth } from "../lib/cluster";
import { amount, commandLine, counted } from "../lib/format";
import { usePoll } from "../lib/resource";
import { setParameters, useRoute } from "../lib/router";
import { lacks, useCaller } from "../lib/session";
import { type Action, ActionButton } from "../ui/action";
import { Canvas, cellAt, shade, type Surface } from "../ui/canvas";
import { Choice, chosen, Empty, Loaded, PageHead, Panel, Select } from "../ui/layout";
import { Table } from "../ui/table";
import { Amount, ByteText, type Level, Mark } from "../ui/text";
import { progressOf } from "./node";
import { Ring } from "./ring";

interface Shard {
  id: number;
  keyspace: string;
  condition: keyof typeof CONDITIONS;
  leader: number;
  voters: number[];
  down: number[];
  bytes: number;
  keys: number;
  reads_per_second: number;
  writes_per_second: number;
  lag_entries: number;
}

interface Strip {
  name: string;
  conditions: string;
  values: number[];
}

/** The worst first, each with its letter in a strip. */
const CONDITIONS = {
  unavailable: { letter: "u", level: "problem", word: "No majority" },
  no_leader: { letter: "n", level: "problem", word: "No leader" },
  degraded: { letter: "d", level: "warning", word: "Degraded" },
  unknown: { letter: "?", level: "note", word: "No data" },
  healthy: { letter: ".", level: "healthy", word: "Healthy" },
} satisfies Record<string, { letter: string; level: Level; word: string }>;
const BY_SEVERITY = Object.values(CONDITIONS);
const MEASURES = [
  ["none", "Health"],
  ["load", "Load"],
  ["size", "Size"],
  ["leader", "Leader"],
] as const;
type Measure = (typeof MEASURES)[number][0];
const ORDERS = [
  ["condition", "Problems first"],
  ["key", "By key"],
  ["load", "Busiest first"],
  ["size", "Largest first"],
  ["lag", "Most lag first"],
] as const;
const PAGE_ROWS = 25;
const STRIPS_MAX = 20;

type NameOf = (id: number) => string;

function describeValue(value: number, measure: Measure, nameOf: NameOf): string {
  if (measure === "leader") {
    return value === 0 ? "" : nameOf(value);
  }
  if (measure === "size") {
    return value === 0 ? "< 1 MiB" : amount(value * 2 ** 20, "bytes");
  }
  return measure === "load" ? amount(value, "per_second") : "";
}

/** Where several shards share a cell, the worst condition and the highest value are shown. */
function drawStrip(surface: Surface, strip: Strip, measure: Measure, highest: number, nameOf: NameOf): void {
  const { context, width, height, color } = surface;
  const count = strip.conditions.length;
  const cells = Math.min(count, Math.floor(width / 2));
  const cellWidth = width / cells;
  const gap = cellWidth >= 6 ? 2 : 0;
  for (let cell = 0; cell < cells; cell++) {
    const [first = 0, end] = [cell, cell + 1].map((at) => Math.floor((at * count) / cells));
    const letters = strip.conditions.slice(first, end);
    const { level, word } = BY_SEVERITY.find(({ letter }) => letters.includes(letter)) ?? CONDITIONS.unknown;
    const value = Math.max(0, ...strip.values.slice(first, end));
    const strength = measure === "leader" ? ((value * 0.38) % 1) * 0.9 + 0.1 : shade(value, 1, highest);
    const x = cell * cellWidth;
    context.fillStyle = color(level === "healthy" ? "accent" : level === "note" ? "muted" : level);
    context.globalAlpha = level === "healthy" ? (measure === "none" ? 0.25 : Math.max(0.06, strength)) : 1;
    context.fillRect(x, 0, cellWidth - gap, height);
    const label = level === "healthy" && measure !== "none" ? describeValue(value, measure, nameOf) : word;
    if (cellWidth > 40 && context.measureText(label).width + 16 < cellWidth) {
      context.fillStyle = color(context.globalAlpha > 0.6 ? "panel" : "text");
      context.globalAlpha = 1;
      context.fillText(label, x + 8, height / 2 + 4);
    }
  }
}

function StripRow(props: { strip: Strip; measure: Measure; highest: number; nameOf: NameOf }): ReactElement {
  const { strip, measure, highest, nameOf } = props;
  const [pointed, setPointed] = useState<number>();
  const count = strip.conditions.length;
  const describe = (at: number): string => {
    const word = BY_SEVERITY.find(({ letter }) => letter === strip.conditions[at])?.word ?? "";
    return `${at + 1} of ${count}: ${word} ${describeValue(strip.values[at] ?? 0, measure, nameOf)}`;
  };
  const troubled = strip.conditions.replace(/[.?]/g, "").length;
  return (
    <div className="strip">
      <div className="tile-head">
        <b>{strip.name}</b>
        <span className="small muted">
          {pointed === undefined ? counted(count, "shard") : describe(pointed)}
          {pointed === undefined && troubled > 0 && `, ${troubled} with a problem`}
        </span>
      </div>
      <Canvas
        label={`The shards of ${strip.name} in key order. The table below lists them.`}
        draw={(surface) => drawStrip(surface, strip, measure, highest, nameOf)}
        onPointerMove={(event) => setPointed(cellAt(event, count)[0])}
        onPointerLeave={() => setPointed(undefined)}
        onClick={(event) =>
          setParameters({ keyspace: strip.name, node: undefined, sort: "key", offset: String(cellAt(event, count)[0]) })
        }
      />
    </div>
  );
}

function Bound({ shard, name }: { shard: Shard; name: "start" | "end" }): ReactElement {
  const bytes = member(shard, name);
  if (bytes) {
    return <ByteText bytes={bytes} limit={32} />;
  }
  return <span className="muted">{bytes === undefined ? "hidden" : name === "start" ? "first" : "last"}</span>;
}

function Replicas({ shard, nameOf }: { shard: Shard; nameOf: NameOf }): ReactElement {
  return (
    <span className="replicas">
      {shard.voters.map((id) =>
        shard.down.includes(id) ? (
          <Mark key={id} level="problem">
            {nameOf(id)} down
          </Mark>
        ) : (
          <span key={id}>
            <i className={id === shard.leader ? "square leader" : "square"} /> {nameOf(id)}
            {id === shard.leader && <span className="hidden"> leads</span>}
          </span>
        ),
      )}
    </span>
  );
}

const AUTOMATIC = "(let the cluster choose)";

function leadAction({ id, voters }: Shard, nameOf: NameOf): Action {
  return {
    title: `Choose the leader of shard ${id}`,
    fields: [{ name: "node", label: "Leader", options: [...voters.map(nameOf), AUTOMATIC] }],
    command: (entered) =>
      commandLine(
        "kvstore",
        "move-leader",
        entered("node") === AUTOMATIC ? "--automatic" : entered("node"),
        "--shard",
        String(id),
      ),
    submitLabel: "Set the leader",
    run: async (entered) => {
      const body = entered("node") === AUTOMATIC ? { automatic: true } : { node: entered("node") };
      return progressOf(await post(`v1/cluster/shards/${id}/leader?wait=5s`, body));
    },
  };
}

function moveAction({ id, voters }: Shard, targets: ClusterNode[], nameOf: NameOf): Action {
  return {
    title: `Move a replica of shard ${id}`,
    fields: [
      { name: "from", label: "From", options: voters.map(nameOf) },
      { name: "to", label: "To", options: targets.map((node) => node.name) },
    ],
    command: (entered) =>
      commandLine("kvstore", "shard", "move", String(id), "--from", entered("from"), "--to", entered("to")),
    submitLabel: "Move",
    run: async (entered) =>
      progressOf(await post(`v1/cluster/shards/${id}/move?wait=5s`, { from: entered("from"), to: entered("to") })),
  };
}

function ShardTable({
  shards,
  nodes,
  nameOf,
}: {
  shards: Shard[];
  nodes: ClusterNode[];
  nameOf: NameOf;
}): ReactElement {
  const missing = lacks(useCaller(), "operate");
  const buttons = (shard: Shard): ReactElement => {
    const targets = nodes.filter((node) => !shard.voters.includes(node.id));
    return (
      <>
        <ActionButton className="quiet" lacks={missing} action={() => leadAction(shard, nameOf)}>
          Leader…
        </ActionButton>
        {targets.length > 0 && (
          <ActionButton className="quiet" lacks={missing} action={() => moveAction(shard, targets, nameOf)}>
            Move…
          </ActionButton>
        )}
      </>
    );
  };
  return (
    <Table
      label="Shards"
      rows={shards}
      idOf={(shard) => shard.id}
      columns={[
        { title: "ID", kind: "number", cell: (shard) => shard.id },
        {
          title: "State",
          cell: ({ condition }) => <Mark level={CONDITIONS[condition].level}>{CONDITIONS[condition].word}</Mark>,
        },
        { title: "Keyspace", cell: (shard) => shard.keyspace },
        {
          title: "Key range",
          cell: (shard) => (
            <>
              <Bound shard={shard} name="start" /> – <Bound shard={shard} name="end" />
            </>
          ),
        },
        { title: "Replicas", cell: (shard) => <Replicas shard={shard} nameOf={nameOf} /> },
        { title: "Keys", kind: "number", cell: (shard) => <Amount value={shard.keys} /> },
        { title: "Size", kind: "number", cell: (shard) => <Amount value={shard.bytes} unit="bytes" /> },
        {
          title: "Reads",
          kind: "number",
          cell: (shard) => <Amount value={shard.reads_per_second} unit="per_second" />,
        },
        {
          title: "Writes",
          kind: "number",
          cell: (shard) => <Amount value={shard.writes_per_second} unit="per_second" />,
        },
        { title: "Lag", kind: "number", cell: (shard) => <Amount value={shard.lag_entries} /> },
        { title: "Actions", kind: "buttons", cell: buttons },
      ]}
    />
  );
}

export function Shards(): ReactElement {
  const { parameters } = useRoute();
  const { keyspace, node } = parameters;
  const measure = chosen(MEASURES, parameters.color);
  const sort = chosen(ORDERS, parameters.sort);
  const offset = Math.max(0, parseInt(parameters.offset ?? "") || 0);
  const map = usePoll<{ keyspaces: Strip[] }>(`v1/cluster/health/map?measure=${measure}`);
  const list = usePoll<{ count: number; shards: Shard[] }>(
    url("v1/cluster/health/shards", { keyspace, node, sort, offset, limit: PAGE_ROWS }),
  );
  const keyspaces = usePoll<{ keyspaces: Keyspace[] }>("v1/keyspaces", 30_000).data?.keyspaces ?? [];
  const nodes = useHealth().data?.nodes ?? [];
  const nameOf: NameOf = (id) => nodes.find((each) => each.id === id)?.name ?? `node ${id}`;
  const filter = (name: string) => (value: string) => setParameters({ [name]: value || undefined, offset: undefined });
  const optionsOf = (all: string, items: { name: string }[]): [string, string][] => [
    ["", all],
    ...items.map(({ name }): [string, string] => [name, name]),
  ];
  const strips = (map.data?.keyspaces ?? []).filter((strip) => !keyspace || strip.name === keyspace);
  const highest = strips.reduce((top, strip) => strip.values.reduce((a, b) => Math.max(a, b), top), 2);
  const count = list.data?.count ?? 0;
  const turnTo = (to: number) => () => setParameters({ offset: to > 0 ? String(to) : undefined });

  return (
    <>
      <PageHead title="Shards">
        <Select
          label="Keyspace"
          value={keyspace ?? ""}
          options={optionsOf("All keyspaces", map.data?.keyspaces ?? [])}
          onChange={filter("keyspace")}
        />
      </PageHead>
      <Panel
        title="In key order"
        tools={
          <Choice
            label="Color by"
            value={measure}
            options={MEASURES}
            onChange={(value) => setParameters({ color: value })}
          />
        }
      >
        <Loaded from={map}>
          {() =>
            strips
              .slice(0, STRIPS_MAX)
              .map((strip) => <StripRow key={strip.name} {...{ strip, measure, highest, nameOf }} />)
          }
        </Loaded>
        {strips.length > STRIPS_MAX && (
          <p className="notice">Choose a keyspace to see one of the other {strips.length - STRIPS_MAX}.</p>
        )}
      </Panel>
      <Panel
        title={
          count > PAGE_ROWS || offset > 0
            ? `Shards ${offset + 1} to ${Math.min(count, offset + PAGE_ROWS)} of ${count}`
            : counted(count, "shard")
        }
        tools={
          <>
            <Select label="Node" value={node ?? ""} options={optionsOf("All nodes", nodes)} onChange={filter("node")} />
            <Select label="Order" value={sort} options={ORDERS} onChange={filter("sort")} />
            <button type="button" disabled={offset === 0} onClick={turnTo(offset - PAGE_ROWS)}>
              Previous
            </button>
            <button type="button" disabled={offset + PAGE_ROWS >= count} onClick={turnTo(offset + PAGE_ROWS)}>
              Next
            </button>
          </>
        }
      >
        <Loaded from={list}>
          {({ shards }) =>
            shards.length > 0 ? <ShardTable {...{ shards, nodes, nameOf }} /> : <Empty>No shard matches.</Empty>
          }
        </Loaded>
      </Panel>
      {keyspaces
        .filter((each) => each.replication === "quorum" && !keyspace)
        .slice(0, STRIPS_MAX)
        .map(({ name }) => (
          <Ring key={name} keyspace={name} />
        ))}
    </>
  );
}
