import { randomUUID } from "node:crypto";
import { now } from "./time.js";

const REFUSAL_MS = 60_000;

/** Makes UUIDs of version 7 by the servers' clock, as far as that is known. */
export class IdSource {
  #aheadMs = 0;
  #refusedAt = -Infinity;

  get areRefused(): boolean {
    return now() - this.#refusedAt < REFUSAL_MS;
  }

  /** Quorum keyspaces and clusters of level 1 take no ids. */
  noteRefused(): void {
    this.#refusedAt = now();
  }

  setTime(serverMs: number): void {
    this.#aheadMs = serverMs - Date.now();
  }

  next(): string {
    const time = (Date.now() + this.#aheadMs).toString(16).padStart(12, "0");
    return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
  }
}
