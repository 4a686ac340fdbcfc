// The last step of every write of a value: it shows the difference, and writes only if the key has not changed.
import { type ReactElement, useMemo, useState } from "react";
import { hasStatus, newRequestId, type Query, request, toError } from "../lib/api";
import { type Bytes, EMPTY, toArray } from "../lib/bytes";
import { diff } from "../lib/diff";
import { commandLine, flag } from "../lib/format";
import { lacksOnKey, useCaller } from "../lib/session";
import { CommandLine } from "../ui/action";
import { Dialog, ErrorNote } from "../ui/layout";
import { ByteText, Mark } from "../ui/text";
import { ElementPreview, elementsBody, type NewCollection } from "./elements";
import { type KeyRecord, keyUrl, type Place, readKey, ttlWhenWritten } from "./records";

const DIFF_LINES_MAX = 400;
const COMMAND_VALUE_MAX = 200;
const SIGNS = { same: "  ", removed: "- ", added: "+ " };

export function Difference({ before, after, label }: { before: Bytes; after: Bytes; label: string }): ReactElement {
  const lines = useMemo(() => (before === after ? [] : diff(before, after)), [before, after]);
  if (lines.length === 0) {
    return <p className="muted">The value is the same.</p>;
  }
  return (
    <div className="value diff" role="group" aria-label={label} tabIndex={0}>
      {lines.slice(0, DIFF_LINES_MAX).map((line, at) => (
        <div key={at} className={line.kind}>
          {line.kind === "gap" ? `… ${line.text}` : SIGNS[line.kind]}
          {line.kind !== "gap" && <ByteText bytes={line.bytes} limit={16384} />}
        </div>
      ))}
      {lines.length > DIFF_LINES_MAX && <div className="gap">… {lines.length - DIFF_LINES_MAX} more lines</div>}
    </div>
  );
}

/** Keep the key's TTL or lease, have none, or a TTL in seconds. */
export type Lifetime = "keep" | "none" | number;

export interface Write extends Place {
  bytes: Bytes;
  /** It is stored in place of `bytes`. */
  collection?: NewCollection;
  lifetime: Lifetime;
  /** The whole record that it replaces; null if the key is new. */
  base: KeyRecord | null;
  /** A quorum keyspace has no conditions, and cannot keep a TTL. */
  isQuorum: boolean;
}

function ttlOf({ lifetime, base }: Write): number | undefined {
  return lifetime === "keep" ? base?.ttl_seconds : lifetime === "none" ? undefined : lifetime;
}

/** The route has no condition on a revision, so only a new key is protected from concurrent changes. */
function collectionRequest(
  write: Write,
  collection: NewCollection,
): { target: string; body: object; headers: Record<string, string> } {
  return {
    target: keyUrl(write, {}, "v1/key/elements"),
    body: { ...elementsBody(collection), ttl_seconds: ttlOf(write) },
    headers: write.base ? {} : { "If-None-Match": "*" },
  };
}

async function send(write: Write, requestId: string): Promise<void> {
  const { base, collection, isQuorum, lifetime } = write;
  if (collection) {
    const { target, ...options } = collectionRequest(write, collection);
    await request(target, { method: "PUT", ...options });
    return;
  }
  const query: Query = lifetime === "keep" && !isQuorum ? { keep_lifetime: true } : { ttl_seconds: ttlOf(write) };
  const condition: Record<string, string> = base?.etag ? { "If-Match": base.etag } : { "If-None-Match": "*" };
  const headers = isQuorum ? {} : { ...condition, "Idempotency-Key": requestId };
  await request(keyUrl(write, query), { method: "PUT", body: toArray(write.bytes), headers });
}

function commandOf(write: Write): string {
  const { keyspace, key, bytes, collection, lifetime, base } = write;
  if (collection) {
    const { target, body, headers } = collectionRequest(write, collection);
    const flags = Object.entries(headers).flatMap((header) => ["-H", header.join(": ")]);
    return commandLine(
      "curl",
      "-X",
      "PUT",
      new URL(target, location.href).href,
      ...flags,
      "--json",
      JSON.stringify(body),
    );
  }
  const isInline = bytes.length <= COMMAND_VALUE_MAX && !bytes.includes("\0");
  const lease = lifetime === "keep" ? base?.lease : undefined;
  const flags = [
    ...flag("--keyspace", keyspace),
    ...(lease ? ["--lease", lease] : flag("--ttl", ttlOf(write)?.toString())),
  ];
  return (
    commandLine("kvstore", "put", ...flags, "--", { bytes: key }, isInline && { bytes }) + (isInline ? "" : " < value")
  );
}

