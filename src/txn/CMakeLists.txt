kvstore_module(txn DEPS base)
