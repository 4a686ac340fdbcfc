kvstore_module(rdb DEPS base EXTERNAL isal)
