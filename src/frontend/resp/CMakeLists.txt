kvstore_module(frontend.resp
  DEPS base async env metrics trace crypto txn collection rdb script mvcc security cluster kv access redis backup admin
  TEST_DEPS sim)
