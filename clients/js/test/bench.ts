// Makes calls through the client or plain gRPC for each line of its input, and prints its CPU microseconds so far.
// Arguments: HOST:PORT stub|client get|put CALLS CONCURRENCY
import { createInterface } from "node:readline";
import * as grpc from "@grpc/grpc-js";
import { KVStoreClient } from "../src/index.js";
import { type Method, methods } from "../src/methods.js";

const value = Buffer.alloc(100);

type Calls = Record<"get" | "put", () => Promise<unknown>>;

function clientCalls(address: string): Calls {
  const client = new KVStoreClient([address]);
  return { get: () => client.get("bench"), put: () => client.put("bench", value) };
}

function stubCalls(address: string): Calls {
  const stub = new grpc.Client(address, grpc.credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });
  const call = <Request, Reply>({ path, encode, decode }: Method<Request, Reply>, request: NoInfer<Request>) =>
    new Promise((resolve, reject) => {
      stub.makeUnaryRequest(path, encode, decode, request, { deadline: Date.now() + 5000 }, (error, reply) => {
        if (error) reject(error);
        else resolve(reply);
      });
    });
  return {
    get: () => call(methods.get, { key: Buffer.from("bench") }),
    put: () => call(methods.put, { key: Buffer.from("bench"), value }),
  };
}

async function main([address = "", way, name, calls, concurrency]: string[]): Promise<void> {
  const call = (way === "stub" ? stubCalls : clientCalls)(address)[name as keyof Calls];
  const load = (left: number) =>
    Promise.all(
      Array.from({ length: Number(concurrency) }, async () => {
        while (left-- > 0) await call();
      }),
    );
  const lines = createInterface(process.stdin)[Symbol.asyncIterator]();
  while (!(await lines.next()).done) {
    await load(Number(calls));
    const { user, system } = process.cpuUsage();
    console.log(String(user + system));
  }
}

void main(process.argv.slice(2));
