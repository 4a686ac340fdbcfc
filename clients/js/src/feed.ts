import { Call } from "./call.js";
import { type Core, scopeOf } from "./core.js";
import { InvalidArgumentError, TooLargeError } from "./errors.js";
import { Failure } from "./failure.js";
import { checkOptions, flagOf, textOf } from "./input.js";
import { methods } from "./methods.js";
import * as pb from "./pb.js";
import type { Peer } from "./peer.js";
import { bufferOf, recordOf } from "./replies.js";
import { CALL_OPTIONS } from "./requests.js";
import { EVENT_BYTES, HELD_BYTES_MAX, type Opened, resuming, type Source } from "./resume.js";
import type { CallOptions, ElementChange, FeedBatch, FeedEvent, FeedReader, ReadFeedOptions } from "./types.js";
import type { Scope } from "./waiting.js";

/** An idle feed sends a response every 15 seconds. */
const SILENCE_MS_MAX = 60_000;

const KINDS: Partial<Record<pb.FeedEvent_Kind, FeedEvent["kind"]>> = {
  [pb.FeedEvent_Kind.PUT]: "put",
  [pb.FeedEvent_Kind.DELETE]: "delete",
  [pb.FeedEvent_Kind.EXPIRE]: "expire",
  [pb.FeedEvent_Kind.CLEAR]: "clear",
  [pb.FeedEvent_Kind.COPY]: "copy",
  [pb.FeedEvent_Kind.COPIED]: "copied",
};

export function readFeed(core: Core, name: string, options: ReadFeedOptions, silenceMs = SILENCE_MS_MAX): FeedReader {
  checkOptions("readFeed", options, [...CALL_OPTIONS, "position", "expandClear", "onState"]);
  const request = {
    name: textOf("name", name),
    position: textOf("position", options.position),
    expandClear: flagOf("expandClear", options.expandClear),
  };
  const feed = new Feed(core, request, silenceMs);
  return {
    ...resuming(core, options, () => feed),
    acknowledge: (batch, callOptions = {}) => feed.acknowledge(batch, callOptions),
  };
}

class Feed implements Source<pb.ReadFeedResponse, FeedBatch> {
  readonly during = "while reading a feed";
  /** Of the first stream, which later ones continue. */
  #epoch = 0n;

  /** The position in `request` is the one after the last batch that was handed over. */
  constructor(
    private readonly core: Core,
    private readonly request: { name: string; position: string; expandClear: boolean },
    private readonly silenceMs: number,
  ) {}

  async open(scope: Scope, avoid?: Peer): Promise<Opened<pb.ReadFeedResponse>> {
    const request = { ...this.request, epoch: this.#epoch };
    const opened = await new Call(this.core, scope, { avoid }).open(methods.readFeed, [request]);
    this.#epoch = opened[1].epoch;
    return opened;
  }

  /** Holds events back until their position arrives, since another node would send them again. */
  async *follow(
    [stream, first]: Opened<pb.ReadFeedResponse>,
    checkLife: () => void,
  ): AsyncGenerator<FeedBatch, Failure> {
    const held: pb.FeedEvent[] = [];
    let heldBytes = 0;
    for (let reply: pb.ReadFeedResponse | Failure = first; ; reply = await stream.read(this.silenceMs)) {
      if (reply instanceof Failure) return reply;
      for (const event of reply.events) {
        held.push(event);
        const { record, itemsJson, changesJson } = event;
        heldBytes += EVENT_BYTES + itemsJson.length + changesJson.length;
        heldBytes += record ? record.key.length + record.value.length : 0;
      }
      if (reply.position) {
        this.request.position = reply.position; // also of an idle response, since older positions expire
        heldBytes = 0;
        checkLife();
        if (held.length > 0) yield { events: held.splice(0).map(eventOf), position: reply.position };
      } else if (heldBytes > HELD_BYTES_MAX) {
        return new Failure(TooLargeError, "one batch of the feed has more than 256 MiB");
      }
    }
  }

  async acknowledge(batch: FeedBatch, options: CallOptions): Promise<void> {
    checkOptions("acknowledge", options, CALL_OPTIONS);
    const position = textOf("position", (batch as FeedBatch | undefined)?.position);
    if (!position) throw new InvalidArgumentError("acknowledge needs a batch of this feed");
    const call = new Call(this.core, scopeOf(this.core, options)); // harmless to do twice
    await call.unary(methods.acknowledgeFeed, { name: this.request.name, epoch: this.#epoch, position });
  }
}

function eventOf(event: pb.FeedEvent): FeedEvent {
  const { kind, record, end, more, version, site, itemsJson, itemsOmitted, changesJson, part, incomplete } = event;
  return {
    kind: KINDS[kind] ?? "unknown",
    record: recordOf(record),
    end: bufferOf(end),
    more,
    version,
    site,
    items: itemsJson ? (JSON.parse(itemsJson) as unknown[]) : null,
    itemsOmitted,
    changes: changesJson ? (JSON.parse(changesJson) as ElementChange[]) : null,
    part: Number(part),
    incomplete,
  };
}
