import type { ReactElement, ReactNode } from "react";
import { post, request } from "../lib/api";
import { escaped, parseEscaped } from "../lib/bytes";
import { commandLine, dateTime, duration, flag, sentence, time, withTimeZone } from "../lib/format";
import { useLoad, usePoll } from "../lib/resource";
import { lacks, useCaller } from "../lib/session";
import { type Action, ActionButton, type Entered, type Field, GuardedButton, openAction, Secret } from "../ui/action";
import { Empty, Facts, Loaded, PageHead, Panel } from "../ui/layout";
import { Table } from "../ui/table";
import { Amount, type Level, Mark, Prose, Time } from "../ui/text";

interface Job {
  id: string;
  kind: string;
  state: "running" | "done" | "failed" | "cancelled";
  name: string;
  keyspace: string;
  as: string;
  bytes_done: number;
  bytes_total: number;
  notes: string[];
  trouble?: { detail: string };
}

interface Status {
  url: string;
  encrypted: boolean;
  archived_ms: number;
  now_ms: number;
  gaps: number;
  trouble: string;
  schedule?: { every: string; keep: string };
  jobs: Job[];
}

interface Span {
  keyspace: string;
  from_ms: number;
  to_ms: number;
  bases_only: boolean;
  end: string;
}

interface Listing {
  bytes: number;
  now_ms: number;
  spans: Span[];
  named: { name: string; time_ms: number }[];
}

const PATH = "v1/admin/backup";
const JOB_LEVELS: Record<Job["state"], Level> = {
  running: "note",
  done: "healthy",
  failed: "problem",
  cancelled: "note",
};

/** An action whose fields are the members of the request. The field `argument` is no flag. */
function simpleAction(step: string, title: string, fields: Field[] = [], argument?: string): Action {
  const given = (entered: Entered): [string, string][] =>
    fields.map(({ name }): [string, string] => [name, entered(name).trim()]).filter(([, value]) => value);
  return {
    title,
    fields,
    command: (entered) =>
      commandLine(
        "kvstore",
        "backup",
        step,
        ...given(entered).flatMap(([name, value]) => (name === argument ? [value] : [`--${name}`, value])),
      ),
    submitLabel: title.split(" ")[0] ?? "",
    run: async (entered): Promise<ReactNode> => {
      const { recovery_key } = await post<{ recovery_key?: string }>(
        `${PATH}/${step}`,
        Object.fromEntries(given(entered)),
      );
      return recovery_key && <Secret label="recovery key" text={recovery_key} />;
    },
  };
}

const initAction = (): Action =>
  simpleAction(
    "init",
    "Choose the repository",
    [
      { name: "url", label: "A directory on the nodes, or an S3 bucket", hint: "s3://bucket/prefix" },
      { name: "key", label: "Encryption key", hint: "file:/etc/kvstore/backup.key", isOptional: true },
    ],
    "url",
  );

const startAction = ({ schedule }: Status): Action =>
  simpleAction("start", "Schedule continuous backups", [
    { name: "every", label: "Time between full backups", initial: schedule?.every ?? "24h" },
    { name: "keep", label: "How far back you can restore", initial: schedule?.keep ?? "30d" },
  ]);

const createAction = (): Action =>
  simpleAction(
    "create",
    "Create a backup",
    [{ name: "name", label: "Name, to keep it until you delete it", isOptional: true }],
    "name",
  );

function deleteAction(name: string): Action {
  return {
    title: `Delete the backup ${name}`,
    confirmation: name,
    command: () => commandLine("kvstore", "backup", "delete", name),
    submitLabel: "Delete",
    run: () => post(`${PATH}/delete`, { name }).then(() => undefined),
  };
}

function restoreAction(keyspaces: string[], keyspace: string, point: { name: string } | { ms?: number }): Action {
  const name = "name" in point ? point.name : undefined;
  const timeField: Field[] =
    "name" in point
      ? []
      : [
          {
            name: "time",
            label: "Time",
            initial: point.ms ? dateTime(point.ms) : "",
            hint: "the newest, or 10m ago",
            isOptional: true,
          },
        ];
  const orderOf = (entered: Entered): Record<string, string | undefined> => ({
    name,
    keyspace: entered("keyspace"),
    as: entered("as").trim(),
    to_time: withTimeZone(entered("time")) || undefined,
    prefix_base64: btoa(parseEscaped(entered("prefix"))) || undefined,
  });
  return {
    title: name ? `Restore from ${name}` : "Restore a keyspace",
    text: "The keys are restored into a new keyspace, so no existing data changes.",
    fields: [
      { name: "keyspace", label: "Keyspace", options: keyspaces, initial: keyspace },
      ...timeField,
      { name: "prefix", label: "Only keys with this prefix", isOptional: true },
      { name: "as", label: "Name of the new keyspace", initial: `${keyspace}-restored` },
    ],
    command: (entered) => {
      const { as, to_time } = orderOf(entered);
      const prefix = parseEscaped(entered("prefix"));
      const flags = [
        ...flag("--as", as),
        ...flag("--to-time", to_time),
        ...(escaped(prefix) ? ["--prefix", { bytes: prefix }] : []),
      ];
      return commandLine("kvstore", "backup", "restore", name, "--keyspace", entered("keyspace"), ...flags);
    },
    submitLabel: "Restore",
    run: (entered) => post(`${PATH}/restore`, orderOf(entered)).then(() => undefined),
  };
}

