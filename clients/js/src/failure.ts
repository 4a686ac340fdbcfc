import { fromBinary } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { AnySchema, anyUnpack } from "@bufbuild/protobuf/wkt";
import * as grpc from "@grpc/grpc-js";
import {
  AbortError,
  BusyError,
  ClosedError,
  CompactedError,
  ConflictError,
  DeadlineExceededError,
  type ErrorDetails,
  InternalError,
  InvalidArgumentError,
  type KVStoreError,
  LeaseLostError,
  PermissionDeniedError,
  ReadOnlyError,
  TooLargeError,
  UnauthenticatedError,
  UnavailableError,
  UnknownOutcomeError,
  UnsupportedError,
} from "./errors.js";
import * as pb from "./pb.js";
import { VERSION } from "./version.js";

export type ErrorType = new (message: string, details?: ErrorDetails) => KVStoreError;

/** How one attempt ended. Callers never see it: `Call.report` makes their error of it. */
export class Failure extends Error {
  repeatable = false;
  maybeDone = false;
  /** It is about the request, so it holds for earlier attempts too. */
  verdict = false;
  /** The write is done, but its outcome is forgotten. */
  done = false;
  /** That the server asks for. */
  pauseMs = 0;
  revision = 0n;

  constructor(
    readonly type: ErrorType,
    message: string,
    facts: Partial<Failure> = {},
  ) {
    super(
      type === UnsupportedError && !message.includes("quorum keyspace")
        ? `${message}; this client is version ${VERSION}, and \`kvstore cluster upgrade\` shows the servers'`
        : message,
    );
    Object.assign(this, facts);
  }

  get blamesNode(): boolean {
    return this.type === UnavailableError || this.type === DeadlineExceededError;
  }

  /** Whether a stream that has ended so should be opened again. */
  get resumable(): boolean {
    return this.repeatable || this.type === UnauthenticatedError;
  }

  /** The time that came with a request id that was refused as too old or too new. */
  get serverTime(): number | undefined {
    const told = /the server's time is (\d{1,14}) /.exec(this.message);
    return told ? Number(told[1]) : undefined;
  }
}

const LOST = { repeatable: true, maybeDone: true };

const BY_REASON: Partial<Record<pb.Reason, ErrorType>> = {
  [pb.Reason.NOT_FOUND]: InvalidArgumentError,
  [pb.Reason.ALREADY_EXISTS]: InvalidArgumentError,
  [pb.Reason.INVALID_ARGUMENT]: InvalidArgumentError,
  [pb.Reason.WRONG_TYPE]: InvalidArgumentError,
  [pb.Reason.OUT_OF_RANGE]: InvalidArgumentError,
  [pb.Reason.FUTURE_REVISION]: InvalidArgumentError,
  [pb.Reason.TOO_LARGE]: TooLargeError,
  [pb.Reason.CONFLICT]: ConflictError,
  [pb.Reason.COMPACTED]: CompactedError,
  [pb.Reason.UNAVAILABLE]: UnavailableError,
  [pb.Reason.DEADLINE_EXCEEDED]: DeadlineExceededError,
  [pb.Reason.OVERLOADED]: BusyError,
  [pb.Reason.LOCKED]: BusyError,
  [pb.Reason.DISK_FULL]: BusyError,
  [pb.Reason.MEMORY_FULL]: BusyError,
  [pb.Reason.UNAUTHENTICATED]: UnauthenticatedError,
  [pb.Reason.PERMISSION_DENIED]: PermissionDeniedError,
  [pb.Reason.UNIMPLEMENTED]: UnsupportedError,
  [pb.Reason.NO_LEASE]: LeaseLostError,
  [pb.Reason.READ_ONLY]: ReadOnlyError,
};
const PASSING = [pb.Reason.UNAVAILABLE, pb.Reason.DEADLINE_EXCEEDED, pb.Reason.OVERLOADED, pb.Reason.LOCKED];
const VERDICTS = [pb.Reason.CONFLICT, pb.Reason.INVALID_ARGUMENT, pb.Reason.WRONG_TYPE, pb.Reason.OUT_OF_RANGE];

