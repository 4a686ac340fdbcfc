import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { after, before, test } from "node:test";
import { runInNewContext } from "node:vm";
import { auditServer } from "graphql-http";
import {
  assertError,
  COMMAND,
  FOLDER,
  PROJECT,
  send,
  startGateway,
  startServer,
  stop,
  stopAll,
  until,
} from "./support.js";
import type { Gateway, Result, Server } from "./support.js";

const MANUAL = readFileSync(`${__dirname}/../../README.md`, "utf8");
const RUN = { encoding: "utf8", timeout: 60_000 } as const;
const TYPENAME = '{"query": "{ __typename }"}';

let server: Server, gateway: Gateway;
const blocks = (language: string) =>
  [...MANUAL.matchAll(new RegExp(`\`\`\`${language}\n([^]*?)\`\`\``, "g"))].map((match) => match[1] ?? "");
const repeat = (count: number, make: (index: number) => string) =>
  Array.from({ length: count }, (_, i) => make(i)).join(" ");

before(async () => {
  server = await startServer();
  await server.call("PUT", "/v1/tables/orders", { prefix: "order:", schema: blocks("json")[0] });
  gateway = await startGateway(
    server.url,
    "--allowed-hosts",
    "api.example",
    "--allowed-origins",
    "https://shop.example",
  );
});
after(stopAll);

test("all audits of graphql-http pass", async (context) => {
  const results = await auditServer({ url: gateway.url });
  assert.deepEqual(
    results.filter(({ status }) => status !== "ok").map(({ name }) => name),
    [],
  );
  assert.ok(results.length >= 60);
  context.diagnostic(`${results.length} audits`);
});

test("the examples of the manual work", async () => {
  const examples = blocks("graphql");
  const changes = await gateway.subscribe(examples.pop() ?? "");
  for (const example of examples) await gateway.data(example);
  assert.match(JSON.stringify(await changes.next()), /"type":"PUT","key":"order:17","value":\{"status":"paid"\}/);
  changes.leave();

  const program = `${blocks("js")[0] ?? ""} listOrders(url)`;
  const result: unknown = await runInNewContext(program, { require: createRequire(`${PROJECT}/`), url: server.url });
  assert.equal(JSON.stringify(result), '{"data":{"orders":{"nodes":[{"key":"order:17"},{"key":"order:18"}]}}}');
});

test("the package can be imported as an ES module", () => {
  const program = 'import { buildSchema } from "@kvstore/graphql"; console.log(typeof buildSchema)';
  assert.equal(execFileSync("node", ["--input-type=module", "-e", program], { cwd: PROJECT }).toString(), "function\n");
});

test("root fields are limited, also through aliases and fragments", async () => {
  const fields = (prefix: string, count: number) => repeat(count, (i) => `${prefix}${i}: __typename`);
  await gateway.data(`{ ${fields("a", 100)} }`);
  assertError(await gateway.run(`{ ${fields("a", 101)} }`), "TOO_LARGE", /root fields/);
  const spread = `{ ... { ${fields("a", 50)} } ...B } fragment B on Query { ${fields("b", 51)} }`;
  assertError(await gateway.run(spread), "TOO_LARGE", /root fields/);
});

test("depth is limited, also through fragments", async () => {
  const nested = (levels: number, inner: string) => `${"a { ".repeat(levels)}${inner}${" }".repeat(levels)}`;
  assertError(await gateway.run(`{ ${nested(9, "a")} }`), "INVALID_ARGUMENT", /Cannot query/);
  assertError(await gateway.run(`{ ${nested(10, "a")} }`), "TOO_LARGE", /10 levels/);
  assertError(
    await gateway.run(`{ ${nested(5, "...F")} } fragment F on Query { ${nested(5, "a")} }`),
    "TOO_LARGE",
    /10 levels/,
  );
  assertError(await gateway.run(`{ __schema { ${nested(19, "a")} } }`), "TOO_LARGE", /20 levels/);
  const stream = await gateway.post(JSON.stringify({ query: `subscription { ${nested(10, "a")} }` }), {
    accept: "text/event-stream",
  });
  assert.match(stream.text, /TOO_LARGE/);
});

