import { createInterface } from "node:readline";
import { Queue, Worker } from "bullmq";
import Redis from "ioredis";

const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });

if (process.argv[2] === "work") {
  const send = async (job) => console.log(`sent ${job.data.number}`);
  new Worker("mail", send, { connection, concurrency: 50 }).on("error", console.error);
} else {
  const queue = new Queue("mail", { connection });
  for await (const line of createInterface({ input: process.stdin })) {
    await queue.add("send", { number: Number(line) }, { removeOnComplete: { age: 3600 } });
    console.log(`queued ${line}`);
  }
  await connection.quit();
}
