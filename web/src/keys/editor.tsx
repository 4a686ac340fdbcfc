import { type FormEvent, type ReactElement, useMemo, useState } from "react";
import { toError } from "../lib/api";
import { type Bytes, concat, EMPTY, escaped, fromText, parseEscaped, pieces, slice, toText } from "../lib/bytes";
import { parseTtl } from "../lib/format";
import { Choice, ErrorNote, Toggle } from "../ui/layout";
import { type Draft, useDraftPlace } from "./drafts";
import { ElementFields, parseElements } from "./elements";
import type { KeyRecord } from "./records";
import { type Lifetime, SaveDialog, type Write } from "./save";

interface EditorProps {
  keyspace: string;
  isQuorum: boolean;
  /** For a new key, the start of its name. */
  name: Bytes;
  /** The whole record; null for a new key. */
  base: KeyRecord | null;
  /** The bytes of the value that are edited. All others stay. */
  part?: [number, number];
  /** Gets the key if it was saved. */
  onDone: (key?: Bytes) => void;
}

const TYPES = [
  ["string", "String"],
  ["hash", "Hash"],
  ["list", "List"],
  ["set", "Set"],
  ["zset", "Sorted set"],
  ["stream", "Stream"],
] as const;

/** A text area would change or hide anything else. */
const isPlain = (bytes: Bytes, keepsLines = true): boolean =>
  pieces(bytes, keepsLines).every((piece) => !piece.isEscape);

export function Editor({ keyspace, isQuorum, name, base, part, onDone }: EditorProps): ReactElement {
  const whole = base?.bytes ?? EMPTY;
  const place = useDraftPlace(keyspace, base && name);
  const [kept] = useState(place.get);
  const [from, to] = kept?.part ?? part ?? [0, whole.length];
  const initial = useMemo(() => {
    const bytes = slice(whole, from, to);
    return isPlain(bytes)
      ? { text: toText(bytes) ?? "", hasEscapes: false }
      : { text: escaped(bytes, true), hasEscapes: true };
  }, [whole, from, to]);
  const [draft, showDraft] = useState<Draft>(kept?.draft ?? initial);
  const { type = "string", elements = [{}] } = draft;
  const [key, setKey] = useState(escaped(name));
  const [expiry, setExpiry] = useState(base?.expires_at_ms !== undefined || base?.lease ? "keep" : "none");
  const [ttl, setTtl] = useState("1h");
  const [write, setWrite] = useState<Write>();
  const [error, setError] = useState<Error>();

  const setDraft = (next: Draft): void => {
    showDraft(next);
    place.set({ base, part: [from, to], draft: next });
  };
  const finish = (saved?: Bytes): void => {
    place.clear();
    onDone(saved);
  };
  const parse = draft.hasEscapes ? parseEscaped : fromText;
  const attempt = (step: () => void): void => {
    try {
      step();
      setError(undefined);
    } catch (thrown) {
      setError(toError(thrown));
    }
  };
  const switchEscapes = (hasEscapes: boolean): void => {
    const convert = (text: string, keepsLines: boolean): string => {
      const bytes = parse(text);
      if (!hasEscapes && !isPlain(bytes, keepsLines)) {
        throw new Error("This value has bytes that only escapes can show.");
      }
      return hasEscapes ? escaped(bytes, keepsLines) : (toText(bytes) ?? "");
    };
    const converted = elements.map((element) =>
      Object.fromEntries(Object.entries(element).map(([part, text]) => [part, convert(text, false)])),
    );
    setDraft({ type, hasEscapes, text: convert(draft.text, true), elements: converted });
  };
  const review = (event: FormEvent): void => {
    event.preventDefault();
    attempt(() => {
      const lifetime = (expiry === "ttl" ? parseTtl(ttl) : expiry) as Lifetime;
      const collection = type === "string" ? undefined : parseElements(type, elements, parse);
      const bytes = collection ? EMPTY : concat(slice(whole, 0, from), parse(draft.text), slice(whole, to));
      setWrite({ keyspace, key: base ? name : parseEscaped(key), bytes, collection, lifetime, base, isQuorum });
    });
  };

  return (
    <>
      <form onSubmit={review}>
        {!base && (
          <label className="field">
            Key
            <input
              className="bytes"
              required
              autoFocus
              spellCheck={false}
              value={key}
              onChange={(event) => setKey(event.target.value)}
            />
          </label>
        )}
        {!base && !isQuorum && (
          <Choice label="Type" value={type} options={TYPES} onChange={(value) => setDraft({ ...draft, type: value })} />
        )}
        {kept && <p className="notice">This is your unsaved draft.</p>}
        {to - from < whole.length && (
          <p className="muted">
            You edit bytes {from.toLocaleString("en")} to {to.toLocaleString("en")}. All others stay as they are.
          </p>
        )}
        {type !== "string" ? (
          <ElementFields type={type} typed={elements} onChange={(typed) => setDraft({ ...draft, elements: typed })} />
        ) : (
          <textarea
            aria-label="Value"
            className="value"
            rows={12}
            autoFocus={base !== null}
            spellCheck={false}
            autoCapitalize="none"
            value={draft.text}
            onChange={(event) => setDraft({ ...draft, text: event.target.value })}
          />
        )}
        <div className="tools">
          <Toggle
            label={"Escapes: \\x00 \\r \\\\"}
            isOn={draft.hasEscapes}
            onChange={(isOn) => attempt(() => switchEscapes(isOn))}
          />
          <select aria-label="Expiry" value={expiry} onChange={(event) => setExpiry(event.target.value)}>
            {base && <option value="keep">Keep the {base.lease ? "lease" : "expiry"}</option>}
            <option value="none">Does not expire</option>
            <option value="ttl">Expires after</option>
          </select>
          {expiry === "ttl" && (
            <input aria-label="Time to live" size={8} value={ttl} onChange={(event) => setTtl(event.target.value)} />
          )}
        </div>
        {error && <ErrorNote error={error} />}
        <div className="buttons">
          <button type="button" onClick={() => finish()}>
            Cancel
          </button>
          <button className="primary">Review…</button>
        </div>
      </form>
      {write && (
        <SaveDialog
          title="Save this change?"
          write={write}
          submitLabel="Save"
          onSaved={() => finish(write.key)}
          onClose={() => setWrite(undefined)}
        />
      )}
    </>
  );
}
