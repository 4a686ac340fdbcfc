kvstore_module(backup
  DEPS base async env metrics crypto mvcc security cluster kv access http aws
  EXTERNAL lz4 zstd
  TEST_DEPS sim)