function Timeline({ listing }: { listing: Listing }): ReactElement {
  const { spans, named, now_ms } = listing;
  const keyspaces = [...new Set(spans.map((span) => span.keyspace))];
  const first = Math.min(now_ms - 60_000, ...spans.map((span) => span.from_ms));
  const percent = (ms: number): string => `${(100 * ms) / (now_ms - first)}%`;
  const restoreAt = (span: Span, event: React.MouseEvent): void => {
    const box = event.currentTarget.getBoundingClientRect();
    const isInside = event.detail > 0 && !span.bases_only;
    const share = isInside ? Math.max(0, Math.min(1, (event.clientX - box.left) / box.width)) : 1;
    const ms = Math.ceil((span.from_ms + share * (span.to_ms - span.from_ms)) / 1000) * 1000;
    const isNewest =
      ms >= span.to_ms && !spans.some((other) => other.keyspace === span.keyspace && other.to_ms > span.to_ms);
    openAction(restoreAction(keyspaces, span.keyspace, { ms: isNewest ? undefined : ms }));
  };
  if (spans.length === 0) {
    return <Empty command="kvstore backup create">There is no backup yet.</Empty>;
  }
  return (
    <>
      {keyspaces.map((keyspace) => (
        <div key={keyspace} className="strip">
          <b>{keyspace}</b>
          <div className="timeline">
            {spans
              .filter((span) => span.keyspace === keyspace)
              .map((span) => (
                <button
                  key={span.from_ms}
                  type="button"
                  className={span.bases_only ? "hollow" : undefined}
                  aria-label={`Restore ${keyspace} to a time from ${time(span.from_ms)} to ${time(span.to_ms)}`}
                  style={{ right: percent(now_ms - span.to_ms), width: percent(span.to_ms - span.from_ms) }}
                  onClick={(event) => restoreAt(span, event)}
                />
              ))}
          </div>
        </div>
      ))}
      <div className="tile-head small muted">
        <Time ms={first} />
        <span>Click a bar to restore to that time. Gaps cannot be restored.</span>
        <Time ms={now_ms} />
      </div>
      <Table
        label="Restorable times"
        rows={spans}
        columns={[
          { title: "Keyspace", cell: (span) => span.keyspace },
          { title: "From", cell: (span) => <Time ms={span.from_ms} /> },
          { title: "To", cell: (span) => <Time ms={span.to_ms} /> },
          {
            title: "Restores to",
            kind: "wide",
            cell: (span) =>
              [span.bases_only || span.from_ms === span.to_ms ? "a full backup" : "any second", span.end]
                .filter(Boolean)
                .join("; "),
          },
          {
            title: "Actions",
            kind: "buttons",
            cell: (span) => (
              <ActionButton className="quiet" action={() => restoreAction(keyspaces, span.keyspace, {})}>
                Restore…
              </ActionButton>
            ),
          },
        ]}
      />
      {named.length > 0 && (
        <Table
          label="Named backups"
          rows={named}
          columns={[
            { title: "Named backup", cell: (backup) => backup.name },
            { title: "Time", kind: "wide", cell: (backup) => <Time ms={backup.time_ms} /> },
            {
              title: "Actions",
              kind: "buttons",
              cell: ({ name }) => (
                <>
                  <ActionButton className="quiet" action={() => restoreAction(keyspaces, keyspaces[0] ?? "", { name })}>
                    Restore…
                  </ActionButton>
                  <ActionButton className="quiet" action={() => deleteAction(name)}>
                    Delete…
                  </ActionButton>
                </>
              ),
            },
          ]}
        />
      )}
    </>
  );
}

