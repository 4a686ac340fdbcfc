import type { Call } from "./call.js";
import { type Failure, garbled, keepDoubt, refusal } from "./failure.js";
import { methods } from "./methods.js";
import type * as pb from "./pb.js";
import { failedResult, resultOf } from "./replies.js";
import { isWrite, type Op } from "./requests.js";
import { collect, type Link } from "./transport.js";
import type { Result } from "./types.js";

/** What is known of one operation of a batch. */
export class Part {
  outcome: pb.Outcome | undefined;
  failure: Failure | undefined;
  doubtful = false;

  constructor(readonly op: Op) {}

  /** Whether no repeat can change it. */
  isSettled(): boolean {
    return this.outcome !== undefined || this.failure?.verdict === true || this.failure?.done === true;
  }
}

/** Throws if the request has failed as a whole. */
export async function runBatch(call: Call, ops: Op[], givenId?: string): Promise<Result[]> {
  const parts = ops.map((op) => new Part(op));
  try {
    await call.run((link) => sendBatch(link, call, parts));
  } catch (error) {
    if (parts.every((part) => !part.isSettled() && (!part.failure || part.failure.type === call.last?.type))) {
      throw error;
    }
  }
  return parts.map(({ op, outcome, failure, doubtful }) => {
    if (outcome) return resultOf(outcome);
    return failedResult(keepDoubt(call.report(failure, doubtful), isWrite(op) ? givenId : undefined));
  });
}

/**
 * Makes one attempt, which fails while a part is not settled. It sends settled parts again too, since servers know
 * a request by its id and its content.
 */
export async function sendBatch(link: Link, call: Call, parts: Part[]): Promise<void> {
  const outcomes = new Map<number, pb.Outcome>();
  const request = { call: call.header, operations: parts.map((part) => part.op) };
  let ended = await collect(link, methods.batch, request, (reply) => {
    call.note(reply.session);
    for (const outcome of reply.outcomes) if (outcome.index < parts.length) outcomes.set(outcome.index, outcome);
  });
  let worst: Failure | undefined;
  for (const [index, part] of parts.entries()) {
    if (part.isSettled()) continue;
    const outcome = outcomes.get(index);
    if (!outcome) part.failure = ended ??= garbled("too few outcomes");
    else if (outcome.error) part.failure = refusal(outcome.error);
    else part.outcome = outcome;
    const { failure } = part;
    if (!failure || part.isSettled()) {
      call.partlyDone ||= isWrite(part.op);
      continue;
    }
    part.doubtful ||= isWrite(part.op) && call.raisesDoubt(failure);
    if (!worst || failure.maybeDone || (failure.repeatable && !worst.repeatable)) worst = failure;
  }
  if (worst) throw worst;
}
