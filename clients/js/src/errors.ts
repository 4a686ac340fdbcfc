export interface ErrorDetails {
  requestId?: string;
  attempts?: number;
  node?: string;
  revision?: bigint;
  cause?: unknown;
}

/**
 * The base of this package's errors. After any but `UnknownOutcomeError`, the call has written nothing.
 * If time ran out, `cause` is a `TimeoutError`; if a signal ended the call, it is the signal's reason.
 */
export abstract class KVStoreError extends Error {
  /** The same in the clients of all languages. */
  abstract readonly code: string;
  /** Of a write. */
  readonly requestId: string | undefined;
  readonly attempts: number;
  /** Of the last attempt. */
  readonly node: string | undefined;

  constructor(message: string, { requestId, attempts = 0, node, cause }: ErrorDetails = {}) {
    super(message, cause === undefined ? undefined : { cause });
    this.requestId = requestId;
    this.attempts = attempts;
    this.node = node;
  }
}

/** A condition did not hold, or a transaction met conflicts until its time was up. */
export class ConflictError extends KVStoreError {
  override readonly name = "ConflictError";
  readonly code = "KVSTORE-1002";
  /** The key's revision, or 0n if it is absent. */
  readonly revision: bigint;

  constructor(message: string, details: ErrorDetails = {}) {
    super(message, details);
    this.revision = details.revision ?? 0n;
  }
}

/** No node took the call in time. */
export class UnavailableError extends KVStoreError {
  override readonly name = "UnavailableError";
  readonly code = "KVSTORE-1003";
}

/** A node took the call, and time ran out. */
export class DeadlineExceededError extends KVStoreError {
  override readonly name = "DeadlineExceededError";
  readonly code = "KVSTORE-1004";
}

/** The write may have been done. Send it again with `requestId` to find out. */
export class UnknownOutcomeError extends KVStoreError {
  override readonly name = "UnknownOutcomeError";
  readonly code = "KVSTORE-1005";
}

/** The login is wrong or has expired. */
export class UnauthenticatedError extends KVStoreError {
  override readonly name = "UnauthenticatedError";
  readonly code = "KVSTORE-1006";
}

/** The user lacks a right. */
export class PermissionDeniedError extends KVStoreError {
  override readonly name = "PermissionDeniedError";
  readonly code = "KVSTORE-1007";
}

/** The call is wrong. This includes an unknown keyspace and an increment of text. */
export class InvalidArgumentError extends KVStoreError {
  override readonly name = "InvalidArgumentError";
  readonly code = "KVSTORE-1008";
}

/** A key, value or request is above its limit. */
export class TooLargeError extends KVStoreError {
  override readonly name = "TooLargeError";
  readonly code = "KVSTORE-1009";
}

/** The server or the client is full. */
export class BusyError extends KVStoreError {
  override readonly name = "BusyError";
  readonly code = "KVSTORE-1010";
}

/** The history no longer reaches back to the position. */
export class CompactedError extends KVStoreError {
  override readonly name = "CompactedError";
  readonly code = "KVSTORE-1011";
}

/** The lease or lock has ended. */
export class LeaseLostError extends KVStoreError {
  override readonly name = "LeaseLostError";
  readonly code = "KVSTORE-1012";
}

/** The client is closed, or the transaction is over. */
export class ClosedError extends KVStoreError {
  override readonly name = "ClosedError";
  readonly code = "KVSTORE-1013";
}

/** The server is too old for this call, or the keyspace does not offer it. */
export class UnsupportedError extends KVStoreError {
  override readonly name = "UnsupportedError";
  readonly code = "KVSTORE-1014";
}

/** The server has a fault, or gave a reason that this client does not know. */
export class InternalError extends KVStoreError {
  override readonly name = "InternalError";
  readonly code = "KVSTORE-1015";
}

/** The caller's signal has ended the call. */
export class AbortError extends KVStoreError {
  override readonly name = "AbortError";
  readonly code = "KVSTORE-1016";
}

/** The key is a read-only copy from another site. Write it there. */
export class ReadOnlyError extends KVStoreError {
  override readonly name = "ReadOnlyError";
  readonly code = "KVSTORE-1017";
}
