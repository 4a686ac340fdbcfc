kvstore_module(services
  DEPS base collection query async env mvcc security cluster kv access
  TEST_DEPS sim rpc replication)
