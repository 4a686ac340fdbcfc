// Workloads on redlock and Socket.IO. test_applications.py describes the input and output.
import { once } from "node:events";
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

import { createAdapter } from "@socket.io/redis-adapter";
import Redis from "ioredis";
import Redlock from "redlock";
import { Server } from "socket.io";
import { io } from "socket.io-client";

const LOCK_MS = 60_000;
const POLL_MS = 2;
const name = process.argv[2];
const [calls, ...ports] = process.argv.slice(3).map(Number);

function connect(port) {
  // The client reconnects to a node that was killed. The default limit of retries would end this process first.
  return new Redis(port, "127.0.0.1", { maxRetriesPerRequest: null }).on("error", (error) => console.error(`${error}`));
}

// The test ends this process if the state is never reached.
async function until(check) {
  while (!(await check())) {
    await sleep(POLL_MS);
  }
}

// Two holders at a time would lose an increment.
async function redlock() {
  const totals = { counter: 0, errors: [] };
  const lockers = ports.slice(0, 2).map((port) => {
    const locker = new Redlock([connect(port)], { retryCount: -1, retryDelay: 20, retryJitter: 10 });
    return locker.on("clientError", (error) => totals.errors.push(`${error}`));
  });
  return {
    workers: 10,
    async call(number) {
      const lock = await lockers[number % 2].lock("lock", LOCK_MS);
      const before = totals.counter;
      await lock.extend(LOCK_MS);
      totals.counter = before + 1;
      await lock.unlock();
    },
    totals: async () => totals,
  };
}

// One server for each node, and a client on each of the two that are never killed.
async function socketio() {
  const servers = [];
  for (const port of ports) {
    const http = createServer().listen(0, "127.0.0.1");
    await once(http, "listening");
    servers.push(new Server(http, { adapter: createAdapter(connect(port), connect(port)) }));
  }
  const received = [[], []];
  for (const [at, numbers] of received.entries()) {
    servers[at].on("connection", (socket) => socket.join("room"));
    const client = io(`http://127.0.0.1:${servers[at].httpServer.address().port}`, { transports: ["websocket"] });
    client.on("number", (number) => numbers.push(number));
    await new Promise((resolve) => client.on("connect", resolve));
  }
  let sent = 0;
  const countsServers = (count) => async () => (await servers[0].of("/").adapter.serverCount()) === count;
  return {
    workers: 1,
    prepare: () => until(countsServers(3)),
    async call(number) {
      servers[number % 2].to("room").emit("number", sent++);
      await until(() => received.every((numbers) => numbers.length >= sent));
    },
    async totals() {
      await until(countsServers(2));
      return { received, sockets: (await servers[0].in("room").fetchSockets()).length };
    },
  };
}

let workload;
for await (const line of createInterface({ input: process.stdin })) {
  // The first line also says that the cluster is ready.
  workload ??= await { redlock, socketio }[name]();
  await workload.prepare?.();
  let next = 0;
  const work = async () => {
    while (next < calls) {
      if (next === Math.floor(calls / 2)) {
        process.kill(Number(line), "SIGKILL");
      }
      await workload.call(next++);
    }
  };
  await Promise.all(Array.from({ length: workload.workers }, work));
  console.log(JSON.stringify(await workload.totals()));
}
process.exit(0);
