kvstore_module(simulation
  DEPS base redis_protocol query history async env sim metrics crypto quorum txn storage mvcc replication kv access http backup admin config metadata cluster server
  EXTERNAL kvstore_etcd_messages
  TEST_DEPS feeds)
