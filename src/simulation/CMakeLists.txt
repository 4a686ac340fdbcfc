kvstore_module(simulation
  DEPS base history async env sim metrics storage mvcc replication kv http backup cluster server)
