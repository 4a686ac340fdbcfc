kvstore_module(cli DEPS base query collection rdb redis_protocol history async env posix sim metrics storage mvcc replication kv crypto security ldap access aws backup admin config http
                   frontend.grpc frontend.etcd server server.startup simulation EXTERNAL edit boost_json zlib csv
                   TEST_DEPS frontend.resp)
