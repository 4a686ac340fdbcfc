kvstore_module(simulation
  DEPS base query history async env sim metrics crypto quorum txn storage mvcc replication kv access http backup admin config cluster server
  EXTERNAL kvstore_etcd_messages)
