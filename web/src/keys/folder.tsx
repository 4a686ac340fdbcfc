import type { ReactElement, ReactNode } from "react";
import { newRequestId, request, url } from "../lib/api";
import type { Bytes } from "../lib/bytes";
import { historySeconds, type Keyspace } from "../lib/cluster";
import { commandLine, counted, dateTime, duration, parseDuration, serverNow, withTimeZone } from "../lib/format";
import { lacksOnKeys, useCaller } from "../lib/session";
import { type Action, ActionButton, confirmationOf, type Entered } from "../ui/action";
import { Panel } from "../ui/layout";
import { ByteText } from "../ui/text";
import { PrefixSummary } from "./summary";

interface UndoStep {
  back: number;
  removed: number;
  left: number;
  ended: number;
  cursor?: string;
}

const COUNT_TIMEOUT_MS = 60_000;

/** Fixes "5m ago" to a moment, so that the undo covers the same time as its preview. */
function absoluteTime(text: string): string {
  const seconds = text.trim() === "now" ? 0 : parseDuration(text.replace(/ago\s*$/, "").replace(/^\s*\d+\s*$/, "-"));
  return isNaN(seconds) ? withTimeZone(text) : new Date(serverNow() - seconds * 1000).toISOString();
}

/** Without `until`, it only restores missing keys. */
async function undo(
  keyspace: string,
  prefix: Bytes,
  times: { to: string; until?: string },
  isDryRun: boolean,
): Promise<ReactNode> {
  const order = { ...times, ...(prefix ? { prefix_base64: btoa(prefix) } : { all: true }), dry_run: isDryRun };
  const sum: UndoStep = { back: 0, removed: 0, left: 0, ended: 0 };
  do {
    const options = { method: "POST", body: { ...order, cursor: sum.cursor }, isRead: isDryRun };
    const step = await request<UndoStep>(url("v1/undo", { keyspace }), options);
    for (const name of ["back", "removed", "left", "ended"] as const) {
      sum[name] += step[name];
    }
    sum.cursor = step.cursor;
  } while (sum.cursor !== undefined);
  return (
    <p className="notice">
      {isDryRun ? "This would restore" : "Restored"} {counted(sum.back, "key")}
      {times.until !== undefined &&
        `, and ${isDryRun ? "delete" : "deleted"} ${counted(sum.removed, "key")} that did not exist then`}
      .{sum.left > 0 && ` ${counted(sum.left, "key")} changed again later, and will stay.`}
      {sum.ended > 0 && ` ${counted(sum.ended, "key")} would have expired by now.`}
    </p>
  );
}

function undoAction(keyspace: string, prefix: Bytes, atMs: number | undefined): Action {
  let times = { to: "", until: "" };
  const scope = prefix ? ["--prefix", { bytes: prefix }] : ["--all"];
  return {
    title: "Undo changes",
    text: (
      <>
        Returns{" "}
        {prefix ? (
          <>
            the keys under <ByteText bytes={prefix} />
          </>
        ) : (
          "all keys"
        )}{" "}
        in {keyspace} to an earlier time.
      </>
    ),
    fields: [
      {
        name: "to",
        label: "A time before the mistake",
        initial: atMs === undefined ? "" : dateTime(atMs),
        hint: "5m ago, or 14:05:00",
      },
      { name: "until", label: "A time after the mistake; later changes stay", initial: "now" },
    ],
    command: (entered: Entered) =>
      commandLine(
        "kvstore",
        "undo",
        "--keyspace",
        keyspace,
        ...scope,
        "--to",
        withTimeZone(entered("to")),
        "--until",
        withTimeZone(entered("until")),
      ),
    preview: (entered) => {
      times = { to: absoluteTime(entered("to")), until: absoluteTime(entered("until")) };
      return undo(keyspace, prefix, times, true);
    },
    submitLabel: "Undo",
    run: () => undo(keyspace, prefix, times, false),
  };
}

export interface Deletion {
  prefix: Bytes;
  count: number;
  /** The time for an undo; absent if there is nothing to restore. */
  undoTo?: string;
}

