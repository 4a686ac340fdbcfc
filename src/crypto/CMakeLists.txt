kvstore_module(crypto DEPS base EXTERNAL ssl crypto)
