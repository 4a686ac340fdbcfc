#!/usr/bin/env node

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { parseArgs } from "node:util";
import { messageOf } from "./errors.js";
import { createGateway } from "./gateway.js";
import { Store } from "./store.js";

const USAGE = `Usage: kvstore-graphql [flags]

Serves the tables and keys of one kvstore keyspace at /graphql.

  --url URL                     HTTP address of kvstore [http://127.0.0.1:8080]
  --keyspace NAME               Keyspace to serve [default]
  --cacert FILE                 CA certificate of an https:// URL [those of Node.js]
  --listen HOST:PORT            Address to listen on [127.0.0.1:4000]
  --tls-cert FILE               Serve HTTPS with this certificate
  --tls-key FILE                The key of that certificate
  --insecure                    Allow plain HTTP on an address other than loopback
  --allowed-hosts HOST,...      Host names of this gateway, besides localhost
  --allowed-origins ORIGIN,...  Other sites whose pages may call it, such as https://shop.example
  --version, --help`;

const STOP_MS_MAX = 5_000;
const list = { type: "string", multiple: true } as const;
const FLAGS = {
  url: { type: "string", default: "http://127.0.0.1:8080" },
  keyspace: { type: "string" },
  cacert: { type: "string" },
  listen: { type: "string", default: "127.0.0.1:4000" },
  "tls-cert": { type: "string" },
  "tls-key": { type: "string" },
  insecure: { type: "boolean" },
  "allowed-hosts": list,
  "allowed-origins": list,
  version: { type: "boolean" },
  help: { type: "boolean", short: "h" },
} as const;

const read = (file?: string) => (file === undefined ? undefined : readFileSync(file, "utf8"));
const split = (lists: string[] = []) =>
  lists.flatMap((each) => each.toLowerCase().split(",")).map((each) => each.trim());

async function main(): Promise<void> {
  const { values: flags } = parseArgs({ options: FLAGS });
  if (flags.help || flags.version) {
    const { version } = JSON.parse(readFileSync(`${__dirname}/../package.json`, "utf8")) as { version: string };
    console.log(flags.help ? USAGE : `kvstore-graphql ${version}`);
    return;
  }

  const [, address, port] = /^(\[.+\]|[^:]+):(\d+)$/.exec(flags.listen) ?? [];
  if (!address) throw new Error("--listen needs HOST:PORT");
  const host = address.replace(/^\[|\]$/g, "").toLowerCase();
  const [ca, cert, key] = [read(flags.cacert), read(flags["tls-cert"]), read(flags["tls-key"])];
  if (ca !== undefined) new X509Certificate(ca); // TLS would silently ignore a file without a certificate.
  if ((cert === undefined) !== (key === undefined)) throw new Error("--tls-cert and --tls-key need each other");
  if (!cert && !flags.insecure && !/^(localhost|::1|127(\.\d+){3})$/.test(host)) {
    throw new Error("an address other than loopback needs --tls-cert and --tls-key, or --insecure");
  }
  const [hosts, origins] = [split(flags["allowed-hosts"]), split(flags["allowed-origins"])];
  if (!hosts.every((each) => /^[\w.-]+$/.test(each))) throw new Error("--allowed-hosts needs names, without ports");
  if (!origins.every((each) => URL.canParse(each) && new URL(each).origin === each)) {
    throw new Error("--allowed-origins needs origins such as https://shop.example, without a path");
  }

  const store = new Store({ url: flags.url, keyspace: flags.keyspace, ca });
  const warning = await store.probe();
  if (warning) console.error(`kvstore-graphql: warning: ${warning}`);
  const gateway = createGateway(store, { hosts: [host, ...hosts], origins });
  const server = cert === undefined ? http.createServer(gateway) : https.createServer({ cert, key }, gateway);
  await once(server.listen(Number(port), host), "listening");
  for (const signal of ["SIGTERM", "SIGINT"]) {
    process.once(signal, () => {
      server.close(() => process.exit(0));
      // Subscriptions never finish.
      setTimeout(() => server.closeAllConnections(), STOP_MS_MAX);
    });
  }
  console.log(`listening on http${cert ? "s" : ""}://${address}:${(server.address() as AddressInfo).port}/graphql`);
}

main().catch((error: unknown) => {
  console.error(`kvstore-graphql: ${messageOf(error)}`);
  process.exit(2);
});
