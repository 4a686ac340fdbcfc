import type { ReactElement, ReactNode } from "react";
import { request, url } from "../lib/api";
import type { Bytes } from "../lib/bytes";
import { commandLine, counted, dateTime, parseDuration, serverNow, withTimeZone } from "../lib/format";
import { lacksOnKeys, useCaller } from "../lib/session";
import { type Action, ActionButton, type Entered } from "../ui/action";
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

/** Fixes "5m ago" to a moment, so that the undo covers the same time as its preview. */
function absoluteTime(text: string): string {
  const seconds = text.trim() === "now" ? 0 : parseDuration(text.replace(/ago\s*$/, "").replace(/^\s*\d+\s*$/, "-"));
  return isNaN(seconds) ? withTimeZone(text) : new Date(serverNow() - seconds * 1000).toISOString();
}

function undoAction(keyspace: string, prefix: Bytes, atMs: number | undefined): Action {
  let times = {};
  const undo = async (isDryRun: boolean): Promise<ReactNode> => {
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
        {isDryRun ? "This would restore" : "Restored"} {counted(sum.back, "key")}, and {isDryRun ? "delete" : "deleted"}{" "}
        {counted(sum.removed, "key")} that did not exist then.
        {sum.left > 0 && ` ${counted(sum.left, "key")} changed again later, and will stay.`}
        {sum.ended > 0 && ` ${counted(sum.ended, "key")} would have expired by now.`}
      </p>
    );
  };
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
      return undo(true);
    },
    submitLabel: "Undo",
    run: () => undo(false),
  };
}

export function Folder(props: { keyspace: string; prefix: Bytes; hasHistory: boolean; atMs?: number }): ReactElement {
  const { keyspace, prefix, hasHistory, atMs } = props;
  const caller = useCaller();
  const missing = lacksOnKeys(caller, "read", keyspace, prefix) ?? lacksOnKeys(caller, "write", keyspace, prefix);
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
        hasHistory && (
          <ActionButton lacks={missing} action={() => undoAction(keyspace, prefix, atMs)}>
            Undo changes…
          </ActionButton>
        )
      }
    >
      <p className="muted">Select a key to see its value{hasHistory && " and its earlier versions"}.</p>
      {atMs === undefined && <PrefixSummary keyspace={keyspace} prefix={prefix} />}
    </Panel>
  );
}
