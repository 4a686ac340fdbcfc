import { create } from "@bufbuild/protobuf";
import type { KVStoreError } from "./errors.js";
import * as pb from "./pb.js";
import type { KVRecord, Result } from "./types.js";

/** Makes no copy. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

export function recordOf(record: pb.Record = create(pb.RecordSchema)): KVRecord {
  return {
    key: bufferOf(record.key),
    value: bufferOf(record.value),
    revision: record.revision,
    createRevision: record.createRevision,
    version: record.versionCount,
    expiresAt: record.expiresAtMs ? new Date(Number(record.expiresAtMs)) : null,
    lease: record.lease,
    ...(record.valueType ? { valueType: record.valueType, length: record.length } : {}),
  };
}

export function resultOf({ record, revision = 0n, changed = false, number = 0n }: Partial<pb.Outcome>): Result {
  return { record: record ? recordOf(record) : null, revision, changed, number, error: null };
}

export function failedResult(error: KVStoreError): Result {
  return { ...resultOf({}), error };
}
