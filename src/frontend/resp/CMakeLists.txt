kvstore_module(frontend.resp
  DEPS base async env metrics trace crypto collection script mvcc security cluster kv access admin
  TEST_DEPS sim)
