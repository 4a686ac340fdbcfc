# The contract is served by the program itself: api/openapi.yaml becomes a string.
set(openapi_yaml ${PROJECT_SOURCE_DIR}/api/openapi.yaml)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${openapi_yaml})
file(READ ${openapi_yaml} KVSTORE_OPENAPI_TEXT)
configure_file(openapi.cc.in ${CMAKE_CURRENT_BINARY_DIR}/openapi.cc @ONLY)

kvstore_module(frontend.rest
  DEPS base redis_protocol async env metrics trace crypto txn mvcc security collection kv access services admin http feeds
  EXTERNAL boost_json
  TEST_DEPS sim)
target_sources(kvstore_frontend_rest PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/openapi.cc)
