import { GraphQLError } from "graphql";

// The libraries' messages quote names and values of the request, and there may be 100 of them.
const MESSAGE_LENGTH_MAX = 4096;

/** Whether a failed request may have changed data. */
export type Effect = "none" | "unknown";

/** An error as the server reports it. */
export interface Problem {
  type?: string;
  detail?: string;
  effect?: Effect;
  position?: string;
  failed_operation?: { index: number };
}

export function failure(code: string, message: string, more: object = {}): GraphQLError {
  return new GraphQLError(message, { extensions: { code, effect: "none", ...more } });
}

export function invalid(message: string): GraphQLError {
  return failure("INVALID_ARGUMENT", message);
}

/** The code is the server's name for the error: `urn:kvstore:error:not-found` becomes `NOT_FOUND`. */
export function fromProblem({
  type = "internal",
  detail,
  effect = "unknown",
  failed_operation,
}: Problem): GraphQLError {
  const code = type.replace(/^.*:/, "").replace(/\W/g, "_").toUpperCase();
  return failure(code, detail ?? type, { effect, failedOperation: failed_operation?.index });
}

export function codeOf(error: unknown): unknown {
  return error instanceof GraphQLError ? error.extensions["code"] : undefined;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message || String((error as NodeJS.ErrnoException).code) : String(error);
}

/** Adds a code and an effect to an error of the GraphQL libraries. One without a path precedes execution. */
export function withCode(error: Partial<GraphQLError> & { message: string }): GraphQLError {
  const { source, positions, path } = error;
  const isLong = error.message.length > MESSAGE_LENGTH_MAX;
  const message = isLong ? `${error.message.slice(0, MESSAGE_LENGTH_MAX)}...` : error.message;
  const usual = path ? { code: "INTERNAL", effect: "unknown" } : { code: "INVALID_ARGUMENT", effect: "none" };
  return new GraphQLError(message, { source, positions, path, extensions: { ...usual, ...error.extensions } });
}
