import { type Core, scopeOf } from "./core.js";
import type { KVStoreError } from "./errors.js";
import { type Failure, isPassing } from "./failure.js";
import type { Peer } from "./peer.js";
import { backoff, now } from "./time.js";
import type { Stream } from "./transport.js";
import type { CallOptions, WatchOptions } from "./types.js";
import { latchOf, Scope } from "./waiting.js";

const UNTOLD_OUTAGE_MS_MAX = 60_000;
export const HELD_BYTES_MAX = 256 * 2 ** 20;
export const EVENT_BYTES = 64;

export type Opened<Reply> = [Stream<never, Reply>, Reply];

/** A watch or a feed. */
export interface Source<Reply, Item> {
  /** For the error of an interrupted wait. */
  readonly during: string;
  /** Starts a stream after the last position. */
  open(scope: Scope, avoid?: Peer): Promise<Opened<Reply>>;
  /** Reads a stream until it fails. It calls `checkLife` before each item. */
  follow(opened: Opened<Reply>, checkLife: () => void): AsyncGenerator<Item, Failure>;
}

/**
 * Iterates over a source, and continues on another node when its stream breaks. The first `next` calls `begin`.
 * Unlike that of a generator, its `return` also ends a `next` that is waiting.
 */
export function resuming<Reply, Item>(
  core: Core,
  options: CallOptions & Pick<WatchOptions, "onState">,
  begin: () => Source<Reply, Item>,
): AsyncIterableIterator<Item> {
  const stop = new AbortController();
  const items = (async function* () {
    const source = begin();
    const { signal } = scopeOf(core, options);
    const leave = latchOf(signal)?.listen(() => stop.abort(signal?.reason));
    try {
      yield* new Resumer(core, { ...options, signal: stop.signal }, source).items();
    } catch (error) {
      if (!stop.signal.aborted || signal?.aborted) throw error;
    } finally {
      leave?.();
      stop.abort();
    }
  })();
  return {
    next: () => items.next(),
    return: () => {
      stop.abort();
      return items.return();
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

/** Its stream ends with the signal of its options. */
class Resumer<Reply, Item> {
  readonly #life: Scope;

  constructor(
    private readonly core: Core,
    private readonly options: CallOptions & Pick<WatchOptions, "onState">,
    private readonly source: Source<Reply, Item>,
  ) {
    this.#life = new Scope(core.closed, Infinity, options.signal);
  }

  async *items(): AsyncGenerator<Item, void> {
    for (let [stream, first] = await this.#open(); ;) {
      this.options.onState?.("connected");
      const failure = yield* this.source.follow([stream, first], () => this.#checkLife());
      stream.close();
      const why = new failure.type(failure.message, { node: stream.peer.address });
      if (!failure.resumable) throw why;
      [stream, first] = await this.#reopen(stream.peer, why);
    }
  }

  #open(avoid?: Peer): Promise<Opened<Reply>> {
    return this.source.open(scopeOf(this.core, this.options), avoid);
  }

  async #reopen(failed: Peer, why: KVStoreError): Promise<Opened<Reply>> {
    const giveUpAt = this.options.onState ? Infinity : now() + UNTOLD_OUTAGE_MS_MAX;
    for (;;) {
      await this.#life.sleep(backoff(0));
      this.#checkLife();
      this.options.onState?.("waiting", why);
      try {
        return await this.#open(failed);
      } catch (error) {
        if (!isPassing(error) || now() > giveUpAt) throw error;
        why = error;
      }
    }
  }

  #checkLife(): void {
    if (this.#life.isInterrupted()) throw this.#life.error(this.source.during);
  }
}
