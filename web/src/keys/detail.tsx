// One key: its facts, its value or elements, its history, and the ways to change it.
import { type ReactElement, useState } from "react";
import { hasStatus, newRequestId, request, toError } from "../lib/api";
import { databaseOf, historySeconds, type Keyspace } from "../lib/cluster";
import { commandLine, counted, duration, serverNow } from "../lib/format";
import { useLoad, useTick } from "../lib/resource";
import { setParameters, useRoute } from "../lib/router";
import { lacksOnKey, useCaller } from "../lib/session";
import { type Action, ActionButton, confirmationOf, GuardedButton } from "../ui/action";
import { Choice, chosen, Empty, ErrorNote, Facts, Loaded, Panel } from "../ui/layout";
import { ByteText, Mark, Time } from "../ui/text";
import { Collection, expiryAction } from "./collection";
import { useDraftPlace } from "./drafts";
import { Editor } from "./editor";
import { History } from "./history";
import {
  type KeyRecord,
  keyUrl,
  orStale,
  type Place,
  PREVIEW_BYTES,
  readKey,
  timeParameter,
  ttlWhenWritten,
} from "./records";
import { SaveDialog, type Write } from "./save";
import { Size } from "./tree";
import { partOf, Value } from "./value";

const TABS = [
  ["value", "Value"],
  ["history", "History"],
] as const;

function deleteAction(place: Place, { etag }: KeyRecord, keptSeconds: number): Action {
  const headers = etag ? { "If-Match": etag, "Idempotency-Key": newRequestId() } : undefined;
  return {
    title: "Delete this key?",
    text: (
      <>
        <ByteText bytes={place.key} />{" "}
        {keptSeconds > 0 ? `can be restored for ${duration(keptSeconds * 1000)}.` : "cannot be restored."}
      </>
    ),
    confirmation: keptSeconds > 0 ? undefined : confirmationOf(place.key),
    command: () => commandLine("kvstore", "delete", "--keyspace", place.keyspace, "--", { bytes: place.key }),
    submitLabel: "Delete",
    run: async () => {
      await request(keyUrl(place), { method: "DELETE", headers }).catch((error: unknown) => {
        throw hasStatus(error, 412)
          ? new Error("The key was not deleted, because it has changed. Close this, and look at it again.")
          : error;
      });
      return undefined;
    },
  };
}

function Expiry({ record, atMs }: { record: KeyRecord; atMs?: number }): ReactElement {
  useTick();
  if (record.expires_at_ms === undefined) {
    return <>{record.lease ? `with lease ${record.lease}` : "never"}</>;
  }
  const leftMs = record.expires_at_ms - (atMs ?? serverNow());
  return <>{leftMs > 0 ? `in ${duration(leftMs)}` : "has expired"}</>;
}

interface DetailProps {
  place: Place;
  space: Keyspace;
  atMs?: number;
  /** The key is read again when it changes. */
  round: string;
}