const FINAL_BY_STATUS: Partial<Record<grpc.status, ErrorType>> = {
  [grpc.status.UNAUTHENTICATED]: UnauthenticatedError,
  [grpc.status.PERMISSION_DENIED]: PermissionDeniedError,
  [grpc.status.INVALID_ARGUMENT]: InvalidArgumentError,
};

export function garbled(what: string): Failure {
  return new Failure(UnavailableError, `the node responded with ${what}`, LOST);
}

export function timedOut(): Failure {
  return new Failure(DeadlineExceededError, "request timed out", LOST);
}

/** Translates what a server has said. Reasons and effects of newer servers are read with caution. */
export function refusal(told: pb.Error): Failure {
  const maybeDone = told.effect !== pb.Effect.NONE;
  const done = told.effect === pb.Effect.DONE;
  return new Failure(BY_REASON[told.reason] ?? InternalError, told.message, {
    maybeDone,
    done,
    repeatable: !done && (maybeDone || told.retryAfterMs > 0 || PASSING.includes(told.reason)),
    verdict: !maybeDone && VERDICTS.includes(told.reason) && !told.message.includes("request id"),
    pauseMs: told.retryAfterMs,
    revision: told.revision,
  });
}

export function failureOfStatus({ code, details, metadata }: grpc.StatusObject): Failure {
  const [packed] = metadata.get("grpc-status-details-bin");
  const told = packed instanceof Buffer ? errorInStatus(packed) : undefined;
  if (told) return refusal(told);
  const final = FINAL_BY_STATUS[code];
  if (final) return new Failure(final, details);
  // grpc-js also uses this code for a call that succeeded with no reply or with two.
  if (code === grpc.status.UNIMPLEMENTED && !/^(No message|Too many responses) received/.test(details)) {
    return new Failure(UnsupportedError, details);
  }
  if (code === grpc.status.DEADLINE_EXCEEDED) return timedOut();
  return new Failure(code === grpc.status.RESOURCE_EXHAUSTED ? BusyError : UnavailableError, details, LOST);
}

/** Anything unforeseen counts as a lost answer, which is the safe side. */
export function asFailure(thrown: unknown): Failure {
  return thrown instanceof Failure ? thrown : new Failure(UnavailableError, String(thrown), LOST);
}

/** Finds the kvstore.v1.Error in a google.rpc.Status. */
export function errorInStatus(packed: Uint8Array): pb.Error | undefined {
  const DETAILS_FIELD = 3;
  try {
    for (const reader = new BinaryReader(packed); reader.pos < reader.len;) {
      const [field, wireType] = reader.tag();
      if (field !== DETAILS_FIELD) {
        reader.skip(wireType, field);
        continue;
      }
      const told = anyUnpack(fromBinary(AnySchema, reader.bytes()), pb.ErrorSchema);
      if (told) return told;
    }
  } catch {
    // Broken details count as none.
  }
  return undefined;
}

/** Whether a later call may succeed where a read has failed so. */
export function isPassing(error: unknown): error is KVStoreError {
  return error instanceof UnavailableError || error instanceof DeadlineExceededError || error instanceof BusyError;
}

/** A write with the caller's id may have been sent before, so an error that is no answer leaves its outcome unknown. */
export function keepDoubt<T>(error: T, givenId: string | undefined): T | KVStoreError {
  if (!givenId) return error;
  const isNoAnswer = isPassing(error) || error instanceof AbortError || error instanceof ClosedError;
  return isNoAnswer ? inDoubt(error, givenId) : error;
}

/** Returns the error of a write that may have been done. */
export function inDoubt({ message, attempts, node, cause }: KVStoreError, requestId: string | undefined): KVStoreError {
  const advice = requestId ? `to find out, retry it with { requestId: "${requestId}" }` : "read the key to find out";
  return new UnknownOutcomeError(`the write may have been applied (${message}); ${advice}`, {
    requestId,
    attempts,
    node,
    cause,
  });
}
