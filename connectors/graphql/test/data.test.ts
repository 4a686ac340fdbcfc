import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { get, type IncomingMessage } from "node:http";
import { after, before, test } from "node:test";
import { buildClientSchema, getIntrospectionQuery, validateSchema, type IntrospectionQuery } from "graphql";
import { assertError, object, send, startGateway, startRelay, startServer, stopAll, until } from "./support.js";
import type { Gateway, Relay, Server } from "./support.js";

const [text, integer] = [{ type: "string" }, { type: "integer" }];
const ORDER = {
  ...object({ status: text, total: integer, tags: { type: "array", items: text }, customer: { $ref: "#/$defs/who" } }),
  $defs: { who: object({ country: { anyOf: [text, { type: "null" }] } }) },
};
const ORDERS = [
  { status: "paid", total: 30, tags: ["gift"], customer: { country: "NL" } },
  { status: "paid", total: 10, customer: { country: "DE" } },
  { status: "new", total: 25, customer: { country: "NL" } },
  { total: 7 },
];
const ODD = ["first-name", "2nd", "__proto__", "café", "key", "count", "and", "null", "a.b", "constructor"];
const THING = object({
  n: integer,
  x: { type: "number" },
  any: {},
  lines: { type: "array", items: object({ "unit-price": integer }) },
  ...Object.fromEntries(ODD.map((name) => [name, text])),
});

let server: Server, relay: Relay, gateway: Gateway;
const put = (key: string, value: string) => server.call("PUT", `/v1/keys/${key}`, { value });
const stored = async (key: string) => (await server.call("GET", `/v1/keys/${key}`))["value"];

async function orderNumbers(args: string): Promise<string> {
  const { orders } = await gateway.data(`{ orders(${args}) { nodes { key } } }`);
  return (orders as { nodes: { key: string }[] }).nodes.map(({ key }) => key.slice("order:".length)).join("");
}

before(async () => {
  server = await startServer();
  await server.call("PUT", "/v1/tables/orders", { prefix: "order:", schema: ORDER });
  await server.call("PUT", "/v1/tables/things", { prefix: "thing:", schema: THING });
  await server.call("PUT", "/v1/tables/notes", { prefix: "note:" });
  await server.call("PUT", "/v1/tables/old", { prefix: "old:" });
  await put("old:1", '{"n":"five","s":"fits"}');
  await server.call("PATCH", "/v1/tables/old", { schema: object({ n: integer, s: text }), no_check: true });
  for (const [index, order] of ORDERS.entries()) await put(`order:${index + 1}`, JSON.stringify(order));
  relay = await startRelay(server.url);
  gateway = await startGateway(relay.url);
});
after(stopAll);

test("a client builds a valid schema from the introspection", async () => {
  const schema = buildClientSchema((await gateway.data(getIntrospectionQuery())) as unknown as IntrospectionQuery);
  assert.deepEqual(validateSchema(schema), []);
  for (const name of ["OrdersRow", "OrdersValue__customer", "Long"]) assert.ok(schema.getType(name), name);
});

test("where offers every test", async () => {
  const cases = {
    '{status: {eq: "paid"}}': "12",
    '{status: {ne: "paid"}}': "3",
    "{total: {gt: 10, le: 25}}": "3",
    '{total: {ge: "10", lt: 25}}': "2",
    '{customer__country: {in: ["DE", "FR"]}}': "2",
    '{status: {startsWith: "n"}}': "3",
    '{tags: {contains: "gift"}}': "1",
    "{customer: {isNull: true}}": "4",
    "{status: {isNull: false}, total: {lt: 30}}": "23",
    '{or: [{key: {eq: "order:4"}}, {and: [{total: {gt: 20}}, {not: {status: {eq: "paid"}}}]}]}': "34",
    '{_member: {path: ["customer", "country"], eq: "NL"}}': "13",
    "{revision: {gt: 0}}": "1234",
    "{or: []}": "",
    [`{status: {eq: "x' or status = 'paid"}}`]: "",
  };
  for (const [where, expected] of Object.entries(cases))
    assert.equal(await orderNumbers(`where: ${where}`), expected, where);
});

