kvstore_module(server CATCHES
  DEPS base async metrics trace env crypto quorum storage mvcc wire rpc security metadata cluster replication kv access services aws backup feeds admin config http
       frontend.resp frontend.rest frontend.grpc frontend.etcd frontend.console
  EXTERNAL yaml
  TEST_DEPS posix sim)
