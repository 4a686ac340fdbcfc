kvstore_module(trace DEPS base async env metrics TEST_DEPS sim)