function deleteAction(space: Keyspace, prefix: Bytes, onDeleted: (deletion: Deletion) => void): Action {
  const keptSeconds = historySeconds(space);
  const target = (dry_run?: true): string =>
    url("v1/keys", { keyspace: space.name, prefix: { bytes: prefix }, dry_run });
  // With it, a retry continues the delete, and returns the count and time of all attempts.
  const headers = space.replication === "quorum" ? undefined : { "Idempotency-Key": newRequestId() };
  return {
    title: "Delete these keys?",
    text: (
      <>
        Deletes every key in {space.name} that starts with “<ByteText bytes={prefix} />
        ”. {keptSeconds > 0 ? `You can undo this for ${duration(keptSeconds * 1000)}.` : "This cannot be undone."}
      </>
    ),
    confirmation: confirmationOf(prefix),
    command: () => commandLine("kvstore", "delete", "--keyspace", space.name, "--prefix", { bytes: prefix }),
    preview: async () => {
      const options = { method: "DELETE", isRead: true, timeoutMs: COUNT_TIMEOUT_MS };
      const { deleted } = await request<{ deleted: number }>(target(true), options);
      return <p className="notice">This would delete {counted(deleted, "key")}.</p>;
    },
    submitLabel: "Delete",
    run: async () => {
      const done = await request<{ deleted: number; undo_to?: string }>(target(), { method: "DELETE", headers });
      onDeleted({ prefix, count: done.deleted, undoTo: done.undo_to });
      return undefined;
    },
  };
}

/** The outcome of a delete, with the offer to undo it. */
export function DeletionNotice(props: { keyspace: string; deletion: Deletion; onEnd: () => void }): ReactElement {
  const { keyspace, deletion, onEnd } = props;
  const { prefix, count, undoTo } = deletion;
  const missing = lacksOnKeys(useCaller(), "read", keyspace, prefix);
  const restoreAction = (to: string): Action => ({
    title: "Restore the deleted keys?",
    text: (
      <>
        Restores the keys under <ByteText bytes={prefix} /> that existed at {to} and are missing now.
      </>
    ),
    command: () => commandLine("kvstore", "undo", "--keyspace", keyspace, "--prefix", { bytes: prefix }, "--to", to),
    preview: () => undo(keyspace, prefix, { to }, true),
    submitLabel: "Restore",
    run: async () => {
      const outcome = await undo(keyspace, prefix, { to }, false);
      onEnd();
      return outcome;
    },
  });
  return (
    <p className="notice tools" role="status">
      <span>
        Deleted {counted(count, "key")} under “<ByteText bytes={prefix} />
        ”.
      </span>
      {undoTo !== undefined && (
        <ActionButton lacks={missing} action={() => restoreAction(undoTo)}>
          Undo the delete…
        </ActionButton>
      )}
      <button type="button" className="quiet" onClick={onEnd}>
        Dismiss
      </button>
    </p>
  );
}

interface FolderProps {
  space: Keyspace;
  prefix: Bytes;
  atMs?: number;
  /** The list shows only some of the keys, so a delete would remove more than it shows. */
  isFiltered: boolean;
  onDeleted: (deletion: Deletion) => void;
}

export function Folder({ space, prefix, atMs, isFiltered, onDeleted }: FolderProps): ReactElement {
  const keyspace = space.name;
  const hasHistory = historySeconds(space) > 0;
  const caller = useCaller();
  const lacksWrite = lacksOnKeys(caller, "write", keyspace, prefix);
  const missing = lacksOnKeys(caller, "read", keyspace, prefix) ?? lacksWrite;
  return (
    <Panel
      title={
        prefix ? (
          <>
            Keys under <ByteText bytes={prefix} />
          </>
        ) : (
          `All keys in ${keyspace}`
        )
      }
      tools={
        <>
          {hasHistory && (
            <ActionButton lacks={missing} action={() => undoAction(keyspace, prefix, atMs)}>
              Undo changes…
            </ActionButton>
          )}
          {prefix && !isFiltered && atMs === undefined && (
            <ActionButton
              lacks={lacksWrite ?? lacksOnKeys(caller, "list", keyspace, prefix)}
              action={() => deleteAction(space, prefix, onDeleted)}
            >
              Delete keys…
            </ActionButton>
          )}
        </>
      }
    >
      <p className="muted">Select a key to see its value{hasHistory && " and its earlier versions"}.</p>
      {atMs === undefined && <PrefixSummary keyspace={keyspace} prefix={prefix} />}
    </Panel>
  );
}
