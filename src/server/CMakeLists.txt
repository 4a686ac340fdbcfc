kvstore_module(server
  DEPS base async metrics trace env crypto quorum storage mvcc wire rpc security metadata cluster replication kv access services redis aws backup feeds admin config http
       frontend.resp frontend.rest frontend.grpc frontend.etcd frontend.console
  EXTERNAL boost_json
  TEST_DEPS posix sim)
