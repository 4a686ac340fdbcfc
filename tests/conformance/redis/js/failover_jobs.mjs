// BullMQ in Sentinel mode. test_sentinel_queues.py describes the input and output.
import { existsSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";

const sentinels = process.env.SENTINELS.split(",").map((address) => {
  const [host, port] = address.split(":");
  return { host, port: Number(port) };
});
const connection = new Redis({ name: "mymaster", sentinels, maxRetriesPerRequest: null });
const onError = (error) => console.log(String(error));

async function send(job) {
  while (existsSync(process.env.HOLD_FILE)) await sleep(50);
  console.log(`sent ${job.data.number}`);
}

if (process.argv[2] === "work") {
  new Worker("mail", send, { connection, concurrency: 2 }).on("error", onError);
} else {
  const queue = new Queue("mail", { connection }).on("error", onError);
  for await (const line of createInterface({ input: process.stdin })) {
    while (!(await queue.add("send", { number: Number(line) }).catch(onError))) await sleep(100);
    console.log(`queued ${line}`);
  }
}