export function SaveDialog(props: {
  write: Write;
  title: string;
  submitLabel: string;
  onSaved: () => void;
  onClose: () => void;
}): ReactElement {
  const { title, submitLabel, onSaved, onClose } = props;
  const [{ write, requestId }, setAttempt] = useState(() => ({ write: props.write, requestId: newRequestId() }));
  const [error, setError] = useState<Error>();
  const [isBusy, setBusy] = useState(false);
  const mayRead = !lacksOnKey(useCaller(), "read", write.keyspace, write.key);
  const hasConflict = write !== props.write;
  const overwriteLabel = write.base ? "Overwrite their version" : "Create it again";
  const stringOf = (record: KeyRecord | null): Bytes => record?.bytes ?? EMPTY;

  // After an unknown outcome, the same request ID makes a retry safe.
  const save = async (): Promise<void> => {
    // A quorum keyspace has no conditions, so a new key is read first.
    const existing = write.isQuorum && !write.base && mayRead ? await readKey(write) : null;
    if (existing) {
      setAttempt({ write: { ...write, base: existing }, requestId });
      return;
    }
    try {
      await send(write, requestId);
      onSaved();
    } catch (thrown) {
      if (!hasStatus(thrown, 412)) {
        throw thrown;
      }
      const base = await readKey(write);
      // A key that is gone has no expiry to keep.
      const lifetime = write.lifetime === "keep" && !base && write.base ? ttlWhenWritten(write.base) : write.lifetime;
      setAttempt({ write: { ...write, base, lifetime }, requestId: newRequestId() });
    }
  };
  const submit = (): void => {
    setBusy(true);
    setError(undefined);
    save()
      .catch((thrown: unknown) => setError(toError(thrown)))
      .finally(() => setBusy(false));
  };

  return (
    <Dialog title={title} onClose={onClose} isWide>
      <p>
        <ByteText bytes={write.key} />{" "}
        <span className="muted">
          {write.collection && `as a ${write.collection.type} `}in {write.keyspace}
        </span>
      </p>
      {hasConflict && (
        <>
          <p className="notice" role="alert">
            <Mark level="warning">Not saved.</Mark>{" "}
            {props.write.base
              ? write.base
                ? "Somebody has changed this key meanwhile."
                : "This key has expired or was deleted meanwhile."
              : "This key exists."}{" "}
            Your version is kept.
          </p>
          {(write.base?.type ?? "string") === "string" && (
            <>
              <h3>Their change</h3>
              <Difference label="Their change" before={stringOf(props.write.base)} after={stringOf(write.base)} />
              <h3>Your version{!write.collection && ", compared with theirs"}</h3>
            </>
          )}
        </>
      )}
      {write.base && write.base.type !== "string" && (
        <p className="notice">
          <Mark level="warning">This replaces a whole {write.base.type}.</Mark>
        </p>
      )}
      {write.collection ? (
        <ElementPreview collection={write.collection} />
      ) : (
        <Difference label="Your change" before={stringOf(write.base)} after={write.bytes} />
      )}
      {write.lifetime !== "keep" && (
        <p>{write.lifetime === "none" ? "It does not expire." : `It expires after ${write.lifetime} seconds.`}</p>
      )}
      {write.isQuorum && (
        <p className="muted">A quorum keyspace cannot detect concurrent changes. The last write wins.</p>
      )}
      <CommandLine text={commandOf(write)} />
      {error && <ErrorNote error={error} />}
      <div className="buttons">
        <button type="button" className="primary" disabled={isBusy} onClick={submit}>
          {isBusy ? "Saving…" : error ? "Try again" : hasConflict ? overwriteLabel : submitLabel}
        </button>
      </div>
    </Dialog>
  );
}
