kvstore_module(feeds
  DEPS base async env metrics crypto collection mvcc security metadata cluster replication kv access http aws
  EXTERNAL zstd boost_json
  TEST_DEPS sim)
