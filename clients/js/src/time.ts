import { performance } from "node:perf_hooks";

const TIMER_MS_MAX = 2 ** 31 - 1;
export const PAUSE_MS_MIN = 20;
export const PAUSE_MS_MAX = 1000;

/** Monotonic milliseconds. All deadlines are of this clock. */
export function now(): number {
  return performance.now();
}

/** Returns a random pause whose bound doubles with each round, from round 0 on. */
export function backoff(round: number): number {
  return Math.min(PAUSE_MS_MIN * 2 ** round, PAUSE_MS_MAX / 2) * (1 + Math.random());
}

/** Unlike setTimeout, this is never early and takes any time. Returns a function that calls it off. */
export function runAt(time: number, action: () => void): () => void {
  const arm = (): NodeJS.Timeout => setTimeout(ring, Math.min(Math.max(Math.ceil(time - now()), 1), TIMER_MS_MAX));
  const ring = () => {
    if (now() < time) timer = arm();
    else action();
  };
  let timer = arm();
  return () => clearTimeout(timer);
}
