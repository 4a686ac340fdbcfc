kvstore_module(frontend.resp DEPS base async env metrics trace crypto security kv TEST_DEPS sim)
