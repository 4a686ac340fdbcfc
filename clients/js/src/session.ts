import { DEFAULT_LEVEL, isStrong, type Level } from "./requests.js";

const TOKENS_PER_CALL_MAX = 32;

/** Holds tokens of which none is known to cover another. Only a server can merge them. */
export class Session {
  #tokens: string[] = [];

  constructor(text: string) {
    for (const token of text.split(",")) this.note([], token.trim());
  }

  get text(): string {
    return this.#tokens.join(",");
  }

  attach(header: Level & { sessions: string[] }): void {
    header.sessions = this.#tokens.slice(0, TOKENS_PER_CALL_MAX);
    if (this.#tokens.length <= TOKENS_PER_CALL_MAX) return;
    // A linearizable read covers the tokens that were left out. The next call takes those, so that
    // concurrent calls merge more tokens than they add.
    if (!isStrong(header)) Object.assign(header, DEFAULT_LEVEL);
    this.#tokens.push(...this.#tokens.splice(0, TOKENS_PER_CALL_MAX));
  }

  /** Puts the token of a reply in the place of those that it covers. */
  note(covered: string[], token: string): void {
    if (token) this.#tokens = [...this.#tokens.filter((old) => old !== token && !covered.includes(old)), token];
  }
}
