# The one executable, which is called by three names. It stands at the top of the
# build folder, so that `cd build && ./kv_store` works as the documents promise.
if(NOT EXISTS ${PROJECT_SOURCE_DIR}/src/cli/app/main.h)
  return()
endif()

add_executable(kvstore main.cc)
target_link_libraries(kvstore PRIVATE kvstore_cli)
set_target_properties(kvstore PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
kvstore_link_jemalloc(kvstore)
kvstore_link_optimized_first(kvstore kvstore_cli)
foreach(link kvstore-cli kv_store)
  add_custom_command(TARGET kvstore POST_BUILD
    COMMAND ${CMAKE_COMMAND} -E create_symlink kvstore ${CMAKE_BINARY_DIR}/${link})
endforeach()
_kvstore_manifest(program cli kvstore)
