import { type ReactElement, useState } from "react";
import { type ClusterEvent, type ClusterNode, type Health, type SeriesList, useHealth } from "../lib/cluster";
import { counted } from "../lib/format";
import { usePoll } from "../lib/resource";
import { link, linkWith, setParameters, useRoute } from "../lib/router";
import { lastValue, Sparkline } from "../ui/chart";
import { Empty, Loaded, Panel } from "../ui/layout";
import { Amount, type Level, Mark, Time } from "../ui/text";
import { type HotKey, SeenKeyLink } from "./activity";
import { Findings } from "./findings";
import { diskPercent, NodeDialog } from "./node";

const TILES_MAX = 24;
const SQUARES_MAX = 36;
/** From this share of the requests, and this rate, the hottest key is named. */
const HOT_PERCENT = 5;
const HOT_PER_SECOND = 5;
/** A node reports these when another one is down, so they do not mark it then. */
const CONSEQUENCES = ["KvstoreUnderReplicated", "KvstoreShardWithoutLeader"];
const FIGURES = {
  requests: "Requests",
  latency_p99: "Latency, p99",
  server_errors: "Server errors",
  disk_used: "Fullest disk",
};

function HottestKey(): ReactElement {
  const top = usePoll<{ keys: HotKey[] }>("v1/activity/hot").data?.keys[0];
  const isHot = top && top.percent >= HOT_PERCENT && top.reads_per_second + top.writes_per_second >= HOT_PER_SECOND;
  return (
    <p className="readout">
      {isHot ? (
        <>
          The hottest key is <SeenKeyLink item={top} />, with <Amount value={top.percent} unit="percent" /> of the
          requests. <a href={link("activity")}>See the activity</a>.
        </>
      ) : (
        "No key is hot."
      )}
    </p>
  );
}

function Figures({ nodes }: Health): ReactElement {
  const fullest = [...nodes].sort((one, other) => (diskPercent(other) ?? -1) - (diskPercent(one) ?? -1))[0];
  const { data } = usePoll<SeriesList>(`v1/cluster/series?window=2m&names=${Object.keys(FIGURES).join(",")}`);
  return (
    <div className="figures">
      {Object.entries(FIGURES).map(([name, title]) => {
        const series = data?.series.find((each) => each.name === name);
        return (
          <a key={name} className="panel figure" href={link("charts")}>
            <span className="muted">
              {title}
              {name === "disk_used" && fullest && `: ${fullest.name}`}
            </span>
            <span className="large">
              <Amount value={series && lastValue(series.cluster)} unit={series?.unit} />
            </span>
            <Sparkline values={series?.cluster ?? []} unit={series?.unit} />
          </a>
        );
      })}
    </div>
  );
}

/** Filled squares are leaders and hollow ones followers. With many shards, they show the proportion. */
function Squares({ leaders, followers }: ClusterNode): ReactElement {
  const count = Math.min(SQUARES_MAX, leaders + followers);
  const filled = Math.ceil((count * leaders) / Math.max(1, leaders + followers));
  return (
    <span className="squares" aria-hidden="true">
      {Array.from({ length: count }, (_, at) => (
        <i key={at} className={at < filled ? "square leader" : "square"} />
      ))}
    </span>
  );
}

function stateOf(node: ClusterNode, health: Health): [Level, string] | undefined {
  const ignored = health.nodes.some((each) => each.liveness !== "alive") ? CONSEQUENCES : [];
  const findings = health.findings.filter(
    (each) => each.node === node.name && each.severity !== "note" && !ignored.includes(each.runbook),
  );
  const finding = findings[0];
  if (node.liveness !== "alive") {
    return ["problem", "Not responding"];
  }
  if (findings.some((each) => each.runbook === "KvstoreStorageFull") && finding?.severity !== "problem") {
    return ["warning", "Disk nearly full"];
  }
  if (finding) {
    return [finding.severity, finding.severity === "problem" ? "Problem" : "Warning"];
  }
  if (node.version === undefined) {
    return ["note", "No data"];
  }
  return node.state !== "active" || node.learner ? ["note", node.learner ? "learner" : node.state] : undefined;
}

