kvstore_module(cluster DEPS base async env metrics metadata quorum storage wire rpc TEST_DEPS sim)
