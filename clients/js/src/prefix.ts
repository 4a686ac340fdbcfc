import { Call } from "./call.js";
import { type Core, scopeOf } from "./core.js";
import { InvalidArgumentError } from "./errors.js";
import { bytesOf, flagOf, textOf } from "./input.js";
import { methods } from "./methods.js";
import { levelOf } from "./requests.js";
import type { Bytes, DeletePrefixOptions } from "./types.js";

export function deletePrefix(core: Core, prefix: Bytes, options: DeletePrefixOptions): Promise<number> {
  const range = { prefix: bytesOf("the prefix", prefix) };
  if (range.prefix.length === 0) {
    throw new InvalidArgumentError(
      "the prefix is empty; to delete every key, use the Redis command FLUSHDB, or drop the keyspace",
    );
  }
  const dryRun = flagOf("dryRun", options.dryRun);
  const requestId = textOf("requestId", options.requestId);
  if (dryRun && requestId) throw new InvalidArgumentError("a dry run writes nothing, so it takes no requestId");
  const scope = scopeOf(core, options);
  const traits = { level: levelOf(options), write: !dryRun, requestId, size: range.prefix.length };
  return core.room.runRequest(scope, traits, async () => {
    const call = new Call(core, scope, traits);
    if (dryRun) return Number((await call.unary(methods.scan, { call: call.header, range, countOnly: true })).count);
    return Number((await call.unary(methods.deleteRange, { call: call.header, range, inSteps: true })).deleted);
  });
}
