kvstore_module(kv
  DEPS base async env metrics crypto txn quorum storage mvcc security cluster replication
  TEST_DEPS sim rpc)
