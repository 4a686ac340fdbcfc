import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { anyPack, AnySchema } from "@bufbuild/protobuf/wkt";
import * as grpc from "@grpc/grpc-js";
import { type ClientOptions, KVStoreClient, type KVStoreError, UnsupportedError } from "../src/index.js";
import * as pb from "../src/pb.js";
import { now } from "../src/time.js";

/** A call as a fake node sees it. */
interface Exchange<Reply> {
  /** Of this method's requests, from 1. */
  count: number;
  metadata: grpc.Metadata;
  send: (reply: Reply) => void;
  /** Ends the call with an error. */
  fail: (status: Partial<grpc.StatusObject>) => void;
}

export const LOST_ANSWER = { code: grpc.status.UNAVAILABLE, details: "the answer was lost" };

export function noEffect(reason: pb.Reason, message = ""): pb.Error {
  return create(pb.ErrorSchema, { reason, message, effect: pb.Effect.NONE });
}

export function packStatus(error: pb.Error): Buffer {
  return Buffer.from(
    new BinaryWriter()
      .tag(3, WireType.LengthDelimited)
      .bytes(toBinary(AnySchema, anyPack(pb.ErrorSchema, error)))
      .finish(),
  );
}

export function refusedWith(reason: pb.Reason, message = ""): Partial<grpc.StatusObject> {
  const metadata = new grpc.Metadata();
  metadata.set("grpc-status-details-bin", packStatus(noEffect(reason, message)));
  return { code: grpc.status.UNKNOWN, metadata };
}

export class FakeNode {
  private constructor(
    private readonly server: grpc.Server,
    readonly address: string,
    readonly client: KVStoreClient,
  ) {}

  /** The client is connected. Both end with the test. */
  static async start(t: TestContext, options?: ClientOptions): Promise<FakeNode> {
    const server = new grpc.Server();
    const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
    const address = `127.0.0.1:${port}`;
    const client = new KVStoreClient(address, { timeoutMs: 30_000, ...options });
    t.after(() => client.close().then(() => server.forceShutdown()));
    await assert.rejects(client.snapshot(), UnsupportedError);
    return new FakeNode(server, address, client);
  }

  /** Returns the requests as they come. Only a watch or a feed stays open behind the last one. */
  on<I extends DescMessage, O extends DescMessage>(
    { parent, name, input, output }: { parent: { typeName: string }; name: string; input: I; output: O },
    answer: (exchange: Exchange<MessageInitShape<O>>, request: MessageShape<I>) => void,
  ): MessageShape<I>[] {
    const requests: MessageShape<I>[] = [];
    const serve = (call: grpc.ServerDuplexStream<MessageShape<I>, MessageInitShape<O>>) => {
      call.on("data", (request: MessageShape<I>) => {
        const exchange: Exchange<MessageInitShape<O>> = {
          count: requests.push(request),
          metadata: call.metadata,
          send: (reply) => call.write(reply),
          fail: (status) => call.emit("error", status),
        };
        answer(exchange, request);
      });
      if (name !== "Watch" && name !== "Read") call.on("end", () => call.end());
    };
    const encode = (reply: MessageInitShape<O>) => Buffer.from(toBinary(output, create(output, reply)));
    this.server.register(`/${parent.typeName}/${name}`, serve, encode, (bytes) => fromBinary(input, bytes), "bidi");
    return requests;
  }

  hold(value: string): this {
    this.on(pb.KvService.method.get, ({ send }) => send({ record: { value: Buffer.from(value), revision: 1n } }));
    return this;
  }
}

export function endOf(work: Promise<unknown>): Promise<{ name: string; requestId?: string }> {
  return work.then(
    () => ({ name: "done" }),
    (error: unknown) => error as KVStoreError,
  );
}

export async function eventually(holds: () => boolean | Promise<boolean>): Promise<void> {
  const end = now() + 20_000;
  while (!(await holds())) {
    assert.ok(now() < end, "it never came true");
    await delay(5);
  }
}
