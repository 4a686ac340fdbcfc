kvstore_module(security DEPS base async env metrics crypto TEST_DEPS sim)
