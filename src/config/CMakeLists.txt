kvstore_module(config CATCHES
  DEPS base env crypto storage mvcc rpc security cluster replication kv redis http aws backup frontend.resp frontend.rest
  EXTERNAL yaml)