function Usage({ node }: { node: ClusterNode }): ReactElement {
  if (node.version === undefined) {
    return <span className="small muted">no data on its requests and disk</span>;
  }
  const used = diskPercent(node);
  return (
    <>
      <span className="tile-head small">
        <span className="muted">requests of its clients</span>
        <Amount value={node.requests_per_second} unit="per_second" />
      </span>
      {used === undefined ? (
        <span className="small muted">no data on its disk</span>
      ) : (
        <span className="tile-head small">
          <span className="muted">
            disk <Amount value={used} unit="percent" /> full
          </span>
          <span>
            <Amount value={node.disk_free_bytes} unit="bytes" /> <span className="muted">free</span>
          </span>
        </span>
      )}
    </>
  );
}

function Nodes({ health }: { health: Health }): ReactElement {
  const [pointed, setPointed] = useState<ClusterNode>();
  const isCompact = health.nodes.length > TILES_MAX;
  const zones = [...new Set(health.nodes.map((node) => node.zone))].sort();
  const tile = (node: ClusterNode): ReactElement => {
    const [level, word] = stateOf(node, health) ?? [];
    return (
      <a
        key={node.id}
        href={linkWith({ node: node.name })}
        className={`tile ${level ?? ""} ${pointed?.peers?.includes(node.id) ? "peer" : ""}`}
        title={isCompact ? `${node.name} ${word ?? ""}` : undefined}
        onPointerEnter={() => setPointed(node)}
        onPointerLeave={() => setPointed(undefined)}
        onFocus={() => setPointed(node)}
        onBlur={() => setPointed(undefined)}
      >
        <span className="tile-head">
          <b>{node.name}</b>
          {level && <Mark level={level}>{word}</Mark>}
        </span>
        {!isCompact && (
          <>
            <Squares {...node} />
            <span className="small muted">
              leads {node.leaders}, follows {node.followers}
            </span>
            <Usage node={node} />
          </>
        )}
      </a>
    );
  };
  return (
    <div className={zones.length > 1 ? "zones" : undefined}>
      {zones.map((zone) => (
        <div key={zone}>
          {zones.some(Boolean) && <h3>{zone ? `Zone ${zone}` : "No zone"}</h3>}
          <div className={isCompact ? "tiles compact" : "tiles"}>
            {health.nodes.filter((node) => node.zone === zone).map(tile)}
          </div>
        </div>
      ))}
    </div>
  );
}

export function EventList({ events }: { events: ClusterEvent[] }): ReactElement {
  if (events.length === 0) {
    return <Empty>Nothing has happened in this time.</Empty>;
  }
  return (
    <ol className="events">
      {events.map((event, at) => (
        <li key={at}>
          <span className="muted">
            <Time ms={event.at_ms} />
          </span>
          {event.problem ? <Mark level="warning">{event.text}</Mark> : <span>{event.text}</span>}
        </li>
      ))}
    </ol>
  );
}

export function Overview(): ReactElement {
  const { data: health, error } = useHealth();
  const events = usePoll<{ events: ClusterEvent[] }>("v1/cluster/events?limit=12");
  const name = useRoute().parameters.node;
  const node = health?.nodes.find((each) => each.name === name);
  if (!health) {
    return <h1 className="summary muted">{error ? "The state of the cluster is unknown." : "Loading…"}</h1>;
  }
  const legend = (
    <span className="small muted">
      <i className="square leader" /> leader &ensp;
      <i className="square" /> follower
    </span>
  );
  return (
    <>
      <h1 className={error ? "summary stale" : "summary"}>
        <Mark level={error ? "note" : health.health}>
          {error && "Last known state – "}
          {health.summary}
        </Mark>
      </h1>
      <Figures {...health} />
      <HottestKey />
      {health.findings.length > 0 && (
        <Panel title="Findings" tools={<code className="muted">kvstore doctor</code>}>
          <Findings findings={health.findings} />
          {health.finding_count > health.findings.length && (
            <p className="notice">{counted(health.finding_count - health.findings.length, "finding")} are not shown.</p>
          )}
        </Panel>
      )}
      <Panel title={counted(health.nodes.length, "node")} tools={legend}>
        <Nodes health={health} />
        {health.nodes.some((each) => each.liveness === "alive" && each.version === undefined) && (
          <p className="notice">
            Other nodes send data once the upgrade is finalized with <code>kvstore cluster upgrade</code>.
          </p>
        )}
      </Panel>
      <Panel title="Recent events">
        <Loaded from={events}>{(data) => <EventList events={data.events} />}</Loaded>
      </Panel>
      {node && (
        <NodeDialog
          key={node.id}
          node={node}
          findings={health.findings.filter((finding) => finding.node === node.name)}
          onClose={() => setParameters({ node: undefined })}
        />
      )}
    </>
  );
}
