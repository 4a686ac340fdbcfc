// Subscriptions: one watch on the server for each.

import type { IncomingMessage } from "node:http";
import { GraphQLEnumType, GraphQLError, GraphQLObjectType, GraphQLString } from "graphql";
import { failure, fromProblem, messageOf, type Problem } from "./errors.js";
import type { Context } from "./index.js";
import { parseJson } from "./json.js";
import { required, type Field } from "./scalars.js";
import { percentEncode, type Store, type Stored } from "./store.js";

type Change = Stored & { type?: string; position?: string };
type KeyTest = (key: Buffer) => boolean;
type Message = Problem & { events?: Change[] };

const ChangeType = new GraphQLEnumType({
  name: "ChangeType",
  values: {
    PUT: { value: "put" },
    DELETE: { value: "delete" },
    EXPIRE: { value: "expire" },
    CLEAR: { value: "clear" },
  },
});

export function changeType(name: string, fields: Record<string, Field>): GraphQLObjectType {
  const end = {
    type: GraphQLString,
    description: "CLEAR deletes the keys from `key` to before this. Empty: no bound.",
  };
  const endBase64 = { type: GraphQLString, resolve: (change: { end_base64?: string }) => change.end_base64 };
  const position = { type: required(GraphQLString), description: "Subscribe with this to miss no later change." };
  return new GraphQLObjectType({
    name,
    fields: { type: { type: required(ChangeType) }, ...fields, end, endBase64, position },
  });
}

const keyOf = ({ key, key_base64 }: Change) =>
  key_base64 ? Buffer.from(key_base64, "base64") : Buffer.from(key ?? "");

/** The data of each server-sent event, which the server puts on one line. */
async function* messagesOf(response: IncomingMessage): AsyncGenerator<Message, void> {
  let rest = "";
  for await (const chunk of response.setEncoding("utf8") as AsyncIterable<string>) {
    const lines = chunk.split("\n");
    lines[0] = rest + (lines[0] ?? "");
    rest = lines.pop() ?? "";
    for (const line of lines) if (line.startsWith("data:")) yield parseJson(line.slice(5)) as Message;
  }
}

/** Ends with an error as its last item, because throwing would close the client's stream without a reason. */
async function* changesOf(
  messages: AsyncIterable<Message>,
  position?: string,
  isLeftOut?: KeyTest,
): AsyncGenerator<Change | Error, void> {
  try {
    for await (const { events: all = [], ...message } of messages) {
      const events = isLeftOut ? all.filter((event) => event.type === "clear" || !isLeftOut(keyOf(event))) : all;
      // A position stands for a whole transaction, so only its last change may carry the new one.
      for (const event of events) yield { ...event, position: event === events.at(-1) ? message.position : position };
      position = message.position ?? position;
      if (message.type) throw fromProblem(message);
    }
    throw new Error("the connection was closed");
  } catch (error) {
    const [message, more] = [
      `the watch has ended: ${messageOf(error)}`,
      error instanceof GraphQLError && error.extensions,
    ];
    yield failure("UNAVAILABLE", message, { ...more, position });
  }
}

/** Returns once the server is watching, so that no later write is missed. */
export async function watch(
  store: Store,
  prefix: string | Buffer,
  parameters: { exact?: boolean; position?: string | null },
  context?: Context,
  isLeftOut?: KeyTest,
): Promise<AsyncIterableIterator<Change | Error>> {
  if (parameters.position === "") throw failure("INVALID_ARGUMENT", "position must not be empty");
  const response = await store.open({ method: "GET", path: `/v1/watch/${percentEncode(prefix)}`, parameters }, context);
  const messages = messagesOf(response);
  const ready = await messages.next().catch(() => undefined);
  if (!ready?.value) throw failure("UNAVAILABLE", "the watch ended before it was ready");
  const changes = changesOf(messages, ready.value.position, isLeftOut);
  const iterator: AsyncIterableIterator<Change | Error> = {
    [Symbol.asyncIterator]: () => iterator,
    next: () => changes.next(),
    // A generator returns only after its pending `next`, which on idle keys needs the connection to close.
    return: () => {
      response.destroy();
      return changes.return();
    },
  };
  return iterator;
}

/** GraphQL reports an Error that a resolver returns. */
export const resolveChange = (change: Change | Error) => change;