export function Detail({ place, space, atMs, round }: DetailProps): ReactElement {
  const caller = useCaller();
  const [lacksRead, lacksWrite] = (["read", "write"] as const).map((verb) =>
    lacksOnKey(caller, verb, place.keyspace, place.key),
  );
  const isQuorum = space.replication === "quorum";
  const keptSeconds = historySeconds(space);
  const tab = chosen(TABS, useRoute().parameters.tab);
  const [wantsAll, setWantsAll] = useState(false);
  const [part, setPart] = useState(0);
  const [edited, setEdited] = useState(useDraftPlace(place.keyspace, place.key).get()?.base ?? undefined);
  const [success, setSuccess] = useState("");
  const [restored, setRestored] = useState<Write>();
  const [error, setError] = useState<Error>();
  const query = { at: timeParameter(atMs), value_bytes_max: wantsAll ? undefined : PREVIEW_BYTES };
  const loaded = useLoad(
    lacksRead ? null : `${keyUrl(place, query)} ${round}`,
    (signal) => orStale((level) => readKey(place, { ...query, ...level }, signal)),
    { keepsPrevious: true },
  );
  const attempt = (step: () => Promise<void>): void => {
    setError(undefined);
    setSuccess("");
    step().catch((thrown: unknown) => setError(toError(thrown)));
  };

  const edit = async (): Promise<void> => {
    const newest = await readKey(place);
    if (newest?.type !== "string") {
      loaded.reload();
      throw new Error("The key has just been deleted or replaced.");
    }
    setEdited(newest);
  };
  // A key that still exists keeps its expiry. A deleted one gets its old TTL again.
  const restore = async (version: KeyRecord): Promise<void> => {
    const old =
      version.bytes.length === version.size ? version : await readKey(place, { revision: version.mod_revision });
    if (!old) {
      throw new Error("This version is no longer in the history.");
    }
    const base = await readKey(place);
    setRestored({ ...place, bytes: old.bytes, base, isQuorum, lifetime: base ? "keep" : ttlWhenWritten(old) });
  };

  const buttons = (record: KeyRecord): ReactElement | false => {
    const database = databaseOf(place.keyspace);
    const isString = record.type === "string";
    if (atMs !== undefined) {
      return (
        isString && (
          <GuardedButton lacks={lacksWrite} onClick={() => attempt(() => restore(record))}>
            Restore this version…
          </GuardedButton>
        )
      );
    }
    return (
      <>
        {isString && (
          <GuardedButton lacks={lacksWrite} onClick={() => attempt(edit)}>
            Edit
          </GuardedButton>
        )}
        {!isString && database !== undefined && (
          <ActionButton lacks={lacksWrite} action={() => expiryAction(database, place.key)}>
            Expiry…
          </ActionButton>
        )}
        <ActionButton lacks={lacksWrite} action={() => deleteAction(place, record, keptSeconds)}>
          Delete…
        </ActionButton>
      </>
    );
  };
  const history = (record: KeyRecord | null): ReactElement => (
    <History
      place={place}
      newest={record}
      isCurrent={atMs === undefined}
      kept={duration(keptSeconds * 1000)}
      lacks={lacksWrite}
      onRestore={(version) => attempt(() => restore(version))}
    />
  );
  const content = (record: KeyRecord): ReactElement => {
    if (tab === "history" && !isQuorum) {
      return history(record);
    }
    if (record.type === "string") {
      return <Value record={record} part={part} onPart={setPart} onLoadAll={() => setWantsAll(true)} />;
    }
    return atMs === undefined ? (
      <Collection key={record.type} place={place} type={record.type} version={record.version} lacks={lacksWrite} />
    ) : (
      <Empty>Past elements are not shown. “Undo changes” of its folder restores them.</Empty>
    );
  };
  const view = (record: KeyRecord | null): ReactElement =>
    record === null ? (
      <>
        <p>This key {atMs === undefined ? "does not exist." : "did not exist at that time."}</p>
        {keptSeconds > 0 && atMs === undefined && history(null)}
      </>
    ) : (
      <>
        <Facts
          items={[
            record.type === "string"
              ? ["Size", <Size record={record} />]
              : ["Type", `${record.type} of ${counted(record.size, "element")}`],
            ["Changed", <Time ms={record.modified_ms} />],
            ["Revision", isQuorum ? "none" : record.mod_revision],
            ["Expires", <Expiry record={record} atMs={atMs} />],
          ]}
        />
        {!isQuorum && (
          <div className="tabs">
            <Choice label="View" value={tab} options={TABS} onChange={(value) => setParameters({ tab: value })} />
          </div>
        )}
        {content(record)}
      </>
    );

  const endRestore = (): void => {
    setRestored(undefined);
    setSuccess("Restored.");
    setParameters({ at: undefined });
  };
  return (
    <Panel
      title={place.key ? <ByteText bytes={place.key} limit={1000} /> : "(empty key)"}
      tools={loaded.data && !edited && buttons(loaded.data)}
    >
      {error && <ErrorNote error={error} />}
      <p role="status" hidden={!success || loaded.data === null}>
        <Mark level="healthy">{success}</Mark>
      </p>
      {lacksRead && <Empty>Reading this key needs the permission 'read'.</Empty>}
      {edited && (
        <Editor
          keyspace={place.keyspace}
          name={place.key}
          base={edited}
          part={partOf(edited, part)}
          isQuorum={isQuorum}
          onDone={(saved) => {
            setEdited(undefined);
            setSuccess(saved === undefined ? "" : "Saved.");
          }}
        />
      )}
      {!lacksRead && !edited && <Loaded from={loaded}>{view}</Loaded>}
      {restored && (
        <SaveDialog
          title="Restore this version?"
          submitLabel="Restore"
          write={restored}
          onSaved={endRestore}
          onClose={() => setRestored(undefined)}
        />
      )}
    </Panel>
  );
}
