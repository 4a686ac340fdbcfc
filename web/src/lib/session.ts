// Who is logged in, and what they may do. The token is never in a cookie, which all ports of a host would get.
import { createContext, useContext } from "react";
import { refusal, request, token } from "./api";
import { type Bytes, EMPTY, fromText, member, prefixEnd } from "./bytes";

export type Permission = "observe" | "operate" | "secure" | "backup" | "audit";
export type KeyPermission = "list" | "read" | "write" | "link";

export interface Caller {
  user: string;
  secured: boolean;
  permissions: Permission[];
  keyspaces?: Record<string, Record<KeyPermission, object[]>>;
}

export const CallerContext = createContext<Caller>({ user: "", secured: true, permissions: [] });
export const useCaller = (): Caller => useContext(CallerContext);

/** Returns the permission if the caller lacks it. `secure` includes reading what `audit` may read. */
export function lacks(caller: Caller, permission: Permission): Permission | undefined {
  const has = (name: Permission): boolean => caller.permissions.includes(name);
  return has(permission) || (permission === "audit" && has("secure")) ? undefined : permission;
}

export function grantedRanges(caller: Caller, permission: KeyPermission, keyspace: string): [Bytes, Bytes][] {
  if (!caller.keyspaces) {
    return [[EMPTY, EMPTY]];
  }
  const ranges = Object.hasOwn(caller.keyspaces, keyspace) ? caller.keyspaces[keyspace]?.[permission] : [];
  return (ranges ?? []).map((range) => [member(range, "from") ?? EMPTY, member(range, "to") ?? EMPTY]);
}

/** As `lacks`, for all keys that begin with `prefix`. */
export function lacksOnKeys(
  caller: Caller,
  permission: KeyPermission,
  keyspace: string,
  prefix: Bytes,
): KeyPermission | undefined {
  const end = prefixEnd(prefix);
  const covers = ([from, to]: [Bytes, Bytes]): boolean => from <= prefix && (!to || (end !== "" && end <= to));
  return grantedRanges(caller, permission, keyspace).some(covers) ? undefined : permission;
}

/** As `lacks`, for one key. */
export function lacksOnKey(
  caller: Caller,
  permission: KeyPermission,
  keyspace: string,
  key: Bytes,
): KeyPermission | undefined {
  const contains = ([from, to]: [Bytes, Bytes]): boolean => from <= key && (!to || key < to);
  return grantedRanges(caller, permission, keyspace).some(contains) ? undefined : permission;
}

// ---- logging in and out; the tabs of one console share their token ----

const tabs = new BroadcastChannel(`kvstore ${location.pathname}`);

function adoptToken(text: string): void {
  token.set(text);
  refusal.set(null);
}

tabs.onmessage = ({ data }: MessageEvent<{ token?: string }>) => {
  if (data.token === undefined) {
    if (token.get() && refusal.get() === null) {
      tabs.postMessage({ token: token.get() });
    }
  } else if (data.token === "") {
    token.set("");
    location.reload();
  } else if (!token.get() || refusal.get() !== null) {
    adoptToken(data.token);
  }
};
if (!token.get()) {
  tabs.postMessage({});
}

function share(text: string): void {
  adoptToken(text);
  tabs.postMessage({ token: text });
}

export async function logInWithPassword(user: string, password: string): Promise<void> {
  const headers = { Authorization: `Basic ${btoa(fromText(`${user}:${password}`))}` };
  share((await request<{ token: string }>("v1/security/login", { method: "POST", headers, isRead: true })).token);
}

export async function logInWithToken(text: string): Promise<void> {
  if (!/^[!-~]+$/.test(text)) {
    throw new Error("An API key or token has only ASCII characters and no spaces. Copy it again.");
  }
  await request("v1/security/whoami", { headers: { Authorization: `Bearer ${text}` } });
  share(text);
}

/** Reloading drops all data that the user has seen. */
export function logOut(): void {
  token.set("");
  tabs.postMessage({ token: "" });
  location.reload();
}
