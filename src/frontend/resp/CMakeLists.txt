kvstore_module(frontend.resp
  DEPS base async env metrics trace crypto collection rdb script mvcc security cluster kv access admin
  TEST_DEPS sim)