test("fragments that multiply or form a cycle are rejected", async () => {
  const doubling = repeat(40, (i) => `fragment F${i} on Query { ...F${i + 1} ...F${i + 1} }`);
  for (const root of ["...F0", "__typename"]) assertError(await gateway.run(`{ ${root} } ${doubling}`), "TOO_LARGE");
  assertError(await gateway.run("{ ...F } fragment F on Query { ...F }"), "INVALID_ARGUMENT", /within itself/);
});

test("malformed and oversized requests get an error with a code", async () => {
  const deep = `${"[".repeat(9_000)}${"]".repeat(9_000)}`;
  const bodies = ["", "{", "[]", '{"query": 1}', Buffer.from([0xff]), `{"query": "{ get(key: ${deep}) }"}`];
  for (const body of [...bodies, `{"query": "{ __typename }", "variables": {"a": ${deep}}}`]) {
    assertError(JSON.parse((await gateway.post(body)).text) as Result, "INVALID_ARGUMENT");
  }
  assertError(
    JSON.parse((await gateway.post("{", { accept: "text/event-stream" })).text) as Result,
    "INVALID_ARGUMENT",
  );
  const large = await gateway.post(TYPENAME.padEnd((4 << 20) + 1), { "transfer-encoding": "chunked" });
  assert.equal(large.status, 413);
  assert.equal((await gateway.post(TYPENAME.padEnd(4 << 20))).status, 200);
  assert.equal((await send(`${gateway.url}x`, {})).status, 404);
});

test("the data that one request reads is limited", async () => {
  await server.call("PUT", "/v1/keys/large", { value: "x".repeat(1_000_000) });
  assertError(await gateway.run(`{ ${repeat(70, (i) => `a${i}: scan(prefix: "large") { cursor }`)} }`), "TOO_LARGE");
});

test("aliases cannot multiply the data of a response", async () => {
  const values = (count: number) => repeat(count, (i) => `v${i}: value`);
  await gateway.data(`{ get(key: "large") { ${values(10)} ${repeat(20, () => "key")} } }`);
  for (const query of [
    `{ get(key: "large") { ${values(11)} } }`,
    `{ scan { ${repeat(4, (i) => `n${i}: nodes { ...F }`)} } } fragment F on Entry { ${values(3)} }`,
    `{ ${repeat(11, (i) => `get(key: "large") { v${i}: value }`)} }`,
  ]) {
    assertError(await gateway.run(query), "TOO_LARGE", /aliases/);
  }
  const reads = repeat(7, (i) => `a${i}: scan(prefix: "large") { nodes { ${repeat(10, (j) => `k${j}: key`)} } }`);
  assertError(await gateway.run(`{ ${reads} }`), "TOO_LARGE", /too much data/);
});

test("the size of a response is limited", async () => {
  const items = Array.from({ length: 100 }, (_, i) => ({ key: `row:${i}`, value: "{}" }));
  await server.call("POST", "/v1/batch/put", { items });
  const [long, limit] = ["a".repeat(1_000_000), /response would have more than 67108864 bytes/];
  const rows = (first: number) => `scan(prefix: "row:", first: ${first}) { nodes { ...F } }`;
  const fragment = `fragment F on Entry { ${long}: key }`;

  await gateway.data(`{ ${rows(2)} } ${fragment}`);
  await gateway.data(`{ scan(prefix: "row:") { nodes { key ...F @skip(if: true) } } } ${fragment}`);
  const refused = await gateway.run(`{ ${rows(100)} } ${fragment}`);
  assertError(refused, "TOO_LARGE", limit);
  assert.deepEqual([refused.data, refused.errors?.length], [{ scan: null }, 1]);
  assertError(await gateway.run(`{ ${repeat(70, (i) => `r${i}: ${rows(1)}`)} } ${fragment}`), "TOO_LARGE", limit);
  assertError(await gateway.run(`{ __schema { types { fields { ${long}: name } } } }`), "TOO_LARGE", limit);
  assert.equal((await gateway.run(`{ ${long} }`)).errors?.[0]?.message.length, 4096 + "...".length);

  const puts = repeat(70, (i) => `{put: {key: "written:${i}", value: ""}}`);
  const written = await gateway.run(
    `mutation { transaction(operations: [${puts}]) { ${long}: key } delete(key: "written:0") { key } }`,
  );
  assertError(written, "TOO_LARGE", /the write was applied/, "unknown");
  assertError({ errors: written.errors?.slice(1) }, "TOO_LARGE", limit);
  assert.deepEqual(await gateway.data('{ get(key: "written:0") { key } }'), { get: { key: "written:0" } });
});

