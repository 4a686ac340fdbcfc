# Debian 13 has these files only in its package of gRPC for Go.
find_path(KVSTORE_GRPC_PROTO grpc/health/v1/health.proto PATHS /usr/share/grpc-proto
  /usr/share/gocode/src/google.golang.org/grpc/debian/missing-sources/grpc/grpc-proto/master)
if(NOT KVSTORE_GRPC_PROTO)
  message(FATAL_ERROR "run ./dev setup, or set KVSTORE_GRPC_PROTO to a clone of grpc/grpc-proto")
endif()
kvstore_messages(kvstore_messages kvstore/v1 -I${KVSTORE_GRPC_PROTO} grpc/health/v1/health.proto
  grpc/reflection/v1/reflection.proto grpc/reflection/v1alpha/reflection.proto)

kvstore_module(frontend.grpc
  DEPS base async env metrics trace txn mvcc security cluster kv access services admin http proto feeds
  EXTERNAL kvstore_messages boost_json
  TEST_DEPS sim)
# For the proof that each header compiles alone.
target_include_directories(kvstore_frontend_grpc SYSTEM INTERFACE ${CMAKE_BINARY_DIR}/generated/proto)
