kvstore_module(collection DEPS base)