test("rows follow orderBy, from and to", async () => {
  assert.equal(await orderNumbers("orderBy: [{status: DESC}, {total: ASC}]"), "2134");
  assert.equal(await orderNumbers("orderBy: {key: DESC}, first: 2"), "43");
  assert.equal(await orderNumbers('from: "order:2", to: "order:4"'), "23");
});

test("a cursor leads through all pages", async () => {
  const query = "query($c: String) { orders(orderBy: {total: DESC}, first: 3, cursor: $c) { nodes { total } cursor } }";
  const { nodes, cursor } = (await gateway.data(query, { c: null }))["orders"] as { nodes: unknown; cursor: string };
  assert.deepEqual(nodes, [{ total: "30" }, { total: "25" }, { total: "10" }]);
  assert.deepEqual(await gateway.data(query, { c: cursor }), { orders: { nodes: [{ total: "7" }], cursor: null } });
});

test("requireIndex fails until an index serves the query", async () => {
  const query = '{ orders(where: {status: {eq: "new"}}, requireIndex: true) { nodes { key } } }';
  assertError(await gateway.run(query), "INVALID_ARGUMENT", /index/);
  await server.call("PUT", "/v1/tables/orders/indexes/by_status", { fields: ["status"] });
  await until("the index is used", async () => !(await gateway.run(query)).errors);
});

test("aggregates are grouped, ordered, limited and found through fragments", async () => {
  const data = await gateway.data(`{
    all: ordersAggregate { count avg { total } min { status } ... { max { t: total } } }
    top: ordersAggregate(groupBy: [customer__country], orderBy: {sum: {total: DESC}}, first: 1) { ...Sum }
    few: ordersAggregate(where: {total: {gt: 7}}, groupBy: status, orderBy: [{count: ASC}, {status: ASC}]) { status count }
    none: ordersAggregate(where: {total: {gt: 99}}) { count avg { total } }
  } fragment Sum on OrdersGroup { customer__country sum { total } }`);
  assert.deepEqual(data, {
    all: [{ count: "4", avg: { total: 18 }, min: { status: "new" }, max: { t: "30" } }],
    top: [{ customer__country: "NL", sum: { total: "55" } }],
    few: [
      { status: "new", count: "1" },
      { status: "paid", count: "2" },
    ],
    none: [{ count: "0", avg: { total: null } }],
  });
  assertError(await gateway.run("{ ordersAggregate { status } }"), "INVALID_ARGUMENT", /not in groupBy/);
});

test("an aggregate returns the groups of all pages", async () => {
  await server.call("POST", "/v1/keyspaces", { name: "many" });
  await server.call("PUT", "/v1/tables/t?keyspace=many", { all: true, schema: object({ n: integer }) });
  for (const start of [0, 5_001]) {
    const items = Array.from({ length: 5_001 }, (_, i) => ({ key: `${start + i}`, value: `{"n":${start + i}}` }));
    await server.call("POST", "/v1/batch/put?keyspace=many", { items });
  }
  const { tAggregate } = await (
    await startGateway(server.url, "--keyspace", "many")
  ).data("{ tAggregate(groupBy: n) { n } }");
  assert.equal(new Set((tAggregate as { n: string }[]).map(({ n }) => n)).size, 10_002);
});

test("the key reads of a request are one batch", async () => {
  const query = `{ a: ordersByKey(key: "order:1") { tags customer { country } } b: ordersByKey(key: "order:9") { key }
    ... { get(key: "order:4") { value } } }`;
  relay.paths.length = 0;
  assert.deepEqual(await gateway.data(query), {
    a: { tags: ["gift"], customer: { country: "NL" } },
    b: null,
    get: { value: '{"total":7}' },
  });
  assert.deepEqual(
    relay.paths.filter((path) => path !== "/v1/tables"),
    ["/v1/batch/get"],
  );
});

