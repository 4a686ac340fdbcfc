kvstore_module(crypto DEPS base EXTERNAL cjose jansson ssl crypto)
