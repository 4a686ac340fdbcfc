import { useSyncExternalStore } from "react";

/** A value outside React that components can follow. */
export class Store<T> {
  private readonly listeners = new Set<() => void>();

  constructor(private value: T) {}

  readonly get = (): T => this.value;

  set(value: T): void {
    this.value = value;
    for (const listener of [...this.listeners]) {
      listener();
    }
  }

  readonly subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };
}

export function useStore<T>(store: Store<T>): T {
  return useSyncExternalStore(store.subscribe, store.get);
}

/** A store whose text the browser keeps, unless it blocks site data. Empty text is removed. */
export function savedStore(kind: "localStorage" | "sessionStorage", name: string): Store<string> {
  // Several clusters may be behind one proxy.
  const key = `kvstore ${name} ${location.pathname}`;
  const store = new Store("");
  try {
    const storage = window[kind];
    store.set(storage.getItem(key) ?? "");
    store.subscribe(() => (store.get() ? storage.setItem(key, store.get()) : storage.removeItem(key)));
  } catch {
    // It then lasts as long as the page.
  }
  return store;
}

export const isVisible = new Store(!document.hidden);
document.addEventListener("visibilitychange", () => isVisible.set(!document.hidden));
