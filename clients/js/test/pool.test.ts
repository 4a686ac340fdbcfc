import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { wantedPeers } from "../src/discovery.js";
import { KVStoreClient } from "../src/index.js";
import * as pb from "../src/pb.js";
import { Peer } from "../src/peer.js";
import { endOf, eventually, FakeNode } from "./fake.js";

test("a discovered node of the own zone is preferred, unless it is of another cluster", async (t) => {
  const start = async (value: string) => (await FakeNode.start(t, { discover: false })).hold(value);
  const [far, near, foreign] = await Promise.all([start("far"), start("near"), start("foreign")]);
  const nodes = [far, near, foreign].map(({ address }, i) => ({
    id: BigInt(i),
    grpcAddress: address,
    zone: i ? "z" : "",
  }));
  for (const node of [far, near]) node.on(pb.ClusterService.method.listNodes, ({ send }) => send({ nodes }));
  const checks = foreign.on(pb.ClusterService.method.listNodes, ({ send }) => send({}));
  await using client = new KVStoreClient(`kvstore://${far.address}?zone=z`);

  await eventually(async () => String(await client.get("a")) === "near" && checks.length > 0);

  for (let i = 0; i < 30; i++) assert.equal(String(await client.get("a")), "near");
});

test("a peer that never speaks gets a new connection, and keeps no socket", async (t) => {
  const sockets: net.Socket[] = [];
  const server = net.createServer((socket) => sockets.push(socket.resume().on("error", () => socket.destroy())));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await using client = new KVStoreClient(`127.0.0.1:${(server.address() as net.AddressInfo).port}`);
  const put = endOf(client.put("a", "", { timeoutMs: 60_000 }));

  await eventually(() => sockets.length > 1);
  await client.close();

  assert.equal((await put).name, "ClosedError");
  await eventually(() => sockets.every((socket) => socket.closed));
});

test("each address of a name is a node, and loopback addresses from behind a tunnel are not", () => {
  const source = "127.0.0.1:7";
  const names = new Map([
    [source, []],
    ["db:1", ["127.0.0.2:1", "127.0.0.3:1"]],
  ]);
  const members = ["127.0.0.1:1", "0.0.0.0:2"].map((grpcAddress) => create(pb.NodeSchema, { grpcAddress }));

  const peers = [...wantedPeers({ names, members, source }).values()];

  assert.deepEqual(
    peers.map((peer) => peer.authority),
    [source, "db:1", "db:1", "db:1"],
  );
});

test("rests double up to ten seconds", () => {
  const peer = new Peer("a:1");
  assert.equal(peer.fail(0), false);
  for (const seconds of [1, 2, 4, 8, 10, 10]) {
    const time = peer.restUntil;
    assert.deepEqual([peer.fail(time), peer.fail(time), peer.restUntil - time], [true, false, seconds * 1000]);
  }
});
