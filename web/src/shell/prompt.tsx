// A prompt for Redis commands. Its history may hold secrets, so it lasts only as long as the page.
import { type FormEvent, type KeyboardEvent, type ReactElement, useEffect, useRef, useState } from "react";
import { type Reply, request, runCommand, toError } from "../lib/api";
import { type Bytes, escaped, fromText, member, parseEscaped } from "../lib/bytes";
import { databaseOf, type Keyspace } from "../lib/cluster";
import { commandLine } from "../lib/format";
import { promptKeyspace } from "../lib/keyspace";
import { useLoad } from "../lib/resource";
import { useStore } from "../lib/store";
import { openAction } from "../ui/action";
import { ErrorNote } from "../ui/layout";

const ENTRIES_MAX = 100;
const LINES_MAX = 1000;
const LINE_BYTES_MAX = 16384;

interface Entry {
  id: number;
  line: string;
  text?: string;
  error?: Error;
}

/** As redis-cli does it: escapes count only between double quotes, except that of a single quote. */
function splitWords(line: string): Bytes[] {
  const words = [];
  for (let rest = line.trim(); rest;) {
    const found = /^(?:"((?:[^"\\]|\\.)*)"|'((?:\\'|[^'])*)'|([^\s"']\S*))(?:\s+|$)/.exec(rest);
    if (!found) {
      throw new Error("A quote is not closed, or text follows it without a space.");
    }
    words.push(
      found[1] === undefined ? fromText(found[2]?.replaceAll("\\'", "'") ?? found[3] ?? "") : parseEscaped(found[1]),
    );
    rest = rest.slice(found[0].length);
  }
  return words;
}

function replyLines(reply: Reply): string[] {
  if (reply === null) {
    return ["(nil)"];
  }
  if (Array.isArray(reply)) {
    const width = String(reply.length).length;
    const lines = reply.flatMap((item, at) =>
      replyLines(item).map((line, row) => (row === 0 ? `${at + 1})` : "").padStart(width + 1) + ` ${line}`),
    );
    return lines.length > 0 ? lines : ["(empty array)"];
  }
  const value = member(reply, "value");
  if (value === undefined) {
    const label = reply.integer === undefined ? (reply.error === undefined ? "" : "(error) ") : "(integer) ";
    return [label + escaped(fromText(reply.integer ?? reply.error ?? reply.status ?? ""))];
  }
  // Reports such as that of INFO have lines.
  const start = value.slice(0, LINE_BYTES_MAX) as Bytes;
  const text = escaped(start).replaceAll('"', '\\"').replaceAll("\\r\\n", "\\r\\n\n");
  return `"${text}"${start === value ? "" : ` … ${value.length} bytes in all`}`.split("\n");
}

function replyText(reply: Reply): string {
  const lines = replyLines(reply);
  const rest = lines.length > LINES_MAX ? [`… ${lines.length - LINES_MAX} more lines`] : [];
  return [...lines.slice(0, LINES_MAX), ...rest].join("\n");
}

async function loadCommandNames(signal: AbortSignal): Promise<string[]> {
  const options = { method: "POST", body: { arguments: ["COMMAND", "LIST"] }, isRead: true, signal };
  const { reply } = await request<{ reply: unknown }>("v1/command", options);
  const names = Array.isArray(reply) ? (reply as { value: string }[]) : [];
  return names.map(({ value }) => value.toUpperCase().replace("|", " ")).sort();
}

/** Loaded for each command that needs them, because a number can move to another keyspace. */
async function loadKeyspaces(): Promise<Keyspace[]> {
  return (await request<{ keyspaces: Keyspace[] }>("v1/keyspaces")).keyspaces;
}

