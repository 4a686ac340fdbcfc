// The elements of a new hash, list, set, sorted set or stream: their form, and the request that stores them.
import type { ReactElement } from "react";
import { type Bytes, EMPTY, escaped, toText } from "../lib/bytes";
import { serverNow } from "../lib/format";
import { Table } from "../ui/table";
import { ByteText } from "../ui/text";
import { type CollectionType, SHAPES } from "./collection";

/** What the user has typed for an element, by the names of `Shape.parts`. */
export type TypedElement = Record<string, string>;

export interface NewCollection {
  type: CollectionType;
  /** Of a stream, the fields of its first entry. */
  elements: Record<string, Bytes>[];
}

const partsOf = (type: CollectionType): [string, string][] => Object.entries(SHAPES[type].parts);

export function parseElements(
  type: CollectionType,
  typed: TypedElement[],
  parse: (text: string) => Bytes,
): NewCollection {
  const elements = typed.map((each) =>
    Object.fromEntries(partsOf(type).map(([name]) => [name, parse(each[name] ?? "")])),
  );
  const names = type === "list" || type === "stream" ? [] : elements.map(({ name }) => name ?? EMPTY);
  const repeated = names.find((name, at) => names.indexOf(name) !== at);
  if (repeated !== undefined) {
    throw new Error(`"${escaped(repeated)}" is there twice. Remove or rename one of them.`);
  }
  return { type, elements };
}

/** The members `type` and `items` of `PUT /v1/key/elements`. */
export function elementsBody({ type, elements }: NewCollection): object {
  const jsonMember = ([name, bytes]: [string, Bytes]): [string, string] => {
    const text = toText(bytes);
    return text === null ? [`${name}_base64`, btoa(bytes)] : [name, text];
  };
  const items = elements.map((element) => Object.fromEntries(Object.entries(element).map(jsonMember)));
  return {
    type,
    items: type === "stream" ? [{ kind: "entry", id: `${Math.round(serverNow())}-0`, fields: items }] : items,
  };
}

export function ElementFields(props: {
  type: CollectionType;
  typed: TypedElement[];
  onChange: (typed: TypedElement[]) => void;
}): ReactElement {
  const { type, typed, onChange } = props;
  return (
    <div className="elements">
      {type === "stream" && (
        <p className="muted">These are the fields of the first entry. Its ID is the current time.</p>
      )}
      <div className="element small muted" aria-hidden="true">
        {partsOf(type).map(([name, label]) => (
          <span key={name}>{label}</span>
        ))}
      </div>
      {typed.map((element, at) => (
        <div key={at} className="element">
          {partsOf(type).map(([name, label]) => (
            <input
              key={name}
              className="bytes"
              aria-label={`${label} ${at + 1}`}
              required={name === "score" || name === "name"}
              spellCheck={false}
              autoCapitalize="none"
              value={element[name] ?? ""}
              onChange={(event) =>
                onChange(typed.map((each) => (each === element ? { ...each, [name]: event.target.value } : each)))
              }
            />
          ))}
          <button
            type="button"
            className="quiet"
            aria-label={`Remove row ${at + 1}`}
            disabled={typed.length === 1}
            onClick={() => onChange(typed.filter((each) => each !== element))}
          >
            Remove
          </button>
        </div>
      ))}
      <button type="button" onClick={() => onChange([...typed, {}])}>
        Add a row
      </button>
    </div>
  );
}

export function ElementPreview({ collection: { type, elements } }: { collection: NewCollection }): ReactElement {
  return (
    <Table<Record<string, Bytes>>
      label="New elements"
      rows={elements}
      columns={partsOf(type).map(([name, title]) => ({
        title,
        kind: name === "score" ? "number" : "wide",
        cell: (element) => <ByteText bytes={element[name] ?? EMPTY} limit={1000} />,
      }))}
    />
  );
}
