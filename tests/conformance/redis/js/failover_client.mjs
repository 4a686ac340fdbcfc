// The clients on ioredis and node-redis. tests/harness/redis_failover.py describes their input and output.
import { setTimeout as sleep } from "node:timers/promises";

const [name, ...roles] = process.argv.slice(2);
const { SENTINELS, REDIS_USER: username, REDIS_PASSWORD: password } = process.env;
const sentinels = SENTINELS.split(",").map((address) => {
  const [host, port] = address.split(":");
  return { host, port: Number(port) };
});
const report = (kind, value) => console.log(`${Date.now()} ${kind} ${value}`);
const onError = (error) => report("event", error);
const forever = new Promise(() => {});

// Each function returns the commands of one connection. TLS trusts NODE_EXTRA_CA_CERTS.
async function ioredis() {
  const { Redis } = await import("ioredis");
  const secure = username && {
    username,
    password,
    tls: {},
    sentinelUsername: username,
    sentinelPassword: password,
    sentinelTLS: {},
    enableTLSForSentinelMode: true,
  };
  const client = new Redis({ name: "mymaster", sentinels, ...secure }).on("error", onError);
  return {
    incr: (key) => client.incr(key),
    pop: async (key) => (await client.blpop(key, 30))?.[1],
    subscribe: (channel, listener) => client.on("message", (_, message) => listener(message)).subscribe(channel),
  };
}

async function nodeRedis() {
  const { createSentinel } = await import("redis");
  const options = { username, password, socket: { tls: true } };
  const secure = username && { nodeClientOptions: options, sentinelClientOptions: options };
  const client = createSentinel({ name: "mymaster", sentinelRootNodes: sentinels, ...secure }).on("error", onError);
  await client.connect();
  return {
    incr: (key) => client.incr(key),
    pop: async (key) => (await client.blPop(key, 30))?.element,
    subscribe: (channel, listener) => client.subscribe(channel, listener),
  };
}

const steps = {
  count: async (client) => report("count", await client.incr(`count:${name}`)),
  listen: async (client) => {
    await client.subscribe("news", (message) => report("listen", message));
    await forever;
  },
  pop: async (client) => {
    const job = await client.pop(`jobs:${name}`);
    if (job) report("pop", job);
  },
};

async function repeat(role) {
  const client = await { ioredis, "node-redis": nodeRedis }[name]();
  for (;;) {
    await steps[role](client).catch((error) => report(`${role}-error`, error));
    await sleep(100);
  }
}

await Promise.all(roles.map(repeat));
