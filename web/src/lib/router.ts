// The part of the address after # holds the page and its selection, so that every view can be shared.
import { Store, useStore } from "./store";

export type Parameters = Record<string, string | undefined>;

export interface Route {
  page: string;
  parameters: Parameters;
}

function readRoute(): Route {
  const [, page = "", query = ""] = /^#\/?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  return { page, parameters: Object.fromEntries(new URLSearchParams(query)) };
}

const route = new Store(readRoute());
addEventListener("hashchange", () => route.set(readRoute()));

export const useRoute = (): Route => useStore(route);

export function link(page: string, parameters: Parameters = {}): string {
  const given = Object.entries(parameters).filter((entry): entry is [string, string] => entry[1] !== undefined);
  const query = new URLSearchParams(given).toString().replaceAll("%3A", ":").replaceAll("%2F", "/");
  return `#/${page}${query && "?"}${query}`;
}

/** The current page with some parameters changed. Undefined removes one. */
export const linkWith = (changes: Parameters): string =>
  link(route.get().page, { ...route.get().parameters, ...changes });

/** With `isNewEntry` the browser's Back button returns to the previous state. */
export function setParameters(changes: Parameters, isNewEntry = false): void {
  history[isNewEntry ? "pushState" : "replaceState"](null, "", linkWith(changes));
  route.set(readRoute());
}
