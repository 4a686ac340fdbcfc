// Loads the visible rows of the key tree, or the results of a search.
import { useMemo } from "react";
import { changeCount, type Query, url } from "../lib/api";
import { type Bytes, EMPTY, member, parseLeniently } from "../lib/bytes";
import { containsInOrder, parsePattern } from "../lib/pattern";
import { type Resource, useLoad } from "../lib/resource";
import { useStore } from "../lib/store";
import { browse, type Listed, timeParameter } from "./records";

export type SearchMode = "prefix" | "name" | "value";

export interface Source {
  keyspace: string;
  prefix: Bytes;
  /** Empty: a flat list. */
  delimiter: Bytes;
  /** The name after the prefix has all `parts` in this order, or the value has the only one. */
  search?: { mode: Exclude<SearchMode, "prefix">; parts: Bytes[] };
  atMs?: number;
}

interface RowBase {
  /** A key, or the prefix of a folder. */
  name: Bytes;
  /** The prefix of the folder that it is in. */
  parent: Bytes;
  depth: number;
}

export type Row =
  | (RowBase & { kind: "folder"; isOpen: boolean })
  | (RowBase & { kind: "key"; record: Listed })
  | (RowBase & { kind: "more"; examined: number; pageCount: number });

interface Page {
  folders: object[];
  keys: Listed[];
  examined: number;
  cursor?: string;
}

/** The open folders, each with the number of its pages to show. The root needs no entry. */
export type OpenFolders = ReadonlyMap<Bytes, number>;

const PAGE_ITEMS = 200;
/** A search goes on by itself while it has found little, for up to this many requests at a time. */
const SEARCH_PAGES = 20;

/** What to load for the text of the search field. A star is a wildcard in names, but not in values. */
export function parseSearch(mode: SearchMode, text: string): Pick<Source, "prefix" | "search"> {
  const all = mode === "value" ? [parseLeniently(text)] : parsePattern(text);
  const prefix = (mode === "prefix" ? all.shift() : undefined) ?? EMPTY;
  const parts = all.filter((part) => part !== EMPTY);
  return { prefix, search: parts.length > 0 ? { mode: mode === "value" ? mode : "name", parts } : undefined };
}

class Loader {
  private readonly pages = new Map<string, Page>();

  constructor(private readonly source: Source) {}

  private async page(prefix: Bytes, cursor: string | undefined, signal: AbortSignal): Promise<Page> {
    const { keyspace, delimiter, search, atMs } = this.source;
    // The server takes one part, and `matches` checks the others.
    const longest = search?.parts.reduce((one, other) => (other.length > one.length ? other : one)) ?? EMPTY;
    const filter: Query = search
      ? { [search.mode === "name" ? "key_contains" : "value_contains"]: { bytes: longest } }
      : { delimiter: { bytes: delimiter } };
    const query = {
      keyspace,
      prefix: { bytes: prefix },
      ...filter,
      at: timeParameter(atMs),
      limit: PAGE_ITEMS,
      cursor,
    };
    const id = url("", query);
    const page = this.pages.get(id) ?? (await browse<Page>("v1/browse", query, signal));
    this.pages.set(id, page);
    return page;
  }

  private matches(name: Bytes): boolean {
    const { prefix, search } = this.source;
    return search?.mode !== "name" || containsInOrder(name.slice(prefix.length), search.parts);
  }

  async rows(parent: Bytes, depth: number, open: OpenFolders, signal: AbortSignal): Promise<Row[]> {
    const items: Row[] = [];
    const wanted = open.get(parent) ?? 1;
    let [cursor, examined, pageCount]: [string | undefined, number, number] = [undefined, 0, 0];
    do {
      const page: Page = await this.page(parent, cursor, signal);
      for (const folder of page.folders) {
        const name = member(folder, "prefix") ?? EMPTY;
        items.push({ kind: "folder", name, parent, depth, isOpen: open.has(name) });
      }
      for (const record of page.keys) {
        const name = member(record, "key") ?? EMPTY;
        if (this.matches(name)) {
          items.push({ kind: "key", name, parent, depth, record });
        }
      }
      [cursor, examined, pageCount] = [page.cursor, examined + page.examined, pageCount + 1];
    } while (
      cursor !== undefined &&
      (pageCount < wanted || (items.length < PAGE_ITEMS && pageCount < wanted + SEARCH_PAGES - 1))
    );

    items.sort((one, other) => (one.name < other.name ? -1 : 1));
    const groups = await Promise.all(
      items.map(async (item) =>
        item.kind === "folder" && item.isOpen
          ? [item, ...(await this.rows(item.name, depth + 1, open, signal))]
          : [item],
      ),
    );
    const more: Row[] =
      cursor === undefined ? [] : [{ kind: "more", name: parent, parent, depth, examined, pageCount }];
    return [...groups.flat(), ...more];
  }
}

/** Pages are read again when `round` changes, and after each change by the user. */
export function useRows(source: Source | null, open: OpenFolders, round: number): Resource<Row[]> {
  const id = JSON.stringify([source, round, useStore(changeCount)]);
  // eslint-disable-next-line react-hooks/exhaustive-deps -- `id` stands for the source
  const loader = useMemo(() => source && new Loader(source), [id]);
  const load = async (signal: AbortSignal): Promise<Row[]> =>
    (source && loader?.rows(source.prefix, 0, open, signal)) ?? [];
  return useLoad(source && id + JSON.stringify([...open]), load, { keepsPrevious: true, isManual: true });
}

/** The delimiter that more of the first keys contain. */
export async function guessDelimiter(keyspace: string, signal: AbortSignal): Promise<string> {
  const page = await browse<Page>("v1/browse", { keyspace, limit: 50 }, signal).catch(() => ({ keys: [] }));
  const count = (delimiter: string): number =>
    page.keys.filter((key) => member(key, "key")?.includes(delimiter)).length;
  return count("/") > count(":") ? "/" : ":";
}

/** The folders below `prefix` that contain `name`. */
export function foldersOf(name: Bytes, prefix: Bytes, delimiter: Bytes): Bytes[] {
  const DEPTH_MAX = 32;
  const folders: Bytes[] = [];
  let end = prefix.length;
  while (delimiter && name.startsWith(prefix) && name.includes(delimiter, end) && folders.length < DEPTH_MAX) {
    end = name.indexOf(delimiter, end) + delimiter.length;
    folders.push(name.slice(0, end) as Bytes);
  }
  return folders;
}
