kvstore_module(metadata DEPS base async env TEST_DEPS sim)
