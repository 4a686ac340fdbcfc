kvstore_module(frontend.resp DEPS base async env metrics trace crypto security cluster kv access admin TEST_DEPS sim)
