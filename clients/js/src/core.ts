import type { Config } from "./config.js";
import { InvalidArgumentError } from "./errors.js";
import { IdSource } from "./ids.js";
import { positive } from "./input.js";
import { Budget, Room } from "./limits.js";
import { LockQueues } from "./lock-queues.js";
import { Pool } from "./pool.js";
import type { Session } from "./session.js";
import { now } from "./time.js";
import type { CallOptions } from "./types.js";
import { Latch, Scope } from "./waiting.js";

/** What calls need of their client. A session has a copy that differs only in `session`. */
export interface Core {
  config: Config;
  closed: Latch;
  pool: Pool;
  room: Room;
  budget: Budget;
  ids: IdSource;
  lockQueues: LockQueues;
  session?: Session;
}

export function coreOf(config: Config): Core {
  const closed = new Latch();
  return {
    config,
    closed,
    pool: new Pool(config, closed),
    room: new Room(),
    budget: new Budget(),
    ids: new IdSource(),
    lockQueues: new LockQueues(),
  };
}

export function scopeOf(core: Core, { timeoutMs, signal }: CallOptions, defaultMs = core.config.timeoutMs): Scope {
  if (signal !== undefined && typeof (signal as AbortSignal | null)?.addEventListener !== "function") {
    throw new InvalidArgumentError("signal must be an AbortSignal");
  }
  return new Scope(
    core.closed,
    now() + (timeoutMs === undefined ? defaultMs : positive("timeoutMs", timeoutMs)),
    signal,
  );
}
