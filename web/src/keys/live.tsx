// Follows the changes under a prefix. It holds one connection, and none while the tab is hidden.
import { type ReactElement, useEffect, useState } from "react";
import { ApiError, open, refusal, toError, url } from "../lib/api";
import { type Bytes, EMPTY, member, percentEncode } from "../lib/bytes";
import { counted, serverNow } from "../lib/format";
import { POLL_MS } from "../lib/resource";
import { isVisible, useStore } from "../lib/store";
import { Empty, ErrorNote, Panel } from "../ui/layout";
import { Table } from "../ui/table";
import { KeyLink, Time } from "../ui/text";

const CHANGES_MAX = 1000;
const SHOWN_MAX = 12;
const PUBLISH_MS = 500;
/** An event beyond this is a very large transaction, which is skipped. */
const EVENT_CHARACTERS_MAX = 32 * 2 ** 20;

export interface Change {
  type: string;
  key: Bytes;
  seenMs: number;
}

export interface Live {
  /** The newest first. */
  changes: Change[];
  count: number;
  error?: Error;
}

/** Calls `onData` with the object of each server-sent event. */
async function readEvents(response: Response, onData: (data: Record<string, unknown>) => void): Promise<void> {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let line = "";
  for (let piece = await reader?.read(); piece && !piece.done; piece = await reader?.read()) {
    for (const [at, part] of piece.value.split("\n").entries()) {
      if (at > 0 && line.startsWith("data: ")) {
        onData(JSON.parse(line.slice(6)) as Record<string, unknown>);
      }
      line = at > 0 ? part : line.length > EVENT_CHARACTERS_MAX ? "-" : line + part;
    }
  }
}

class Follower {
  private live: Live = { changes: [], count: 0 };
  private fresh: Change[] = [];
  private position?: string;

  constructor(
    private readonly keyspace: string,
    private readonly prefix: Bytes,
  ) {}

  /** Returns the same object as long as nothing is new. */
  take(): Live {
    if (this.fresh.length > 0) {
      const changes = [...this.fresh.reverse(), ...this.live.changes].slice(0, CHANGES_MAX);
      this.live = { ...this.live, changes };
      this.fresh = [];
    }
    return this.live;
  }

  private note(data: Record<string, unknown>): void {
    if (typeof data.detail === "string") {
      throw new ApiError(data.detail, Number(data.status));
    }
    this.position = data.position as string;
    let count = 0;
    for (const event of (data.events ?? []) as { type: string }[]) {
      const key = member(event, "key") ?? EMPTY;
      if (key.startsWith(this.prefix) || event.type === "clear") {
        this.fresh.push({ type: event.type, key, seenMs: serverNow() });
        count++;
      }
    }
    if (this.fresh.length > 2 * CHANGES_MAX) {
      this.fresh = this.fresh.slice(-CHANGES_MAX);
    }
    if (count > 0 || this.live.error) {
      this.live = { changes: this.live.changes, count: this.live.count + count };
    }
  }

  async run(signal: AbortSignal): Promise<void> {
    // A browser would take these two for a folder.
    const path = /^\.\.?$/.test(this.prefix) ? "" : percentEncode(this.prefix);
    while (!signal.aborted) {
      try {
        const query = { keyspace: this.keyspace, position: this.position, join: true };
        await readEvents(await open(url(`v1/watch/${path}`, query), { signal }), (data) => this.note(data));
      } catch (error) {
        const isLost = error instanceof ApiError && error.status < 500;
        this.position = isLost ? undefined : this.position;
        this.live = { ...this.live, error: toError(error) };
      }
      await new Promise((resume) => setTimeout(resume, POLL_MS));
    }
  }
}

const NOTHING: Live = { changes: [], count: 0 };

/** A null prefix follows nothing. */
export function useLive(keyspace: string, prefix: Bytes | null): Live {
  const [live, setLive] = useState(NOTHING);
  const isHidden = !useStore(isVisible);
  const isPaused = useStore(refusal) !== null || isHidden;
  useEffect(() => {
    if (prefix === null || isPaused) {
      return;
    }
    const controller = new AbortController();
    const follower = new Follower(keyspace, prefix);
    const timer = setInterval(() => setLive(follower.take()), PUBLISH_MS);
    void follower.run(controller.signal);
    return () => {
      controller.abort();
      clearInterval(timer);
      setLive(NOTHING);
    };
  }, [keyspace, prefix, isPaused]);
  return live;
}

export function LiveChanges({ keyspace, live }: { keyspace: string; live: Live }): ReactElement {
  const [held, setHeld] = useState<Live>();
  const { changes, count } = held ?? live;
  const hidden = count - Math.min(changes.length, SHOWN_MAX);
  return (
    <Panel
      title="Live changes"
      tools={hidden > 0 && <span className="small muted">{counted(hidden, "older change")} skipped</span>}
    >
      {live.error && <ErrorNote error={new Error(`Reconnecting: ${live.error.message}`)} />}
      {changes.length === 0 ? (
        <Empty>Waiting for changes.</Empty>
      ) : (
        <div onPointerEnter={() => setHeld(live)} onPointerLeave={() => setHeld(undefined)}>
          <Table
            label="Live changes"
            rows={changes.slice(0, SHOWN_MAX)}
            columns={[
              { title: "Seen", cell: (change) => <Time ms={change.seenMs} /> },
              { title: "Change", cell: ({ type }) => (type === "clear" ? "delete a range, from" : type) },
              { title: "Key", kind: "wide", cell: (change) => <KeyLink keyspace={keyspace} name={change.key} /> },
            ]}
          />
        </div>
      )}
    </Panel>
  );
}