test("the size of a response includes its errors, and is counted anew for each event", async () => {
  const schema = { type: "object", properties: { tags: { type: "array", items: { type: "string" } } } };
  await server.call("PUT", "/v1/tables/lists", { prefix: "list:" });
  const put = (key: string, tags: unknown[]) =>
    server.call("PUT", `/v1/keys/${key}`, { value: JSON.stringify({ tags }) });
  await put("list:wrong", Array<number>(100_000).fill(1));
  await server.call("PATCH", "/v1/tables/lists", { schema, no_check: true });
  const other = await startGateway(server.url);

  assertError(await other.run('{ listsByKey(key: "list:wrong") { tags } }'), "TOO_LARGE", /response would have/);

  const changes = await other.subscribe(
    `subscription { listsChanged { value { ${repeat(10, (i) => `t${i}: tags`)} } } }`,
  );
  for (let count = 0; count < 7; count++) {
    await put("list:large", ["x".repeat(1_000_000)]);
    assert.deepEqual(Object.keys((await changes.next()) ?? {}), ["data"]);
  }
  changes.leave();
});

test("a variable counts at each use", async () => {
  const [v, filter] = ["x".repeat(1_000_000), `orders(where: {status: {in: [${repeat(600, () => "$v")}]}}) { cursor }`];
  assertError(await gateway.run(`query($v: String!) { ${filter} }`, { v }), "TOO_LARGE", /each use/);
  assertError(await gateway.run(`query($v: String! = "${v}") { ${filter} }`), "TOO_LARGE", /each use/);
  await gateway.data('mutation($v: String) { put(key: "large", value: $v) { key } }', { v });
});

test("a GET cannot write", async () => {
  const url = `${gateway.url}?query=${encodeURIComponent('mutation { delete(key: "a") { key } }')}`;
  for (const accept of ["application/json", "text/event-stream"])
    assert.equal((await send(url, { headers: { accept } })).status, 405);
});

test("a foreign Host or Origin is refused", async () => {
  const status = async (headers: Record<string, string>) => (await gateway.post(TYPENAME, headers)).status;
  for (const origin of ["https://other.example", "null", "http://localhost:1"])
    assert.equal(await status({ origin }), 403);
  assert.equal(await status({ host: "other.example", origin: "http://other.example" }), 403);
  assert.equal(await status({ host: "other.example", accept: "text/event-stream" }), 403);
  assert.equal(await status({ origin: new URL(gateway.url).origin }), 200);
  for (const host of ["API.example:443", "localhost", "[::1]:80"]) assert.equal(await status({ host }), 200);

  const preflight = await send(gateway.url, { method: "OPTIONS", headers: { origin: "https://shop.example" } });
  assert.deepEqual([preflight.status, preflight.headers["access-control-allow-origin"]], [204, "https://shop.example"]);
});

test("the gateway serves HTTPS", async () => {
  const [cert, key] = [`${FOLDER}/gateway.crt`, `${FOLDER}/gateway.key`];
  const words = "req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1".split(" ");
  execFileSync("openssl", [...words, "-out", cert, "-keyout", key], { stdio: "ignore" });
  const { url } = await startGateway(server.url, "--tls-cert", cert, "--tls-key", key);
  assert.equal(
    (await send(`${url}?query={__typename}`, { ca: readFileSync(cert) })).text,
    '{"data":{"__typename":"Query"}}',
  );
});