export function Prompt({ isOpen, onClose }: { isOpen: boolean; onClose: () => void }): ReactElement {
  const [entries, setEntries] = useState<Entry[]>([]);
  const [line, setLine] = useState("");
  const keyspace = useStore(promptKeyspace);
  const standard = databaseOf(keyspace);
  const [recalled, setRecalled] = useState(0);
  const input = useRef<HTMLInputElement>(null);
  const output = useRef<HTMLDivElement>(null);
  const names = useLoad(isOpen ? "commands" : null, loadCommandNames, { isManual: true }).data ?? [];
  const completions = line ? names.filter((name) => name.startsWith(line.toUpperCase())) : [];

  useEffect(() => input.current?.focus(), [isOpen]);
  useEffect(() => {
    output.current?.scrollTo(0, output.current.scrollHeight);
  }, [entries, isOpen]);

  const answer = async (words: Bytes[]): Promise<string> => {
    const [name = "", argument = ""] = words.map((word) => word.toUpperCase());
    if (name === "SELECT" && words.length === 2 && /^\d{1,7}$/.test(argument)) {
      const number = Number(argument);
      await runCommand(number, [fromText("PING")]);
      const numbered = (await loadKeyspaces()).find((each) => each.database === number);
      promptKeyspace.set(numbered?.name ?? (number === 0 ? "default" : `redis/${number}`));
      return "OK";
    }
    const database = standard ?? (await loadKeyspaces()).find((each) => each.name === keyspace)?.database;
    if (database === undefined) {
      throw new Error(`The keyspace ${keyspace} is not a Redis database, so nothing was run. Choose one with SELECT.`);
    }
    if (name !== "FLUSHALL" && name !== "FLUSHDB") {
      return replyText(await runCommand(database, words));
    }
    openAction({
      title: name === "FLUSHALL" ? "Delete the keys of all Redis databases" : `Delete all keys of database ${database}`,
      confirmation: name,
      command: () => commandLine("redis-cli", "-n", String(database), ...words.map((bytes) => ({ bytes }))),
      submitLabel: "Delete all",
      run: async () => <pre>{replyText(await runCommand(database, words))}</pre>,
    });
    return "(asks for confirmation)";
  };

  const submit = async (event: FormEvent): Promise<void> => {
    event.preventDefault();
    if (!line.trim()) {
      return;
    }
    const entry: Entry = { id: (entries.at(-1)?.id ?? 0) + 1, line };
    const finish = (result: Partial<Entry>): void =>
      setEntries((all) => all.map((each) => (each === entry ? { ...entry, ...result } : each)));
    setEntries([...entries.slice(1 - ENTRIES_MAX), entry]);
    setLine("");
    setRecalled(0);
    try {
      finish({ text: await answer(splitWords(line)) });
    } catch (error) {
      finish({ error: toError(error) });
    }
  };

  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowUp: 1, ArrowDown: -1 }[event.key];
    if (step !== undefined) {
      const back = Math.max(0, Math.min(entries.length, recalled + step));
      setRecalled(back);
      setLine(entries[entries.length - back]?.line ?? "");
    } else if (event.key === "Tab" && !event.shiftKey && completions[0] && !line.endsWith(" ")) {
      setLine(`${completions[0]} `);
    } else if (event.key === "Escape") {
      onClose();
    } else {
      return;
    }
    event.preventDefault();
  };

  return (
    <section className="prompt" aria-label="Command prompt" hidden={!isOpen}>
      <div className="panel-head">
        <span className="muted">
          {completions.slice(0, 12).join(" · ") || "Redis commands. Tab completes, ↑ recalls, and Esc closes."}
        </span>
        <button type="button" className="quiet" onClick={onClose}>
          Close
        </button>
      </div>
      <div ref={output} className="output" role="log" aria-label="Replies" tabIndex={0}>
        {entries.map((entry) => (
          <div key={entry.id}>
            <pre className="muted">&gt; {entry.line}</pre>
            {entry.error ? <ErrorNote error={entry.error} /> : <pre>{entry.text ?? "…"}</pre>}
          </div>
        ))}
      </div>
      <form onSubmit={(event) => void submit(event)}>
        <span>{standard === undefined ? keyspace : `db ${standard}`} &gt;</span>
        <input
          ref={input}
          aria-label="Command"
          value={line}
          spellCheck={false}
          autoComplete="off"
          autoCapitalize="none"
          onChange={(event) => setLine(event.target.value)}
          onKeyDown={onKeyDown}
        />
      </form>
    </section>
  );
}
