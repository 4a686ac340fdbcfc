# The tests reach into the library, so they need -DBUILD_SHARED_LIBS=OFF.
enable_language(C)
set(CMAKE_CXX_STANDARD 23)
find_package(GTest REQUIRED)
link_libraries(kvstore::client)
include_directories(../src)

file(GLOB protos ${repository}/api/kvstore/v1/*.proto)
add_custom_command(OUTPUT api.pb DEPENDS ${protos} COMMAND protoc -I${repository}/api -oapi.pb --include_imports ${protos})

file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
add_executable(client_test ${tests} fake_node.cc text_proto.cc api.pb)
target_link_libraries(client_test PRIVATE GTest::gtest_main protobuf boost_json)
configure_file(${repository}/api/vectors/routes.json routes.json COPYONLY)
set_target_properties(client_test PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)

add_executable(c_test ${repository}/lib/kvstore_test.c)

add_executable(runner runner.cc)
target_link_libraries(runner PRIVATE boost_json)

add_executable(parsers_fuzz EXCLUDE_FROM_ALL parsers_fuzz.cc)
target_link_options(parsers_fuzz PRIVATE -fsanitize=fuzzer)
