// A secured server, reached over TLS. Ada may write orders, and Bob may read salaries.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { after, before, test } from "node:test";
import { getIntrospectionQuery } from "graphql";
import { SchemaCache } from "../src/cache.js";
import { Store } from "../src/store.js";
import { assertError, FOLDER, object, PROJECT, send, startGateway, startServer, stopAll, until } from "./support.js";
import type { Gateway, Result, Server } from "./support.js";

const basic = (user: string, password: unknown) => `Basic ${btoa(`${user}:${String(password)}`)}`;
let server: Server, gateway: Gateway, url: string, ca: string, admin: string, ada: string, bob: string;

async function addKey(name: string, role: string, prefix: string): Promise<string> {
  const { key } = await server.call(
    "POST",
    "/v1/security/keys",
    { name, roles: [{ role, keyspace: "default", prefix }] },
    admin,
  );
  return `Bearer ${String(key)}`;
}

before(async () => {
  server = await startServer();
  await server.call("PUT", "/v1/tables/orders", { prefix: "order:", schema: object({ total: { type: "integer" } }) });
  await server.call("PUT", "/v1/tables/salaries", {
    prefix: "salary:",
    schema: object({ bonus: { type: "integer" } }),
  });
  for (const key of ["order:1", "order:2", "salary:1"]) await server.call("PUT", `/v1/keys/${key}`, { value: "{}" });
  admin = basic("admin", (await server.call("POST", "/v1/security/enable"))["password"]);
  [ada, bob] = [await addKey("ada", "writer", "order:"), await addKey("bob", "reader", "salary:")];
  await until("the node has a certificate", async () => {
    const reply = await server.call("GET", "/v1/certificates", undefined, admin);
    ca = reply["ca"] as string;
    return reply["certificates"] === 1;
  });
  url = server.url.replace("http:", "https:");
  writeFileSync(`${FOLDER}/ca.crt`, ca);
  gateway = await startGateway(url, "--cacert", `${FOLDER}/ca.crt`);
});
after(stopAll);

test("each user sees only their own tables, in whatever order they ask", async () => {
  const callers = [admin, ada, bob, ada, admin, bob];
  const tablesOf = async (caller: string) => {
    const schema = JSON.stringify(await gateway.data(getIntrospectionQuery(), {}, caller));
    return [/orders|total/i.test(schema), /salar|bonus/i.test(schema)];
  };
  const expected = callers.map((caller) => [caller !== bob, caller !== ada]);
  assert.deepEqual(await Promise.all(callers.map(tablesOf)), expected);
  assert.deepEqual(await Promise.all(callers.map(tablesOf)), expected);
  assert.doesNotMatch(JSON.stringify(await gateway.run("{ salarie { cursor } }", {}, ada)), /salaries/);
});

test("the server checks each read, write and subscription with the caller's credentials", async () => {
  await gateway.data('mutation { putOrders(key: "order:3", value: {total: 1}) { key } }', {}, ada);
  assertError(await gateway.run('mutation { deleteSalaries(key: "salary:1") { key } }', {}, bob), "PERMISSION_DENIED");
  assertError(await gateway.run('{ scan(prefix: "salary:") { cursor } }', {}, ada), "PERMISSION_DENIED");
  const body = JSON.stringify({ query: 'subscription { watch(prefix: "salary:") { key } }' });
  assert.match(
    (await gateway.post(body, { accept: "text/event-stream", authorization: ada })).text,
    /PERMISSION_DENIED/,
  );
});

test("a forbidden key fails only its own field of a batch", async () => {
  const query = '{ a: get(key: "order:1") { key } b: get(key: "salary:1") { key } }';
  const [first, second] = await Promise.all([gateway.run(query, {}, ada), gateway.run(query, {}, bob)]);
  assert.deepEqual(
    [first.data, second.data],
    [
      { a: { key: "order:1" }, b: null },
      { a: null, b: { key: "salary:1" } },
    ],
  );
  assertError(first, "PERMISSION_DENIED");
});

test("a user with a part of a table queries it with from and to", async () => {
  const part = await addKey("part", "reader", "order:1");
  assertError(await gateway.run("{ orders { cursor } }", {}, part), "PERMISSION_DENIED");
  const data = await gateway.data('{ ordersAggregate(from: "order:1", to: "order:2") { count } }', {}, part);
  assert.deepEqual(data, { ordersAggregate: [{ count: "1" }] });
});

test("a server whose CA is unknown gets no request", async () => {
  assertError(await (await startGateway(url)).run("{ __typename }", {}, ada), "UNAVAILABLE", /certificate/);
});

test("the cache lists tables once for a caller, and forgets the oldest of too many callers", async () => {
  const store = new Store({ url, ca });
  let listings = 0;
  store.loadTables = () => Promise.resolve(listings++).then(() => []);
  const cache = new SchemaCache(store);
  for (let i = 0; i <= 1_000; i++) await cache.load({ authorization: `${i}` });
  await cache.load({ authorization: "1000" });
  assert.equal(listings, 1_001);
  await cache.load({ authorization: "0" });
  assert.equal(listings, 1_002);
});

test("once logins are required, a caller without a valid one gets nothing", async () => {
  const headers = { authorization: admin };
  await until(
    "logins are required",
    async () => (await send(`${url}/v1/security/require`, { method: "POST", headers, ca })).status === 200,
  );
  for (const caller of [{}, { authorization: basic("admin", "wrong") }] as Record<string, string>[]) {
    const { status, text } = await gateway.post('{"query": "{ __schema { types { name } } }"}', caller);
    assert.equal(status, 401);
    assertError(JSON.parse(text) as Result, "UNAUTHENTICATED");
  }
  assert.match((await startGateway(url, "--cacert", `${FOLDER}/ca.crt`)).output(), /^listening on \S+\n$/);
});

test("the resolvers of buildSchema use the credentials of the context, never those of the build", async () => {
  const load = createRequire(`${PROJECT}/`);
  const { buildSchema } = load("@kvstore/graphql") as typeof import("../src/index.js");
  const { graphql } = load("graphql") as typeof import("graphql");
  const schema = await buildSchema({ url, ca, authorization: admin });
  const run = (contextValue?: object) =>
    graphql({ schema, source: '{ salariesByKey(key: "salary:1") { key } }', contextValue });

  const results = await Promise.all([run({ authorization: bob }), run({ authorization: ada }), run()]);
  assert.deepEqual(
    results.map(({ errors }) => errors?.[0]?.extensions["code"]),
    [undefined, "PERMISSION_DENIED", "UNAUTHENTICATED"],
  );
});
