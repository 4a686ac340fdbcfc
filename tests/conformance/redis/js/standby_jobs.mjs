// BullMQ for test_standby_queue.py. `load` adds and runs jobs until it is ended. `finish` only runs them, and
// prints `sent ID` for each.
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";

const BACKLOG = 300;
const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
const options = { connection, concurrency: 10, stalledInterval: 500, maxStalledCount: 1000 };

if (process.argv[2] === "finish") {
  new Worker("mail", async (job) => console.log(`sent ${job.id}`), { ...options, lockDuration: 600_000 });
} else {
  // The locks of the jobs that are active at the failure soon expire on the standby.
  new Worker("mail", () => sleep(20), { ...options, lockDuration: 2000 }).on("error", () => {});
  const queue = new Queue("mail", { connection }).on("error", () => {});
  const kinds = [{}, {}, {}, { priority: 3 }, { delay: 200 }];
  for (;;) {
    if ((await queue.count()) > BACKLOG) await sleep(5);
    else await Promise.all(kinds.map((kind) => queue.add("send", { text: "x".repeat(200) }, kind)));
  }
}
