export * from "./gen/kvstore/v1/admin_pb.js";
export * from "./gen/kvstore/v1/cluster_pb.js";
export * from "./gen/kvstore/v1/feed_pb.js";
export * from "./gen/kvstore/v1/kv_pb.js";
export * from "./gen/kvstore/v1/lease_pb.js";
export * from "./gen/kvstore/v1/transaction_pb.js";
export * from "./gen/kvstore/v1/types_pb.js";
export * from "./gen/kvstore/v1/watch_pb.js";
