// The elements of a hash, set, list, sorted set or stream, in pages. Changes are Redis commands.
import { type ReactElement, type ReactNode, useState } from "react";
import { newRequestId, runCommand } from "../lib/api";
import { type Bytes, EMPTY, escaped, fromText, member, parseEscaped } from "../lib/bytes";
import { databaseOf } from "../lib/cluster";
import { commandLine, duration, parseTtl } from "../lib/format";
import { useLoad } from "../lib/resource";
import { type Action, ActionButton, type Entered, type Field } from "../ui/action";
import { Loaded } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { ByteText } from "../ui/text";
import { browse, type KeyRecord, type Place } from "./records";

export type CollectionType = Exclude<KeyRecord["type"], "string">;

interface Item {
  score?: string;
  ttl_seconds?: number;
  kind?: string;
  id?: string;
  fields?: object[];
}

interface Shape {
  /** The members of an item, with their titles, in the order of the command that adds one. */
  parts: Record<string, string>;
  add: string;
  remove: string;
  /** Reads one element, so that a concurrent change is noticed. */
  read?: { command: string; part: string };
}

/** An element, and what `command` must return for it. Null: it must not exist. */
interface Condition {
  command: string;
  element: Bytes;
  expected: Bytes | null;
}

/** Arguments: the condition's command, element, "absent" or "present", and value; then the command to run. */
const RUN_IF = `local found = redis.call(ARGV[1], KEYS[1], ARGV[2])
if ARGV[3] == 'absent' then
  if found then return redis.error_reply('ERR This element exists already. Change it in its row.') end
elseif found ~= ARGV[4] and not (ARGV[1] == 'ZSCORE' and found and tonumber(found) == tonumber(ARGV[4])) then
  return redis.error_reply('ERR Somebody has changed this element meanwhile. Close this, and look at it again.')
end
if ARGV[1] == 'LINDEX' then redis.call('LSET', KEYS[1], ARGV[2], ARGV[8]) end
return redis.call(unpack(ARGV, 5))`;

const PAGE_ITEMS = 50;
export const SHAPES: Record<CollectionType, Shape> = {
  hash: {
    parts: { name: "Field", value: "Value" },
    add: "HSET",
    remove: "HDEL",
    read: { command: "HGET", part: "value" },
  },
  set: { parts: { name: "Member" }, add: "SADD", remove: "SREM" },
  zset: {
    parts: { score: "Score", name: "Member" },
    add: "ZADD",
    remove: "ZREM",
    read: { command: "ZSCORE", part: "score" },
  },
  list: { parts: { value: "Value" }, add: "RPUSH", remove: "LREM" },
  stream: { parts: { name: "Field", value: "Value" }, add: "XADD", remove: "XDEL" },
};

const redisLine = (database: number, words: Bytes[]): string =>
  commandLine("redis-cli", "-n", String(database), ...words.map((bytes) => ({ bytes })));

/** `words` are a command, its key and further arguments. */
function withCondition(words: Bytes[], condition: Condition | undefined): Bytes[] {
  if (!condition) {
    return words;
  }
  const { command, element, expected } = condition;
  const test = [fromText(command), element, fromText(expected === null ? "absent" : "present"), expected ?? EMPTY];
  return [...["EVAL", RUN_IF, "1"].map(fromText), words[1] ?? EMPTY, ...test, ...words];
}

function commandAction(
  database: number,
  title: string,
  fields: Field[],
  wordsOf: (entered: Entered) => Bytes[],
  conditionOf?: (entered: Entered) => Condition | undefined,
): Action {
  return {
    title,
    fields,
    command: (entered) => redisLine(database, wordsOf(entered)),
    submitLabel: title.split(" ")[0] ?? "",
    run: async (entered) => {
      const reply = await runCommand(database, withCondition(wordsOf(entered), conditionOf?.(entered)));
      if (reply && "error" in reply) {
        throw new Error(reply.error?.replace(/^ERR | script: \w+, on .*/g, ""));
      }
      return undefined;
    },
  };
}

export function expiryAction(database: number, key: Bytes): Action {
  const field = { name: "ttl", label: "Time to live; empty for none", hint: "1h30m", isOptional: true };
  return commandAction(database, "Set the expiry", [field], (entered) =>
    entered("ttl").trim()
      ? [fromText("EXPIRE"), key, fromText(String(parseTtl(entered("ttl"))))]
      : [fromText("PERSIST"), key],
  );
}

function streamItem(item: Item): ReactNode {
  const pairs = item.fields?.map((field) => [member(field, "name") ?? EMPTY, member(field, "value") ?? EMPTY]);
  const others = Object.entries(item).filter(([name]) => name !== "kind" && name !== "id");
  return (pairs ?? others.map((pair) => pair.map((each) => fromText(String(each)))))
    .slice(0, 50)
    .map(([name = EMPTY, value = EMPTY], at) => (
      <div key={at}>
        <span className="muted">
          <ByteText bytes={name} />
        </span>{" "}
        <ByteText bytes={value} />
      </div>
    ));
}

