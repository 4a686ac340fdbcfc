import { Call } from "./call.js";
import type { Core } from "./core.js";
import { TooLargeError } from "./errors.js";
import { Failure, garbled, refusal } from "./failure.js";
import { checkOptions, textOf } from "./input.js";
import { methods } from "./methods.js";
import * as pb from "./pb.js";
import type { Peer } from "./peer.js";
import { bufferOf, recordOf } from "./replies.js";
import { CALL_OPTIONS, RANGE_OPTIONS, rangeOf } from "./requests.js";
import { EVENT_BYTES, HELD_BYTES_MAX, type Opened, resuming, type Source } from "./resume.js";
import type { WatchEvent, WatchOptions } from "./types.js";
import type { Scope } from "./waiting.js";

const WATCH_OPTIONS = [...RANGE_OPTIONS, ...CALL_OPTIONS, "position", "onState", "onProgress"];

const KINDS: Partial<Record<pb.Event_Kind, WatchEvent["kind"]>> = {
  [pb.Event_Kind.PUT]: "put",
  [pb.Event_Kind.DELETE]: "delete",
  [pb.Event_Kind.EXPIRE]: "expire",
  [pb.Event_Kind.CLEAR]: "clear",
};

export function watchEvents(core: Core, options: WatchOptions): AsyncIterableIterator<WatchEvent> {
  return resuming(core, options, () => new Watcher(core, options));
}

export function openWatch(
  core: Core,
  scope: Scope,
  range: pb.Range,
  position = "",
  avoid?: Peer,
): Promise<Opened<pb.WatchResponse>> {
  const call = new Call(core, scope, { avoid });
  const start = {
    call: call.header,
    keys: { case: "range", value: range },
    after: position ? ({ case: "position", value: position } as const) : undefined,
  } as const;
  return call.open(methods.watch, [{ watch: 1n, what: { case: "start", value: start } }], (reply) => {
    if (reply.error) return refusal(reply.error);
    return reply.position ? undefined : garbled("a watch without a position");
  });
}

class Watcher implements Source<pb.WatchResponse, WatchEvent> {
  readonly during = "while watching";
  /** Behind the last event that was handed over. */
  #position: string;
  readonly #range: pb.Range;

  constructor(
    private readonly core: Core,
    private readonly options: WatchOptions,
  ) {
    checkOptions("watch", options, WATCH_OPTIONS);
    this.#position = textOf("position", options.position);
    this.#range = rangeOf(options);
  }

  open(scope: Scope, avoid?: Peer): Promise<Opened<pb.WatchResponse>> {
    return openWatch(this.core, scope, this.#range, this.#position, avoid);
  }

  /** Holds events back until a position stands behind them, since another node would send them again. */
  async *follow([stream, first]: Opened<pb.WatchResponse>, checkLife: () => void): AsyncGenerator<WatchEvent, Failure> {
    const held: pb.Event[] = [];
    let heldBytes = 0;
    // A healthy node may be silent while nothing changes. Pings find a hung one.
    for (let reply: pb.WatchResponse | Failure = first; ; reply = await stream.read(Infinity)) {
      if (reply instanceof Failure) return reply;
      if (reply.error) return refusal(reply.error);
      for (const event of reply.events) {
        held.push(event);
        heldBytes += EVENT_BYTES + (event.record ? event.record.key.length + event.record.value.length : 0);
      }
      if (reply.position) {
        yield* this.#handOver(held.splice(0), reply.position, checkLife);
        heldBytes = 0;
      } else if (heldBytes > HELD_BYTES_MAX) {
        return new Failure(TooLargeError, "one transaction changed more than 256 MiB; read the keys again");
      }
    }
  }

  *#handOver(events: pb.Event[], behind: string, checkLife: () => void): Generator<WatchEvent, void> {
    for (const [index, { record, kind, end, more }] of events.entries()) {
      checkLife();
      const position = index === events.length - 1 ? behind : this.#position;
      yield { ...recordOf(record), kind: KINDS[kind] ?? "unknown", end: bufferOf(end), more, position };
    }
    this.#position = behind;
    if (events.length === 0) this.options.onProgress?.(behind);
  }
}
