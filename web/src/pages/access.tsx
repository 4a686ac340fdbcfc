import { type ReactElement, useState } from "react";
import { post, request, url } from "../lib/api";
import { fromText } from "../lib/bytes";
import { counted, dateTime, serverNow } from "../lib/format";
import { useGet, useSettled } from "../lib/resource";
import { setParameters, useRoute } from "../lib/router";
import { grantedRanges, lacks, type Permission, useCaller } from "../lib/session";
import { type Action, ActionButton } from "../ui/action";
import { Choice, chosen, Empty, Facts, Loaded, MissingNodes, PageHead, Panel } from "../ui/layout";
import { Table } from "../ui/table";
import { ByteText, Mark, Time } from "../ui/text";
import { KeyRange } from "./heat";
import { ApiKeys, Roles, Users } from "./users";

interface AuditLogs {
  nodes: { name: string; line_count: number; lines: string[]; error?: string }[];
  missing: string[];
}

interface AuditRecord {
  node: string;
  ts: number;
  event: string;
  user?: string;
  address?: string;
  action?: string;
  keyspace?: string;
}

const AUDIT_ROWS_MAX = 200;
const EXPIRY_WARNING_MS = 14 * 86_400_000;

function Certificates(): ReactElement {
  const list = useGet<{ nodes: { name: string; certificate: string; fingerprint: string; expires_ms: number }[] }>(
    "v1/certificates",
  );
  const rotate = (): Action => ({
    title: "Replace the certificates of the nodes",
    text: "The cluster's CA signs new ones, and stays the same. Clients need no change.",
    command: () => "kvstore cert rotate",
    submitLabel: "Replace",
    run: () => post("v1/certificates/rotate", { step: "nodes" }).then(() => undefined),
  });
  const expiry = (ms: number): ReactElement | string =>
    ms === 0 ? (
      "–"
    ) : ms < serverNow() + EXPIRY_WARNING_MS ? (
      <Mark level="warning">soon: {dateTime(ms)}</Mark>
    ) : (
      dateTime(ms)
    );
  return (
    <Panel
      title="Certificates of the nodes"
      tools={
        <ActionButton lacks={lacks(useCaller(), "secure")} action={rotate}>
          Replace…
        </ActionButton>
      }
    >
      <Loaded from={list}>
        {({ nodes }) => (
          <Table
            label="Certificates"
            rows={nodes}
            columns={[
              { title: "Node", cell: (node) => node.name },
              { title: "Issued by", cell: (node) => node.certificate },
              { title: "Expires", cell: (node) => expiry(node.expires_ms) },
              { title: "SHA-256", kind: "wide", cell: (node) => <code>{node.fingerprint}</code> },
            ]}
          />
        )}
      </Loaded>
    </Panel>
  );
}

function recordsOf({ nodes }: AuditLogs): AuditRecord[] {
  const parse = (line: string, node: string): AuditRecord => {
    try {
      return { ...(JSON.parse(line) as AuditRecord), node };
    } catch {
      return { node, ts: serverNow(), event: "unreadable", action: line };
    }
  };
  const all = nodes.flatMap(({ name, lines }) => lines.map((line) => parse(line, name)));
  return all.sort((one, other) => other.ts - one.ts).slice(0, AUDIT_ROWS_MAX);
}

function AuditChecks({ logs, onlyErrors = false }: { logs: AuditLogs; onlyErrors?: boolean }): ReactElement {
  return (
    <>
      {logs.nodes
        .filter(({ error }) => error ?? !onlyErrors)
        .map(({ name, line_count, error }) => (
          <p key={name}>
            <Mark level={error ? "problem" : "healthy"}>
              {name}: {error ?? `${counted(line_count, "record")}, unchanged`}
            </Mark>
          </p>
        ))}
      <MissingNodes names={logs.missing} />
    </>
  );
}

