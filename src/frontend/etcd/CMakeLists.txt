kvstore_messages(kvstore_etcd_messages etcd)

kvstore_module(frontend.etcd
  DEPS base async env metrics trace crypto txn mvcc security cluster kv access services admin http proto
  EXTERNAL kvstore_etcd_messages boost_json
  TEST_DEPS sim replication)
# For the proof that each header compiles alone.
target_include_directories(kvstore_frontend_etcd SYSTEM INTERFACE ${CMAKE_BINARY_DIR}/generated/proto)
