kvstore_module(simulation
  DEPS base redis_protocol query history async env sim metrics storage mvcc replication kv access http backup admin config cluster server
  EXTERNAL kvstore_etcd_messages)
