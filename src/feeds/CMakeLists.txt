kvstore_module(feeds
  DEPS base async env metrics crypto collection mvcc security metadata cluster replication kv access http
  EXTERNAL zstd boost_json
  TEST_DEPS sim)
