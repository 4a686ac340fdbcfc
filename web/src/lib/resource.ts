import { useCallback, useEffect, useRef, useState } from "react";
import { changeCount, refusal, request, toError } from "./api";
import { isVisible, useStore } from "./store";

export const POLL_MS = 2000;

export interface Resource<T> {
  /** After an error it is the last good result. */
  data?: T;
  error?: Error;
  loadedAt?: number;
  reload: () => void;
}

export interface LoadOptions {
  everyMs?: number;
  /** Shows the previous result while that of a new key loads. */
  keepsPrevious?: boolean;
  /** Does not load again after the user has changed something. */
  isManual?: boolean;
}

/** Calls `load` when `key` changes, after each change by the user, and regularly. A null key loads nothing. */
export function useLoad<T>(
  key: string | null,
  load: (signal: AbortSignal) => Promise<T>,
  { everyMs, keepsPrevious = false, isManual = false }: LoadOptions = {},
): Resource<T> {
  const [state, setState] = useState<Omit<Resource<T>, "reload"> & { key?: string }>({});
  const [round, setRound] = useState(0);
  const latestLoad = useRef(load);
  latestLoad.current = load;
  const changes = useStore(changeCount) * (isManual ? 0 : 1);
  const isHidden = !useStore(isVisible) && everyMs !== undefined;
  const isPaused = useStore(refusal) !== null || isHidden;

  useEffect(() => {
    if (key === null || isPaused) {
      return;
    }
    const controller = new AbortController();
    let timer = 0;
    const run = async (): Promise<void> => {
      try {
        const data = await latestLoad.current(controller.signal);
        controller.signal.throwIfAborted();
        setState({ key, data, loadedAt: Date.now() });
      } catch (error) {
        if (controller.signal.aborted) {
          return;
        }
        setState((last) => ({ ...(last.key === key ? last : { key }), error: toError(error) }));
      }
      if (everyMs !== undefined) {
        timer = setTimeout(() => void run(), everyMs);
      }
    };
    void run();
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, [key, everyMs, round, changes, isPaused]);

  const reload = useCallback(() => setRound((count) => count + 1), []);
  if (state.key === key) {
    return { ...state, reload };
  }
  return { data: keepsPrevious && key !== null ? state.data : undefined, reload };
}

export function useGet<T>(target: string | null, options?: LoadOptions): Resource<T> {
  return useLoad(target, (signal) => request<T>(target ?? "", { signal }), options);
}

export function usePoll<T>(target: string | null, everyMs = POLL_MS): Resource<T> {
  return useGet<T>(target, { everyMs, keepsPrevious: true });
}

/** `value`, once it has stayed the same for a moment. */
export function useSettled<T>(value: T, delayMs = 200): T {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), delayMs);
    return () => clearTimeout(timer);
  }, [value, delayMs]);
  return settled;
}

/** The browser's time, renewed each second. */
export function useTick(): number {
  const [now, setNow] = useState(Date.now);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  return now;
}