test("a put keeps a hash, also with a condition and in a transaction", async () => {
  const redis = async (...words: string[]) => (await server.call("POST", "/v1/command", { arguments: words }))["reply"];
  const fields = () => redis("HGETALL", "thing:kept");
  await redis("HSET", "thing:kept", "n", "1", "x", "2");

  const { putThings } = await gateway.data('mutation { putThings(key: "thing:kept", value: {n: 2}) { revision } }');
  assert.deepEqual(await fields(), [{ value: "n" }, { value: "2" }]);

  const { revision } = putThings as { revision: number };
  const write = `{putThings: {key: "thing:kept", value: {x: 1.5}, ifRevision: ${revision}}}`;
  await gateway.data(`mutation { transaction(operations: [${write}]) { key } }`);
  assert.deepEqual(await fields(), [{ value: "x" }, { value: "1.5" }]);

  await gateway.data('mutation { putThings(key: "thing:kept", value: {lines: []}) { key } }');
  assert.equal(await stored("thing:kept"), '{"lines":[]}');
  await redis("DEL", "thing:kept");
});

test("a hash is a row of its table, and a collection to plain fields", async () => {
  await server.call("POST", "/v1/command", { arguments: ["HSET", "thing:hash", "n", "7"] });
  const result = await gateway.run(`{ thingsByKey(key: "thing:hash") { n } get(key: "thing:hash") { value }
    scan(prefix: "thing:hash") { nodes { value collection } } }`);
  assert.deepEqual(result.data, {
    thingsByKey: { n: "7" },
    get: null,
    scan: { nodes: [{ value: null, collection: "hash" }] },
  });
  assertError(result, "WRONG_TYPE");
});

test("64-bit integers keep their digits in literals, variables, filters and results", async () => {
  const [big, low] = ["9223372036854775807", "-9007199254740993"];
  await gateway.data(
    `mutation { putThings(key: "thing:big", value: {n: ${big}, x: ${low}, any: [{a: ${big}}, 1e20]}) { key } }`,
  );
  const mutation = 'mutation($v: ThingsInput!) { putThings(key: \\"thing:big2\\", value: $v) { key } }';
  await gateway.post(
    `{"query": "${mutation}", "variables": {"v": {"n": "${big}", "x": ${low}, "any": [{"a": ${big}}, 1e20]}}}`,
  );
  for (const key of ["thing:big", "thing:big2"]) {
    assert.equal(await stored(key), `{"n":${big},"x":${low},"any":[{"a":${big}},1e+20]}`);
  }

  const row = { n: big, x: low, any: [{ a: big }, 1e20] };
  const data = await gateway.data(`{ thingsByKey(key: "thing:big") { n x any }
    hit: things(where: {n: {eq: ${big}}}) { nodes { n x any } } miss: things(where: {n: {eq: 9223372036854775806}}) { nodes { n } }
    thingsAggregate(where: {key: {eq: "thing:big"}}) { sum { n x } } }`);
  assert.deepEqual(data, {
    thingsByKey: row,
    hit: { nodes: [row, row] },
    miss: { nodes: [] },
    thingsAggregate: [{ sum: { n: big, x: low } }],
  });
  const query = "query($n: Long) { thingsAggregate(where: {n: {eq: $n}}) { count } }";
  const reply = await send(
    `${gateway.url}?${new URLSearchParams({ query, variables: `{"n":${big}}` }).toString()}`,
    {},
  );
  assert.match(reply.text, /"count":"2"/);
});

test("text that looks like a long number or like JSON is unchanged", async () => {
  const value = 'a\\"12345678901234567890 [{ \\\\" 12345678901234567: é😀\n\\';
  await gateway.data('mutation($v: String) { put(key: "text", value: $v) { key } }', { v: value });
  assert.deepEqual(await gateway.data('{ get(key: "text") { value } }'), { get: { value } });
});

