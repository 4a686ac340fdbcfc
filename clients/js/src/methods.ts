import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import * as pb from "./pb.js";
import { bufferOf } from "./replies.js";

export interface Method<Request, Reply> {
  path: string;
  encode: (request: Request) => Buffer;
  decode: (bytes: Buffer) => Reply;
}

function methodOf<I extends DescMessage, O extends DescMessage>({
  parent,
  name,
  input,
  output,
}: {
  parent: { typeName: string };
  name: string;
  input: I;
  output: O;
}): Method<MessageInitShape<I>, MessageShape<O>> {
  return {
    path: `/${parent.typeName}/${name}`,
    encode: (request) => bufferOf(toBinary(input, create(input, request))),
    decode: (bytes) => fromBinary(output, bytes),
  };
}

export const methods = {
  get: methodOf(pb.KvService.method.get),
  put: methodOf(pb.KvService.method.put),
  delete: methodOf(pb.KvService.method.delete),
  deleteRange: methodOf(pb.KvService.method.deleteRange),
  scan: methodOf(pb.KvService.method.scan),
  batch: methodOf(pb.KvService.method.batch),
  execute: methodOf(pb.TransactionService.method.execute),
  executeAtomic: methodOf(pb.TransactionService.method.executeAtomic),
  interact: methodOf(pb.TransactionService.method.interact),
  snapshot: methodOf(pb.TransactionService.method.snapshot),
  query: methodOf(pb.QueryService.method.query),
  watch: methodOf(pb.WatchService.method.watch),
  grantLease: methodOf(pb.LeaseService.method.grantLease),
  keepLease: methodOf(pb.LeaseService.method.keepLease),
  revokeLease: methodOf(pb.LeaseService.method.revokeLease),
  listNodes: methodOf(pb.ClusterService.method.listNodes),
  readFeed: methodOf(pb.FeedService.method.read),
  acknowledgeFeed: methodOf(pb.FeedService.method.acknowledge),
  invoke: methodOf(pb.AdminService.method.invoke),
};