function Audit(): ReactElement {
  const [user, setUser] = useState("");
  const options = { timeoutMs: 40_000 };
  const logs = useGet<AuditLogs>(url("v1/cluster/audit", { user: useSettled(user.trim(), 400) || undefined }), {
    keepsPrevious: true,
  });
  const verify = (): Action => ({
    title: "Verify the audit logs",
    text: "Each node checks that no record of its log was changed or removed.",
    command: () => "kvstore audit verify",
    submitLabel: "Verify",
    run: async () => <AuditChecks logs={await request("v1/cluster/audit/verify", options)} />,
  });
  const text = (value = ""): ReactElement => <ByteText bytes={fromText(value)} />;
  const tools = (
    <>
      <input
        aria-label="Only this user"
        placeholder="Only this user"
        value={user}
        onChange={(event) => setUser(event.target.value)}
      />
      <button type="button" onClick={logs.reload}>
        Refresh
      </button>
      <ActionButton action={verify}>Verify…</ActionButton>
    </>
  );
  return (
    <Panel title="Newest records of all nodes" tools={tools}>
      <Loaded from={logs}>
        {(data) => (
          <>
            <AuditChecks logs={data} onlyErrors />
            <Table
              label="Audit records"
              rows={recordsOf(data)}
              columns={[
                { title: "Time", cell: (record) => <Time ms={record.ts} /> },
                { title: "Node", cell: (record) => record.node },
                {
                  title: "Event",
                  cell: ({ event }) => (event === "refusal" ? <Mark level="warning">refusal</Mark> : event),
                },
                { title: "User", cell: (record) => text(record.user) },
                { title: "From", cell: (record) => record.address },
                { title: "Keyspace", cell: (record) => text(record.keyspace) },
                { title: "Action", kind: "wide", cell: (record) => text(record.action) },
              ]}
            />
          </>
        )}
      </Loaded>
    </Panel>
  );
}

function OwnPermissions(): ReactElement {
  const caller = useCaller();
  const rows = Object.keys(caller.keyspaces ?? {}).flatMap((keyspace) =>
    (["list", "read", "write", "link"] as const).flatMap((permission) =>
      grantedRanges(caller, permission, keyspace).map(([from, to]) => ({ keyspace, permission, from, to })),
    ),
  );
  return (
    <Panel title="Your permissions">
      <Facts
        items={[
          ["User", caller.user || "anonymous"],
          ["On the cluster", caller.permissions.join(", ") || "none"],
        ]}
      />
      <Table
        label="Your permissions on keys"
        rows={rows}
        columns={[
          { title: "Keyspace", cell: (row) => row.keyspace },
          { title: "Permission", cell: (row) => row.permission },
          { title: "Keys", kind: "wide", cell: (row) => (row.from || row.to ? <KeyRange {...row} /> : "all") },
        ]}
      />
    </Panel>
  );
}

const TABS = [
  ["users", "Users"],
  ["roles", "Roles"],
  ["keys", "API keys"],
  ["certificates", "Certificates"],
  ["audit", "Audit"],
  ["own", "You"],
] as const;
const VIEWS: Record<(typeof TABS)[number][0], [() => ReactElement, Permission?]> = {
  users: [Users, "audit"],
  roles: [Roles, "audit"],
  keys: [ApiKeys, "audit"],
  certificates: [Certificates, "observe"],
  audit: [Audit, "audit"],
  own: [OwnPermissions],
};

export function Access(): ReactElement {
  const caller = useCaller();
  const tab = chosen(TABS, useRoute().parameters.tab ?? (lacks(caller, "audit") && "own"));
  const [View, needed] = VIEWS[tab];
  if (!caller.secured) {
    return (
      <>
        <PageHead title="Access" />
        <Panel title="Not secured">
          <Empty command="kvstore security enable">
            Anybody who can reach this cluster can read and change all its data. This command creates an administrator
            and turns on TLS. It locks no client out until you run <code>kvstore security require</code>.
          </Empty>
        </Panel>
      </>
    );
  }
  return (
    <>
      <PageHead title="Access">
        <Choice label="Topic" value={tab} options={TABS} onChange={(value) => setParameters({ tab: value }, true)} />
      </PageHead>
      {needed && lacks(caller, needed) ? <Empty>This needs the permission '{needed}'.</Empty> : <View />}
    </>
  );
}
