import { readFileSync } from "node:fs";
import * as grpc from "@grpc/grpc-js";
import { InvalidArgumentError } from "./errors.js";
import { bytesOf, checkOptions, flagOf, listOf, positive, textOf } from "./input.js";
import { Login } from "./login.js";
import type { ClientOptions, TlsOptions } from "./types.js";
import { type Location, parseEndpoints, parseUrl } from "./url.js";

const DEFAULT_TIMEOUT_MS = 5000;
const CLIENT_OPTIONS = [
  "keyspace",
  "timeoutMs",
  "tls",
  "user",
  "password",
  "apiKey",
  "tokenSource",
  "zone",
  "discover",
  "join",
];

export interface Config {
  addresses: string[];
  keyspace: string;
  timeoutMs: number;
  zone: string;
  discover: boolean;
  join: boolean;
  credentials: grpc.ChannelCredentials;
  login: Login;
}

export function configOf(endpoints: string | readonly string[], given: ClientOptions): Config {
  checkOptions("KVStoreClient", given, CLIENT_OPTIONS);
  const { addresses, options, files } = locate(endpoints);
  Object.assign(options, Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)));
  return {
    addresses,
    keyspace: textOf("keyspace", options.keyspace),
    timeoutMs: positive("timeoutMs", options.timeoutMs ?? DEFAULT_TIMEOUT_MS),
    zone: textOf("zone", options.zone),
    discover: flagOf("discover", options.discover ?? true),
    join: flagOf("join", options.join ?? true),
    credentials: credentialsOf(options.tls, files),
    login: new Login(options),
  };
}

function locate(endpoints: string | readonly string[]): Location {
  if (typeof endpoints === "string" && endpoints.includes("://")) return parseUrl(endpoints);
  const texts = typeof endpoints === "string" ? endpoints.split(",") : listOf("endpoints", endpoints);
  return { addresses: parseEndpoints(texts), options: {}, files: {} };
}

function credentialsOf(tls: ClientOptions["tls"], files: Location["files"]): grpc.ChannelCredentials {
  if (tls === undefined || tls === false) return grpc.credentials.createInsecure();
  const given = tls === true ? {} : tls;
  checkOptions("tls", given, ["ca", "cert", "key"]);
  const load = (part: keyof TlsOptions) => {
    const content = given[part] ?? (files[part] && readFileSync(files[part]));
    const pem = content === undefined ? null : bytesOf(part, content);
    if (pem?.includes("-----BEGIN ") === false) throw new Error(`${files[part] ?? part} holds nothing in PEM format`);
    return pem;
  };
  try {
    return grpc.credentials.createSsl(load("ca"), load("key"), load("cert"));
  } catch (cause) {
    throw new InvalidArgumentError(`cannot set up TLS: ${String(cause)}`, { cause });
  }
}
