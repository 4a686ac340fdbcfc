// Keys, a transaction, a watch, a lease and a lock with the package etcd3. The argument is a node's URL.
import assert from "node:assert/strict";
import { once } from "node:events";
import process from "node:process";

import { Etcd3 } from "etcd3";

const client = new Etcd3({ hosts: process.argv[2] });
await client.put("js/a").value("1");
const watcher = await client.watch().prefix("js/").withPreviousKV().create();
const changed = once(watcher, "put");
assert.ok((await client.if("js/a", "Value", "==", "1").then(client.put("js/a").value("2")).commit()).succeeded);
assert.deepEqual((await changed).map((record) => String(record.value)), ["2", "1"]);

const lease = client.lease(100);
await lease.put("js/leased").value("3");
await lease.keepaliveOnce();
assert.deepEqual(await client.getAll().prefix("js/").strings(), { "js/a": "2", "js/leased": "3" });
const deleted = once(watcher, "delete");
await lease.revoke();
assert.equal(String((await deleted)[0].key), "js/leased");
await watcher.cancel();

await client.lock("js-lock").do(() => assert.rejects(client.lock("js-lock").acquire()));
client.close();
process.stdout.write("done\n");