test("names that GraphQL forbids or the gateway uses are mapped in both directions", async () => {
  const names = ["first_name", "_2nd", "x__proto__", "cafue9", "key", "count", "and", "null", "a_b", "constructor"];
  const value = { lines: [{ unit_price: 3 }], ...Object.fromEntries(names.map((name) => [name, name])) };
  await gateway.data('mutation($v: ThingsInput!) { putThings(key: "thing:odd", value: $v) { key } }', { v: value });
  const members = Object.fromEntries(ODD.map((name, index) => [name, names[index]]));
  assert.deepEqual(JSON.parse((await stored("thing:odd")) as string), { lines: [{ "unit-price": 3 }], ...members });

  const where = '{key_: {eq: "key"}, and_: {eq: "and"}, a_b: {eq: "a_b"}}';
  const data = await gateway.data(`{ things(where: ${where}) { nodes { key key_ x__proto__ lines { unit_price } } }
    thingsAggregate(where: ${where}, groupBy: [count_, null_]) { count count_ null_ } }`);
  assert.deepEqual(data, {
    things: { nodes: [{ key: "thing:odd", key_: "key", x__proto__: "x__proto__", lines: [{ unit_price: "3" }] }] },
    thingsAggregate: [{ count: "1", count_: "count", null_: "null" }],
  });
});

test("a clash of names fails only the tables that clash, and names both sides", async () => {
  await server.call("POST", "/v1/keyspaces", { name: "clash" });
  const create = (name: string, schema?: object) =>
    server.call("PUT", `/v1/tables/${name}?keyspace=clash`, { prefix: `${name}:`, schema });
  await create("t", object({ "a-b": text, a_b: text }));
  for (const name of ["orders", "Orders", "scan", "fine"]) await create(name);
  const other = await startGateway(server.url, "--keyspace", "clash");

  await other.data('mutation { putFine(key: "fine:1", value: {}) { key } }');
  const data = await other.data('{ get(key: "x") { value } scan { nodes { key } } fine { nodes { key } } }');
  assert.deepEqual(data, { get: null, scan: { nodes: [{ key: "fine:1" }] }, fine: { nodes: [{ key: "fine:1" }] } });
  const introspection = (await other.data(getIntrospectionQuery())) as unknown as IntrospectionQuery;
  assert.deepEqual(validateSchema(buildClientSchema(introspection)), []);
  for (const query of [
    "{ t }",
    "{ t(first: 1) { nodes { a_b } } }",
    "{ ...F } fragment F on Query { tAggregate { count } }",
    'mutation { putT(key: "t:1", value: {a_b: ""}) { key } }',
    'mutation($v: TInput!) { putT(key: "t:1", value: $v) { key } }',
    'mutation { transaction(operations: {deleteT: {key: "t:1"}}) { key } }',
  ]) {
    assertError(await other.run(query), "NAME_CLASH", /'a-b' of table 't' and member 'a_b'/);
  }
  assertError(await (await other.subscribe("subscription { tChanged { key } }")).next(), "NAME_CLASH");
  for (const name of ["orders", "Orders"]) {
    assertError(await other.run(`{ ${name} { cursor } }`), "NAME_CLASH", /table 'orders' and table 'orders'/i);
  }
  assertError(await other.run('{ scanByKey(key: "scan:1") { key } }'), "NAME_CLASH", /plain keys and table 'scan'/);
});

