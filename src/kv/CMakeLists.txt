kvstore_module(kv
  DEPS base query async env metrics trace crypto txn quorum collection storage mvcc rpc security metadata cluster replication
  TEST_DEPS sim rpc)
