kvstore_module(quorum DEPS base)