test("a condition whose variable was not given is rejected", async () => {
  const write = 'key: "order:unset", value: {total: 6}';
  for (const query of [
    `mutation($v: Long) { putOrders(${write}, ifRevision: $v) { key } }`,
    'mutation($v: Long) { ...F } fragment F on Mutation { delete(key: "order:1", ifRevision: $v) { key } }',
    `mutation($v: Long) { transaction(operations: [{putOrders: {${write}, ifRevision: $v}}]) { key } }`,
    `mutation($v: Long) { transaction(operations: {putOrders: {${write}, ifRevision: $v}}) { key } }`,
    `mutation($v: [Condition!]) { transaction(conditions: $v, operations: {putOrders: {${write}}}) { key } }`,
    'mutation($v: Long) { transaction(conditions: {key: "a", exists: false, revision: $v}, operations: []) { key } }',
    'query($v: String) { orders(where: {status: {eq: $v, ne: "zzz"}}) { cursor } }',
    "query($v: StringTest) { ordersAggregate(where: {or: [{status: $v}]}) { count } }",
    "query($v: OrdersWhere) { orders(where: $v) { cursor } }",
  ]) {
    assertError(await gateway.run(query), "INVALID_ARGUMENT", /\$v, which was not given/);
  }
  assert.equal(await orderNumbers("first: 9"), "1234");

  await gateway.data('query($v: String = "new") { orders(where: {status: {eq: $v}}) { cursor } }');
  await gateway.data("query($v: OrdersWhere, $c: String) { orders(where: $v, cursor: $c) { cursor } }", { v: null });
  await gateway.data(
    'mutation($v: Int) { transaction(operations: {putNotes: {key: "note:0", value: {ifRevision: $v}, ttlSeconds: $v}}) { key } }',
  );
  await server.call("DELETE", "/v1/keys/note:0");
});

test("of two members with one name, every field returns the first", async () => {
  await put("note:0", '{"n": 1, "s": ": \\"n\\":", "o": [{"n": 2, "n": 3}, {"n": 4}], "\\u006e" : {"n": 5}}');
  const row = { _value: { n: 1, s: ': "n":', o: [{ n: 2 }, { n: 4 }] } };
  const data = await gateway.data('{ notesByKey(key: "note:0") { _value } notes(first: 1) { nodes { _value } } }');
  assert.deepEqual(data, { notesByKey: row, notes: { nodes: [row] } });
  await server.call("DELETE", "/v1/keys/note:0");
});

test("a Long is exact digits, or an error", async () => {
  for (const [index, n] of ["1e19", "18446744073709551615", "1e22"].entries())
    await put(`thing:z${index}`, `{"n":${n}}`);
  const result = await gateway.run(`{ things(from: "thing:z") { nodes { n } }
    thingsAggregate(from: "thing:z", to: "thing:z2") { sum { n } } }`);
  assert.deepEqual(result.data, {
    things: { nodes: [{ n: "10000000000000000000" }, { n: "18446744073709551615" }, { n: null }] },
    thingsAggregate: [{ sum: { n: null } }],
  });
  assertError(result, "WRONG_TYPE", /64 bits/);
});

test("a member that is older than the schema is null with an error", async () => {
  const result = await gateway.run("{ old { nodes { n s _value } } }");
  assert.deepEqual(result.data, { old: { nodes: [{ n: null, s: "fits", _value: { n: "five", s: "fits" } }] } });
  assertError(result, "WRONG_TYPE", /integer/);
});

test("a table without a schema takes any object", async () => {
  await gateway.data('mutation { putNotes(key: "note:1", value: {a: {b: [1, null]}}) { key } }');
  const data = await gateway.data('{ notes(where: {_member: {path: ["a", "b"], contains: 1}}) { nodes { _value } } }');
  assert.deepEqual(data, { notes: { nodes: [{ _value: { a: { b: [1, null] } } }] } });
});

test("ifRevision guards puts and deletes", async () => {
  const write = 'mutation($r: Long) { w: putNotes(key: "note:2", value: {}, ifRevision: $r) { revision } }';
  const remove = 'mutation($r: Long) { deleteNotes(key: "note:2", ifRevision: $r) { deleted } }';
  const { revision: first } = (await gateway.data(write, { r: 0 }))["w"] as { revision: string };
  assertError(await gateway.run(write, { r: 0 }), "CONFLICT");
  await gateway.data(write, { r: first });
  assertError(await gateway.run(remove, { r: first }), "CONFLICT");

  const { revision } = (await gateway.data('mutation { w: putNotes(key: "note:2", value: {}) { revision } }'))["w"] as {
    revision: string;
  };
  const read = await gateway.data(
    '{ notesByKey(key: "note:2") { revision } notes(from: "note:2") { nodes { revision } } }',
  );
  assert.deepEqual(read, { notesByKey: { revision }, notes: { nodes: [{ revision }] } });
  assert.deepEqual(await gateway.data(remove, { r: revision }), { deleteNotes: { deleted: true } });
  assert.deepEqual(await gateway.data(remove, { r: 0 }), { deleteNotes: { deleted: false } });
});

