kvstore_module(mvcc DEPS base async metrics txn collection storage TEST_DEPS env sim)
