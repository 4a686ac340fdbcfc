kvstore_module(access
  DEPS base async env metrics trace crypto collection mvcc security metadata cluster replication kv
  TEST_DEPS sim rpc)