test("plain keys are written, scanned and deleted", async () => {
  await gateway.data(
    `mutation { a: put(key: "p/../a &+%", value: "", ttlSeconds: 900) { key } b: put(key: "p/b", valueBase64: "/wA=") { key } }`,
  );
  const query =
    'query($c: String) { scan(prefix: "p/", first: 1, reverse: true, cursor: $c) { nodes { key value valueBase64 } cursor } }';
  const { nodes, cursor } = (await gateway.data(query))["scan"] as { nodes: unknown; cursor: string };
  assert.deepEqual(nodes, [{ key: "p/b", value: null, valueBase64: "/wA=" }]);
  const last = { nodes: [{ key: "p/../a &+%", value: "", valueBase64: null }], cursor: null };
  assert.deepEqual(await gateway.data(query, { c: cursor }), { scan: last });
  assert.match(JSON.stringify(await gateway.data('{ get(key: "p/../a &+%") { expiresAtMs } }')), /"\d{13}"/);
  assert.deepEqual(await gateway.data('mutation { delete(key: "p/b") { deleted } }'), { delete: { deleted: true } });
  assert.deepEqual(await gateway.data('{ scan(from: "p/b", to: "q") { nodes { key } } }'), { scan: { nodes: [] } });
});

test("a quorum keyspace serves plain keys", async () => {
  await server.call("POST", "/v1/keyspaces", { name: "ring", replication: "quorum", replication_factor: 1 });
  const other = await startGateway(server.url, "--keyspace", "ring");
  await until(
    "a put succeeds",
    async () => !(await other.run('mutation { put(key: "a", value: "1") { key } }')).errors,
  );
  const data = await other.data('{ get(key: "a") { value } scan { nodes { key } } }');
  assert.deepEqual(data["get"], { value: "1" });
  await other.data('mutation { delete(key: "a") { key } }');
});

test("a retry with the same requestId is applied once", async () => {
  const [mutation, id] = ['mutation($id: String) { increment(key: "once", requestId: $id) { number } }', randomUUID()];
  await gateway.data(mutation, { id });
  assert.deepEqual(await gateway.data(mutation, { id }), { increment: { number: "1" } });
});

test("mutations run in turn, and one that fails leaves the others", async () => {
  const result = await gateway.run(`mutation { a: increment(key: "turn") { number }
    b: put(key: "order:bad", value: "x") { key } c: increment(key: "turn", by: 9007199254740992) { number } }`);
  assert.deepEqual(result.data, { a: { number: "1" }, b: null, c: { number: "9007199254740993" } });
  assertError(result, "SCHEMA_VIOLATION");
});

test("a transaction applies all operations or none", async () => {
  const run = (conditions: string, last: string) =>
    gateway.run(`mutation { transaction(conditions: ${conditions}, operations: [
      {putNotes: {key: "note:t", value: {}, ifRevision: 0}}, ${last}]) { key deleted number } }`);
  const increment = '{increment: {key: "t", by: 2}}';
  assertError(await run('{key: "order:1", exists: false}', increment), "CONFLICT");
  assertError(await run('{key: "order:1", revision: 0}', increment), "CONFLICT");
  assertError(await run("[]", '{delete: {key: "order:1", ifRevision: 0}}'), "CONFLICT");
  const failed = await run("[]", '{increment: {key: "order:1"}}');
  assertError(failed, "WRONG_TYPE");
  assert.equal(failed.errors?.[0]?.extensions["failedOperation"], 1);

  const { data } = await run(
    '{key: "order:4", value: "{\\"total\\":7}"}',
    `${increment}, {deleteNotes: {key: "note:none"}}`,
  );
  assert.deepEqual(data?.["transaction"], [
    { key: "note:t", deleted: null, number: null },
    { key: "t", deleted: null, number: "2" },
    { key: "note:none", deleted: false, number: null },
  ]);
});