export function Collection(props: {
  place: Place;
  type: CollectionType;
  version: string;
  lacks?: string;
}): ReactElement {
  const { place, type, version, lacks } = props;
  const { keyspace, key } = place;
  const { parts, add, remove, read } = SHAPES[type];
  const [cursors, setCursors] = useState<{ cursor: string; position: number }[]>([]);
  const query = { keyspace, key: { bytes: key }, limit: PAGE_ITEMS, cursor: cursors.at(-1)?.cursor };
  const firstPosition = cursors.at(-1)?.position ?? 0;
  const page = useLoad(
    `${version} ${query.cursor ?? ""}`,
    (signal) => browse<{ items: Item[]; cursor?: string }>("v1/key/elements", query, signal),
    {
      keepsPrevious: true,
    },
  );
  const database = databaseOf(keyspace);

  const unchanged = (item: Item): Condition | undefined =>
    read && {
      command: read.command,
      element: member(item, "name") ?? EMPTY,
      expected: member(item, read.part) ?? EMPTY,
    };
  // An existing element keeps its name, so that is no field then.
  const putAction = (number: number, item?: Item): Action => {
    const initialOf = (name: string): string => escaped((item && member(item, name)) ?? EMPTY);
    const fields = Object.entries(parts)
      .filter(([name]) => !item || name !== "name")
      .map(([name, label]) => ({
        name,
        label: `${label}, with escapes such as \\n and \\\\`,
        initial: initialOf(name),
        isOptional: name === "value",
      }));
    const conditionOf = (entered: Entered): Condition | undefined =>
      item
        ? unchanged(item)
        : read && { command: read.command, element: parseEscaped(entered("name")), expected: null };
    const wordsOf = (entered: Entered): Bytes[] => [
      fromText(add),
      key,
      ...(type === "stream" ? [fromText("*")] : []),
      ...Object.keys(parts).map((name) => parseEscaped(item && name === "name" ? initialOf(name) : entered(name))),
    ];
    return commandAction(number, item ? "Change the element" : "Add an element", fields, wordsOf, conditionOf);
  };
  const removeAction = (number: number, item: Item): Action => {
    const title = "Remove the element";
    if (type !== "list") {
      const words = [fromText(remove), key, member(item, type === "stream" ? "id" : "name") ?? EMPTY];
      return commandAction(
        number,
        title,
        [],
        () => words,
        () => unchanged(item),
      );
    }
    // Redis removes by value, so the element first gets a value that no other has.
    const position = fromText(String(firstPosition + (page.data?.items.indexOf(item) ?? 0)));
    const marker = fromText(newRequestId());
    const words = [fromText(remove), key, fromText("1"), marker];
    const condition = { command: "LINDEX", element: position, expected: member(item, "value") ?? EMPTY };
    return {
      ...commandAction(
        number,
        title,
        [],
        () => words,
        () => condition,
      ),
      command: () => `${redisLine(number, [fromText("LSET"), key, position, marker])} && ${redisLine(number, words)}`,
    };
  };
  const buttons = (item: Item): ReactNode =>
    database !== undefined &&
    (item.kind ?? "entry") === "entry" && (
      <>
        {(type === "hash" || type === "zset") && item.ttl_seconds === undefined && (
          <ActionButton className="quiet" lacks={lacks} action={() => putAction(database, item)}>
            Change…
          </ActionButton>
        )}
        <ActionButton className="quiet" lacks={lacks} action={() => removeAction(database, item)}>
          Remove…
        </ActionButton>
      </>
    );
  const columns: Column<Item>[] =
    type === "stream"
      ? [
          { title: "ID", cell: (item) => (item.kind === "entry" ? item.id : [item.kind, item.id].join(" ")) },
          { title: "Fields", kind: "wide", cell: streamItem },
        ]
      : Object.entries(parts).map(([name, title]) => ({
          title,
          kind: name === "score" ? "number" : "wide",
          cell: (item) => <ByteText bytes={member(item, name) ?? EMPTY} limit={1000} />,
        }));

  return (
    <Loaded from={page}>
      {({ items, cursor }) => (
        <>
          <div className="tools">
            {database === undefined ? (
              <span className="muted">Elements can be changed only in the keyspaces of Redis databases.</span>
            ) : (
              <ActionButton lacks={lacks} action={() => putAction(database)}>
                Add an element…
              </ActionButton>
            )}
            <span className="grow" />
            <span className="muted">Page {cursors.length + 1}</span>
            <button type="button" disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
              Previous
            </button>
            <button
              type="button"
              disabled={!cursor}
              onClick={() => setCursors([...cursors, { cursor: cursor ?? "", position: firstPosition + items.length }])}
            >
              Next
            </button>
          </div>
          <Table<Item>
            label="Elements"
            rows={items}
            columns={[
              ...columns,
              items.some((item) => item.ttl_seconds) && {
                title: "Expires in",
                cell: (item) => item.ttl_seconds && duration(item.ttl_seconds * 1000),
              },
              { title: "Actions", kind: "buttons", cell: buttons },
            ]}
          />
        </>
      )}
    </Loaded>
  );
}
