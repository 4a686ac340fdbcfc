kvstore_module(admin
  DEPS base query async env metrics crypto quorum storage mvcc security metadata cluster replication kv access services http backup feeds
  EXTERNAL boost_json
  TEST_DEPS sim)