test("an argument that cannot be honoured is rejected", async () => {
  const lists = [
    "where: {status: {eq: null}}", "where: {status: null}", "where: {status: {}}", "where: {not: null}",
    "where: {total: {eq: 1.5}}", "where: {total: {eq: 18446744073709551616}}", 'where: {total: {eq: "1x"}}',
    "orderBy: {status: ASC, total: ASC}", "orderBy: {}", "orderBy: {total: null}", "first: 0", "first: 10001", 'cursor: "x"',
  ]; // prettier-ignore
  const writes = [
    'put(key: "k")', 'put(key: "k", value: "a", valueBase64: "YQ==")', 'put(key: "k", valueBase64: "!")',
    'put(key: "k", value: "a", ifRevision: null)', 'put(key: "k", value: "a", ifRevision: -1)',
    'put(key: "k", value: "a", ttlSeconds: 0)', 'put(key: "k", value: "a", requestId: "")',
    'putNotes(key: "k", value: {})', 'deleteNotes(key: "k")', 'putNotes(key: "note:k", value: 1)',
    'putNotes(key: "note:k", value: {a: 1e999})', 'putOrders(key: "order:k", value: {other: 1})',
    'transaction(operations: {delete: {key: "k"}, increment: {key: "k"}})', "transaction(operations: {})",
    'transaction(conditions: {key: "k"}, operations: [])',
  ]; // prettier-ignore
  const queries = [
    ...lists.map((args) => `{ orders(${args}) { cursor } }`),
    ...writes.map((write) => `mutation { ${write} { key } }`),
    '{ ordersByKey(key: "note:1") { key } }',
    '{ scan(cursor: "!") { cursor } }',
    "{ ordersAggregate(groupBy: status, orderBy: {total: ASC}) { count } }",
  ];
  for (const query of queries) {
    const { errors } = await gateway.run(query);
    assert.deepEqual(errors?.[0]?.extensions, { code: "INVALID_ARGUMENT", effect: "none" }, query);
  }
  for (const query of [
    'mutation($k: String!) { put(key: $k, value: "") { key } }',
    "query($k: String!) { get(key: $k) { key } }",
  ]) {
    assertError(await gateway.run(query, { k: "\ud800" }), "INVALID_ARGUMENT");
  }
  assert.deepEqual(await gateway.data('{ get(key: "k") { key } }'), { get: null });
});

test("a subscription delivers typed changes, and closes its watch when the client leaves", async () => {
  const changes = await gateway.subscribe("subscription { thingsChanged { type key value { n } } }");
  await put("thing:w", '{"n":9007199254740993}');
  await server.call("DELETE", "/v1/keys/thing:w");
  const value = { n: "9007199254740993" };
  assert.deepEqual(await changes.next(), { data: { thingsChanged: { type: "PUT", key: "thing:w", value } } });
  assert.deepEqual(await changes.next(), { data: { thingsChanged: { type: "DELETE", key: "thing:w", value: null } } });

  assert.equal(relay.open, 1);
  changes.leave();
  await until("the watch is closed", () => relay.open === 0);
  assert.match(gateway.output(), /^listening on \S+\n$/);
});

test("a table may be recursive, and leave out deeper keys", async () => {
  const schema = object({ name: text, children: { type: "array", items: { $ref: "#" } } });
  await server.call("PUT", "/v1/tables/trees", { schema, delimiter: ":" });
  const other = await startGateway(server.url);
  const changes = await other.subscribe("subscription { treesChanged { key value { children } } }");

  await put("trees:1:note", "text");
  await other.data('mutation { putTrees(key: "trees:1", value: {children: [{name: "a"}]}) { key } }');

  const value = { children: [{ name: "a" }] };
  assert.deepEqual(await changes.next(), { data: { treesChanged: { key: "trees:1", value } } });
  assertError(await other.run('{ treesByKey(key: "trees:1:note") { key } }'), "INVALID_ARGUMENT", /after the prefix/);
  changes.leave();
});

