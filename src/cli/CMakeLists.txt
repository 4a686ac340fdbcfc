kvstore_module(cli DEPS base redis_protocol query collection rdb history async env posix sim metrics storage mvcc cluster replication kv crypto security ldap access aws backup admin config http
                   frontend.grpc frontend.etcd server server.startup simulation EXTERNAL edit boost_json zlib csv
                   TEST_DEPS redis)
