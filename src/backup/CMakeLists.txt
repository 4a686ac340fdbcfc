kvstore_module(backup
  DEPS base async env metrics crypto collection mvcc security metadata cluster kv access http aws
  EXTERNAL lz4 zstd
  TEST_DEPS sim)
