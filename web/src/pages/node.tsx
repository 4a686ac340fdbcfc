// The details of one node, its log, and the changes of its membership.
import { type ReactElement, type ReactNode, useState } from "react";
import { request } from "../lib/api";
import { fromText } from "../lib/bytes";
import type { ClusterNode, Finding } from "../lib/cluster";
import { amount, commandLine, duration, sentence } from "../lib/format";
import { useGet } from "../lib/resource";
import { link } from "../lib/router";
import { lacks, useCaller } from "../lib/session";
import { type Action, ActionButton, GuardedButton } from "../ui/action";
import { Dialog, Facts, Loaded } from "../ui/layout";
import { Amount, ByteText, Mark } from "../ui/text";
import { Findings } from "./findings";

const CHANGES = {
  drain: "Other nodes take over the leadership of its shards. It keeps its replicas, and can then be restarted.",
  undrain: "It may lead shards again.",
  decommission: "All its replicas move to other nodes, and it then leaves the cluster permanently.",
  recommission: "Its decommissioning is cancelled.",
  promote: "It may get replicas from now on.",
  remove: "It leaves the cluster permanently, and other nodes rebuild its replicas. Use this only if it is lost.",
};
type Change = keyof typeof CHANGES;

const pathOf = (node: ClusterNode): string => `v1/cluster/members/${encodeURIComponent(node.name)}`;

export function diskPercent({ disk_bytes, disk_free_bytes = 0 }: ClusterNode): number | undefined {
  return disk_bytes ? Math.round(100 * (1 - disk_free_bytes / disk_bytes)) : undefined;
}

/** What is left of a change that continues in the background; nothing if it is done. */
export function progressOf({ done, left }: { done: boolean; left: string[] }): ReactNode {
  return done ? undefined : <p>The change has started, and continues. {left.slice(0, 5).map(sentence).join(" ")}</p>;
}

async function previewStop(node: ClusterNode): Promise<ReactNode> {
  const { reasons } = await request<{ reasons: string[] }>(`${pathOf(node)}/stoppable`);
  return (
    <p className="notice">
      <Mark level={reasons.length > 0 ? "warning" : "healthy"}>
        {reasons.length > 0 ? `Stopping ${node.name} now is not safe.` : `${node.name} can stop safely.`}
      </Mark>{" "}
      {reasons.slice(0, 5).map(sentence).join(" ")}
    </p>
  );
}

function changeAction(node: ClusterNode, change: Change): Action {
  const verb = sentence(change).slice(0, -1);
  const isPermanent = change === "decommission" || change === "remove";
  return {
    title: `${verb} ${node.name}`,
    text: CHANGES[change],
    command: () =>
      commandLine("kvstore", change === "promote" || change === "remove" ? "member" : "node", change, node.name),
    confirmation: isPermanent ? node.name : undefined,
    preview: isPermanent || change === "drain" ? () => previewStop(node) : undefined,
    submitLabel: verb,
    run: async () => {
      const [method, suffix] = change === "remove" ? ["DELETE", ""] : ["POST", `/${change}`];
      return progressOf(await request(`${pathOf(node)}${suffix}?wait=5s`, { method }));
    },
  };
}

function changesFor(node: ClusterNode): Change[] {
  const promotion: Change[] = node.learner ? ["promote"] : [];
  if (node.liveness !== "alive") {
    // The server refuses to remove a node that is only suspected.
    return node.liveness === "dead" ? ["remove"] : [];
  }
  if (node.state === "decommissioning") {
    return ["recommission"];
  }
  return [...promotion, node.state === "draining" ? "undrain" : "drain", "decommission"];
}

function logLine(line: string): string {
  try {
    const { ts, level, msg, ...fields } = JSON.parse(line) as Record<string, unknown>;
    const rest = Object.entries(fields).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
    return [String(ts), String(level).padEnd(5), String(msg), ...rest].join(" ");
  } catch {
    return line;
  }
}

function NodeLog({ node }: { node: ClusterNode }): ReactElement {
  const log = useGet<{ log: string }>(`${pathOf(node)}/log`, { isManual: true });
  return (
    <Loaded from={log}>
      {({ log: text }) => (
        <pre className="value log" role="group" aria-label="Log, the newest line first" tabIndex={0}>
          <ByteText
            bytes={fromText(text.trim().split("\n").reverse().map(logLine).join("\n"))}
            limit={Infinity}
            keepsLines
          />
        </pre>
      )}
    </Loaded>
  );
}

export function NodeDialog(props: { node: ClusterNode; findings: Finding[]; onClose: () => void }): ReactElement {
  const { node, findings, onClose } = props;
  const missing = lacks(useCaller(), "operate");
  const [logLoads, setLogLoads] = useState(0);
  const used = diskPercent(node);
  return (
    <Dialog title={`Node ${node.name}`} onClose={onClose} isWide>
      {findings.length > 0 && <Findings findings={findings} />}
      <Facts
        items={[
          ["State", node.liveness === "alive" ? node.state : <Mark level="problem">not responding</Mark>],
          ["Zone", node.zone || "none"],
          ["Version", node.version ?? "no data"],
          ["Running for", node.uptime_seconds === undefined ? "no data" : duration(node.uptime_seconds * 1000)],
          [
            "Shards",
            <a href={link("shards", { node: node.name })}>{`leads ${node.leaders}, follows ${node.followers}`}</a>,
          ],
          ["Requests", <Amount value={node.requests_per_second} unit="per_second" />],
          ["Memory", <Amount value={node.memory_bytes} unit="bytes" />],
          [
            "Disk",
            used === undefined ? "no data" : `${used} % used, ${amount(node.disk_free_bytes ?? 0, "bytes")} free`,
          ],
          ["HTTP", node.http],
          ["Redis", node.resp],
          ["History", <a href={link("charts", { node: node.name })}>charts of {node.name}</a>],
        ]}
      />
      <div className="buttons">
        <GuardedButton lacks={missing} onClick={() => setLogLoads(logLoads + 1)}>
          {logLoads > 0 ? "Reload the log" : "Show the log"}
        </GuardedButton>
        {changesFor(node).map((change) => (
          <ActionButton key={change} lacks={missing} action={() => changeAction(node, change)}>
            {sentence(change).slice(0, -1)}…
          </ActionButton>
        ))}
      </div>
      {node.liveness === "suspected" && <p className="muted">It can be removed once it is declared dead.</p>}
      {logLoads > 0 && <NodeLog key={logLoads} node={node} />}
    </Dialog>
  );
}