/** Listing is audited and reads the repository, so it is repeated only on request and when a job has ended. */
function RestorePoints({ status }: { status: Status }): ReactElement {
  const missing = lacks(useCaller(), "backup");
  const version = `${status.jobs.find((job) => job.state !== "running")?.id ?? ""} ${String(status.archived_ms > 0)}`;
  const load = (signal: AbortSignal): Promise<Listing> =>
    request(`${PATH}/list`, { method: "POST", isRead: true, timeoutMs: 60_000, signal });
  const listing = useLoad(missing ? null : version, load, { isManual: true, keepsPrevious: true });
  const tools = (
    <>
      {listing.data && <Amount value={listing.data.bytes} unit="bytes" />}
      <GuardedButton lacks={missing} onClick={listing.reload}>
        Refresh
      </GuardedButton>
    </>
  );
  return (
    <Panel title="Restorable times" tools={tools}>
      {missing ? (
        <Empty>Listing them needs the permission 'backup'.</Empty>
      ) : (
        <Loaded from={listing}>{(data) => <Timeline listing={data} />}</Loaded>
      )}
    </Panel>
  );
}

function Jobs({ jobs }: { jobs: Job[] }): ReactElement {
  const missing = lacks(useCaller(), "backup");
  const cancel = ({ id, kind }: Job): Action => ({
    title: `Cancel job ${id} (${kind})`,
    command: () => "kvstore backup cancel",
    submitLabel: "Cancel the job",
    run: () => post(`${PATH}/cancel`, { id }).then(() => undefined),
  });
  const progress = (job: Job): string =>
    job.state === "running" && job.bytes_total > 0 ? ` ${Math.floor((100 * job.bytes_done) / job.bytes_total)} %` : "";
  return (
    <Table
      label="Jobs"
      rows={jobs}
      columns={[
        { title: "ID", kind: "number", cell: (job) => job.id },
        { title: "State", cell: (job) => <Mark level={JOB_LEVELS[job.state]}>{job.state + progress(job)}</Mark> },
        { title: "Job", cell: (job) => [job.kind, job.name, job.keyspace, job.as && `as ${job.as}`].join(" ") },
        {
          title: "Result",
          kind: "wide",
          cell: (job) => (
            <Prose text={[job.trouble?.detail ?? "", ...job.notes].filter(Boolean).map(sentence).join(" ")} />
          ),
        },
        {
          title: "Actions",
          kind: "buttons",
          cell: (job) =>
            job.state === "running" && (
              <ActionButton className="quiet" lacks={missing} action={() => cancel(job)}>
                Cancel…
              </ActionButton>
            ),
        },
      ]}
    />
  );
}

function Repository({ status }: { status: Status }): ReactElement {
  const { schedule, archived_ms, now_ms } = status;
  const missing = lacks(useCaller(), "backup");
  const stop = (): Action => ({
    ...simpleAction("stop", "Stop continuous backups"),
    text: "Existing backups stay. Changes from now on cannot be restored, even if you start again.",
    confirmation: "stop",
  });
  const buttons: [string, () => Action][] = [
    ["Back up now…", createAction],
    ["Verify…", () => simpleAction("verify", "Verify the backups")],
    ["Schedule…", () => startAction(status)],
  ];
  return (
    <Panel
      title="Repository"
      tools={[...buttons, ...(schedule ? [["Stop…", stop] as const] : [])].map(([label, action]) => (
        <ActionButton key={label} lacks={missing} action={action}>
          {label}
        </ActionButton>
      ))}
    >
      {status.trouble && (
        <p className="notice">
          <Mark level="warning">Warning:</Mark> <Prose text={sentence(status.trouble)} />
        </p>
      )}
      <Facts
        items={[
          ["Location", status.url],
          ["Encryption", status.encrypted ? "encrypted" : "none"],
          ["Continuous backups", schedule ? `a full one every ${schedule.every}, kept for ${schedule.keep}` : "off"],
          ["Newest restore point", archived_ms > 0 ? `${duration(now_ms - archived_ms)} ago` : "none"],
          ["Gaps", status.gaps > 0 ? <Mark level="warning">{status.gaps}</Mark> : "none"],
        ]}
      />
    </Panel>
  );
}

export function Backups(): ReactElement {
  const status = usePoll<Status>(PATH);
  const caller = useCaller();
  const setUp = (
    <ActionButton lacks={lacks(caller, "backup") ?? lacks(caller, "secure")} action={initAction}>
      Choose a repository…
    </ActionButton>
  );
  return (
    <>
      <PageHead title="Backups" />
      <Loaded from={status}>
        {(data) => (
          <>
            {data.url ? (
              <>
                <Repository status={data} />
                <RestorePoints status={data} />
              </>
            ) : (
              <Panel title="Repository" tools={setUp}>
                <Empty command="kvstore backup init s3://bucket/prefix && kvstore backup start">
                  This cluster has no backups. With continuous backups you can restore it to any second.
                </Empty>
              </Panel>
            )}
            {data.jobs.length > 0 && (
              <Panel title="Recent jobs">
                <Jobs jobs={data.jobs} />
              </Panel>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}
