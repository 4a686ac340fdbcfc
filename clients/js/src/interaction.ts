import type { MessageInitShape } from "@bufbuild/protobuf";
import { BYTES_PER_MS, Call, REPEAT_WINDOW_MS, shareOf } from "./call.js";
import type { Core } from "./core.js";
import { Failure, garbled } from "./failure.js";
import { methods } from "./methods.js";
import type * as pb from "./pb.js";
import { now } from "./time.js";
import type { Stream } from "./transport.js";
import type { Scope } from "./waiting.js";

export type Step = MessageInitShape<typeof pb.InteractRequestSchema>;

const COMMIT: Step = { step: { case: "commit", value: {} } };

/** The Interact stream of one run of a transaction. A Failure that it throws means that nothing was written. */
export class Interaction {
  #opened: { call: Call; stream: Stream<Step, pb.InteractResponse> } | undefined;

  constructor(
    private readonly core: Core,
    private readonly scope: Scope,
  ) {}

  /** One at a time. The last of `steps` must be one that gets a reply. */
  async exchange(steps: Step[], size: number): Promise<pb.InteractResponse> {
    if (!this.#opened) {
      const call = new Call(this.core, this.scope, { requestId: this.core.ids.next(), size });
      const [stream, first] = await call.open(methods.interact, [beginStep(call), ...steps]);
      this.#opened = { call, stream };
      return first;
    }
    if (this.scope.isOver()) throw this.scope.error("during the transaction");
    const left = this.scope.left();
    this.#opened.stream.send(steps);
    const reply = await this.#opened.stream.read(
      Math.min(left, shareOf(Math.min(left, REPEAT_WINDOW_MS)) + size / BYTES_PER_MS),
    );
    if (reply instanceof Failure) throw reply;
    return reply;
  }

  /** Needs an earlier exchange. `size` is that of all writes, and 0 if there are none. */
  async commit(steps: Step[], size: number): Promise<void> {
    const began = now();
    try {
      const reply = await this.exchange([...steps, COMMIT], size);
      if (!reply.committed) throw garbled("no commit");
      this.#opened?.call.note(reply.session);
    } catch (error) {
      const isLost = error instanceof Failure && error.maybeDone && size > 0;
      if (!isLost || !(await this.#askWhetherCommitted(error, began))) throw error;
    }
  }

  finish(): void {
    this.#opened?.stream.finish();
  }

  /**
   * Commits nothing under the transaction's id. That either meets the real commit, or takes the id so that the real
   * one can never happen.
   */
  async #askWhetherCommitted(lost: Failure, since: number): Promise<boolean> {
    const call = new Call(this.core, this.scope, {
      write: true,
      requestId: this.#opened?.call.header.requestId,
      avoid: this.#opened?.stream.peer,
    });
    call.doubtSince = since;
    call.last = lost;
    const [stream, reply] = await call.open(methods.interact, [beginStep(call), COMMIT]);
    stream.finish();
    // What it met may be its own earlier attempt.
    if (!reply.committed || (reply.repeatedRequest && call.lostAnswers > 0)) throw call.report(lost, true);
    call.note(reply.session);
    return reply.repeatedRequest;
  }
}

function beginStep(call: Call): Step {
  return { step: { case: "begin", value: call.header } };
}