test("resuming in the middle of a transaction misses none of its changes", async () => {
  const watch = (args: string) => gateway.subscribe(`subscription { watch(${args}) { key position } }`);
  const next = async (from: typeof all) => (await from.next())?.data?.["watch"] as { key: string; position: string };
  const [all, exact] = [await watch('prefix: "w/"'), await watch('key: "w/b"')];
  await gateway.data(
    'mutation { transaction(operations: [{increment: {key: "w/a"}}, {increment: {key: "w/bb"}}]) { key } }',
  );
  await put("w/b", "1");

  const [first, second] = [await next(all), await next(all)];
  const middle = await watch(`prefix: "w/", position: "${first.position}"`);
  const end = await watch(`prefix: "w/", position: "${second.position}"`);
  const keys = [await next(middle), await next(middle), await next(end), await next(exact)].map(({ key }) => key);
  assert.deepEqual(keys, ["w/a", "w/bb", "w/b", "w/b"]);
  for (const each of [all, exact, middle, end]) each.leave();
});

test("a client that pauses gets every change later, and one that leaves while paused frees its watch", async () => {
  const url = `${gateway.url}?query=${encodeURIComponent('subscription { watch(key: "slow") { value } }')}`;
  const open = () =>
    new Promise<IncomingMessage>((resolve) => get(url, { headers: { accept: "text/event-stream" } }, resolve));
  const [paused, leaving] = [await open(), await open()];
  for (let i = 0; i < 20; i++) await put("slow", "x".repeat(500_000));
  await put("slow", "last");

  leaving.destroy();
  let received = "";
  for await (const chunk of paused.setEncoding("utf8") as AsyncIterable<string>) {
    if ((received += chunk.replaceAll("xx", "")).includes('"last"')) break;
  }
  assert.equal(received.match(/^data:/gm)?.length, 21);
  await until("the watches are closed", () => relay.open === 0);
  assert.match(gateway.output(), /^listening on \S+\n$/);
});

test("a subscription with bad arguments gets an error and ends", async () => {
  for (const field of ["watch", 'watch(key: "a", prefix: "a")', 'watch(key: "a", position: "x")', "unknown"]) {
    const { text } = await gateway.post(JSON.stringify({ query: `subscription { ${field} { key } }` }), {
      accept: "text/event-stream",
    });
    assert.match(text, /INVALID_ARGUMENT[^]*event: complete/, field);
  }
});

test("a write whose response is lost has the effect unknown", async () => {
  await until("the write reaches the server", async () => {
    await gateway.data("{ __typename }");
    relay.dropsResponses = true;
    const result = await gateway.run('mutation { put(key: "lost", value: "1") { key } }');
    relay.dropsResponses = false;
    // Without data, it was the periodic listing of the tables that failed.
    assertError(result, "UNAVAILABLE", /./, result.data ? "unknown" : "none");
    return result.data !== undefined;
  });
  assert.equal(await stored("lost"), "1");
});

test("a new table appears without a restart", async () => {
  await server.call("PUT", "/v1/tables/later", { prefix: "later:" });
  await until("the table appears", async () => !(await gateway.run("{ later { cursor } }")).errors);
});

test("a response has the warnings of its queries", async () => {
  await put("note:nan", '{"n":2,"x":NaN}');

  const sum = await gateway.run("{ oldAggregate { sum { n } } }");
  const row = await gateway.run('{ notesByKey(key: "note:nan") { _value } }');

  assert.match(String(sum.extensions?.warnings), /table 'old': 'n' is used as a number.*key 'old:1'/);
  assert.deepEqual(row.data, { notesByKey: { _value: { n: 2, x: null } } });
  assert.match(String(row.extensions?.warnings), /could not be read exactly/);
  assert.equal((await gateway.run("{ ordersAggregate { count } }")).extensions, undefined);
});
