// The earlier versions of a key, found by reading at the revision before each.
import { type ReactElement, useState } from "react";
import { hasStatus, type Query } from "../lib/api";
import { EMPTY } from "../lib/bytes";
import { serverNow } from "../lib/format";
import { useLoad } from "../lib/resource";
import { GuardedButton } from "../ui/action";
import { Loaded } from "../ui/layout";
import { Time } from "../ui/text";
import { isWhole, type KeyRecord, type Place, readKey, timeParameter } from "./records";
import { Difference } from "./save";
import { Size } from "./tree";

const STEP_VERSIONS = 10;
const COMPARED_BYTES = 16_384;
/** A deleted key has no revision to start from, so these times are tried. */
const SECONDS_AGO = [1, 2, 4, 8, 15, 30, 60, 120, 240, 480, 900, 1800, 3600, 7200, 21_600, 86_400, 604_800];

interface Versions {
  /** The newest first. */
  records: KeyRecord[];
  end: "created" | "expired" | "more";
}

async function loadVersions(
  place: Place,
  newest: KeyRecord | null,
  count: number,
  signal: AbortSignal,
): Promise<Versions> {
  const read = (query: Query): Promise<KeyRecord | null> =>
    readKey(place, { ...query, value_bytes_max: COMPARED_BYTES }, signal);
  const records: KeyRecord[] = [];
  try {
    let record = newest && { ...newest, bytes: newest.bytes.slice(0, COMPARED_BYTES) as typeof newest.bytes };
    for (const seconds of SECONDS_AGO) {
      record ??= await read({ at: timeParameter(serverNow() - seconds * 1000) });
    }
    while (record) {
      records.push(record);
      if (records.length > count) {
        return { records, end: "more" };
      }
      record = record.version_count > 1 ? await read({ revision: record.mod_revision - 1 }) : null;
    }
    return { records, end: "created" };
  } catch (error) {
    if (hasStatus(error, 410)) {
      return { records, end: "expired" };
    }
    throw error;
  }
}

interface HistoryProps {
  place: Place;
  /** Null: the key does not exist at the time that is shown. */
  newest: KeyRecord | null;
  isCurrent: boolean;
  kept: string;
  lacks?: string;
  onRestore: (record: KeyRecord) => void;
}

export function History({ place, newest, isCurrent, kept, lacks, onRestore }: HistoryProps): ReactElement {
  const [count, setCount] = useState(STEP_VERSIONS);
  const versions = useLoad(
    `${newest?.version ?? ""} ${count}`,
    (signal) => loadVersions(place, newest, count, signal),
    {
      keepsPrevious: true,
    },
  );
  const version = ({ records, end }: Versions, record: KeyRecord, at: number): ReactElement => {
    const before = records[at + 1];
    const isLive = at === 0 && isCurrent && newest !== null;
    return (
      <li key={record.version}>
        <div className="tools">
          <b>
            <Time ms={record.modified_ms} />
          </b>
          <span className="muted">
            revision {record.mod_revision}
            {!before && end === "created" && ", created"}
          </span>
          <Size record={record} />
          <span className="grow" />
          {isLive && <span className="muted">current</span>}
          {!isLive && record.type === "string" && (
            <GuardedButton lacks={lacks} onClick={() => onRestore(record)}>
              Restore this version…
            </GuardedButton>
          )}
        </div>
        {record.type === "string" && (
          <Difference
            label={`Change in revision ${record.mod_revision}`}
            before={before?.bytes ?? EMPTY}
            after={record.bytes}
          />
        )}
        {!isWhole(record) && <p className="small muted">Only the first 16 KiB are compared.</p>}
      </li>
    );
  };
  return (
    <Loaded from={versions}>
      {(data) => (
        <>
          <ol className="versions" aria-label="Versions">
            {data.records.slice(0, count).map((record, at) => version(data, record, at))}
          </ol>
          {data.end === "more" ? (
            <button type="button" onClick={() => setCount(count + STEP_VERSIONS)}>
              Show older versions
            </button>
          ) : (
            (data.end === "expired" || data.records.length === 0) && (
              <p className="muted">
                No {data.records.length > 0 ? "older" : "earlier"} version was found. This keyspace keeps {kept} of
                history.
              </p>
            )
          )}
        </>
      )}
    </Loaded>
  );
}
