kvstore_module(redis_protocol DEPS base)
