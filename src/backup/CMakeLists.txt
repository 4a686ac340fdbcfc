kvstore_module(backup
  DEPS base async env metrics crypto mvcc security cluster kv http
  EXTERNAL lz4
  TEST_DEPS sim)
