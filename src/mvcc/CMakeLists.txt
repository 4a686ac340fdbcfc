kvstore_module(mvcc DEPS base query async metrics txn collection storage TEST_DEPS env sim)
