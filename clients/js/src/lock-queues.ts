import { Latch, type Scope } from "./waiting.js";

/**
 * A client's waiters for each lock, in order of arrival. Only the first one contacts the server, so a release wakes one
 * waiter for each client. The server alone decides who holds the lock.
 */
export class LockQueues {
  readonly #queues = new Map<string, Set<Latch>>();

  /** Runs `acquire` once all earlier waiters for `key` have finished. */
  async inTurn<T>(key: Buffer, scope: Scope, acquire: () => Promise<T>): Promise<T> {
    const name = key.toString("latin1");
    const queue = this.#queues.get(name) ?? new Set<Latch>();
    const turn = new Latch();
    this.#queues.set(name, queue.add(turn));
    try {
      if (queue.size > 1 && !(await scope.wait(turn))) {
        throw scope.error(`while waiting for the lock ${JSON.stringify(key.toString())}`);
      }
      return await acquire();
    } finally {
      queue.delete(turn);
      const [first] = queue;
      if (first) first.set();
      else this.#queues.delete(name);
    }
  }
}
