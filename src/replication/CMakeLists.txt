kvstore_module(replication
  DEPS base async env metrics trace raft quorum txn wire storage mvcc rpc cluster
  TEST_DEPS sim)
