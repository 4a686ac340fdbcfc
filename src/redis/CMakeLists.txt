kvstore_module(redis
  DEPS base async env collection rdb script mvcc security cluster kv access)