test("a wrong flag ends the command with one message", () => {
  const cases = [
    ["--unknown"],
    ["--url", "kv"],
    ["--url", server.url.replace("//", "//user:password@")],
    ["--listen", "4000"],
    ["--listen", new URL(gateway.url).host],
    ["--tls-key", COMMAND],
    ["--cacert", COMMAND],
    ["--allowed-hosts", "api.example:80"],
    ["--allowed-origins", "shop.example"],
  ];
  for (const flags of cases) {
    const words = ["--url", server.url, "--listen", "127.0.0.1:0", ...flags];
    const { status, stderr } = spawnSync(COMMAND, words, RUN);
    assert.equal(status, 2, flags.join(" "));
    assert.match(stderr, /^kvstore-graphql: .*\n$/);
  }
  assert.match(execFileSync(COMMAND, ["--version"]).toString(), /^kvstore-graphql \d+\.\d+\.\d+\n$/);
});

test("an address other than loopback is refused without TLS", () => {
  // Whatever the check does, this gateway binds nothing.
  writeFileSync(`${FOLDER}/no-listen.js`, 'require("node:net").Server.prototype.listen = () => process.exit(7);');
  const run = (...flags: string[]) =>
    spawnSync("node", ["-r", `${FOLDER}/no-listen.js`, COMMAND, "--url", server.url, "--listen", ...flags], RUN);
  for (const address of ["0.0.0.0:0", "[::]:0", "127.0.0.1.example:0"]) {
    const { status, stderr } = run(address);
    assert.equal(status, 2, address);
    assert.match(stderr, /other than loopback needs --tls-cert/);
  }
  assert.deepEqual([run("0.0.0.0:0", "--insecure").status, run("[::1]:0").status], [7, 7]);
});

test("a keyspace or a path that the server lacks ends the command", () => {
  for (const [flags, message] of [
    [["--url", server.url, "--keyspace", "nope"], /no keyspace 'nope'/],
    [["--url", `${server.url}/graphql`], /no route/],
  ] as const) {
    const { status, stdout, stderr } = spawnSync(COMMAND, ["--listen", "127.0.0.1:0", ...flags], RUN);
    assert.deepEqual([status, stdout], [2, ""]);
    assert.match(stderr, message);
  }
});

test("a port that does not answer as kvstore gets a warning", async (context) => {
  const proxy = createServer((request, response) => {
    if (!request.url?.startsWith("/silent")) response.writeHead(404).end("no backend");
  });
  context.after(() => proxy.close().closeAllConnections());
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const redis = /^ {2}redis +(\S+)/m.exec(server.output())?.[1] ?? assert.fail("no Redis port");

  for (const each of [redis, address, `${address}/silent`]) {
    const { output } = await startGateway(`http://${each}`);
    await until("the warning is printed", () => /warning: .*HTTP port/.test(output()));
  }
});

test("SIGTERM stops the gateway although a subscription is open", async () => {
  const other = await startGateway(server.url);
  const query = encodeURIComponent('subscription { watch(prefix: "") { key } }');
  const response = await fetch(`${other.url}?query=${query}`, { headers: { accept: "text/event-stream" } });
  await stop(other.child, "SIGTERM");
  assert.deepEqual([response.status, other.child.exitCode], [200, 0]);
});

test("when the server is down, subscriptions end and requests fail with UNAVAILABLE", async () => {
  const changes = await gateway.subscribe('subscription { watch(prefix: "") { key } }');
  await stop(server.child);

  const last = await changes.next();
  assertError(last, "UNAVAILABLE");
  assert.equal(typeof last?.errors?.[0]?.extensions["position"], "string");
  assert.equal(await changes.next(), undefined);
  assertError(await gateway.run('{ get(key: "a") { key } }'), "UNAVAILABLE");
  assertError(await gateway.run('mutation { delete(key: "a") { key } }'), "UNAVAILABLE", /ECONNREFUSED/);
  assert.equal((await gateway.post(TYPENAME, { authorization: "Bearer not-cached" })).status, 503);
  const { output } = await startGateway(server.url);
  await until("a new gateway warns", () => /warning: .*ECONNREFUSED/.test(output()));
});
