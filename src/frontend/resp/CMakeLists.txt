kvstore_module(frontend.resp DEPS base async env metrics crypto security kv TEST_DEPS sim)
