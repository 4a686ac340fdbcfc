// Unsaved edits. They outlast a visit to another key or page, but not a reload, since values may be secret.
import type { Bytes } from "../lib/bytes";
import { useCaller } from "../lib/session";
import type { TypedElement } from "./elements";
import type { KeyRecord } from "./records";

export interface Draft {
  text: string;
  hasEscapes: boolean;
  /** Of a new key. Any type but a string uses `elements` in place of `text`. */
  type?: KeyRecord["type"];
  elements?: TypedElement[];
}

interface KeptDraft {
  /** The record that the edit began with. */
  base: KeyRecord | null;
  part: [number, number];
  draft: Draft;
}

interface DraftPlace {
  get: () => KeptDraft | undefined;
  set: (kept: KeptDraft) => void;
  clear: () => void;
}

const drafts = new Map<string, KeptDraft>();
addEventListener("beforeunload", (event) => (drafts.size > 0 ? event.preventDefault() : undefined));

/** A null key stands for a new one. Each user has their own drafts. */
export function useDraftPlace(keyspace: string, key: Bytes | null): DraftPlace {
  const id = JSON.stringify([useCaller().user, keyspace, key]);
  return { get: () => drafts.get(id), set: (kept) => drafts.set(id, kept), clear: () => drafts.delete(id) };
}
