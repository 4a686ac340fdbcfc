find_program(KVSTORE_PROTOC protoc)
if(NOT KVSTORE_PROTOC)
  message(FATAL_ERROR "run ./dev setup (package protobuf-compiler)")
endif()

# kvstore_messages(<library> <folder below api/> [<further argument of protoc>...])
#
# The code is generated when the build is configured, so that clang-tidy finds it too.
function(kvstore_messages library folder)
  set(api ${PROJECT_SOURCE_DIR}/api)
  set(generated ${CMAKE_BINARY_DIR}/generated/proto)
  file(GLOB own CONFIGURE_DEPENDS ${api}/${folder}/*.proto)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${own})
  file(REMOVE_RECURSE ${generated}.new)
  file(MAKE_DIRECTORY ${generated}.new)
  execute_process(COMMAND ${KVSTORE_PROTOC} -I${api} --cpp_out=${generated}.new ${own} ${ARGN}
                  COMMAND_ERROR_IS_FATAL ANY)
  file(GLOB_RECURSE made RELATIVE ${generated}.new ${generated}.new/*)
  foreach(name IN LISTS made)
    get_filename_component(parent ${generated}/${name} DIRECTORY)
    file(MAKE_DIRECTORY ${parent})
    file(COPY_FILE ${generated}.new/${name} ${generated}/${name} ONLY_IF_DIFFERENT)
  endforeach()
  list(FILTER made INCLUDE REGEX "\\.cc$")
  list(TRANSFORM made PREPEND ${generated}/)

  kvstore_external_target(protobuf protobuf_target)
  add_library(${library} STATIC ${made})
  target_include_directories(${library} SYSTEM PUBLIC ${generated})
  target_link_libraries(${library} PUBLIC ${protobuf_target} PRIVATE kvstore_options)
  target_compile_options(${library} PRIVATE -w ${kvstore_quick_code_generation})
  # Only the messages of reads and writes need optimized code.
  list(FILTER made EXCLUDE REGEX "/(kv|types|rpc)\\.pb\\.cc$")
  set_property(SOURCE ${made} PROPERTY COMPILE_OPTIONS ${kvstore_options_none})
  if(KVSTORE_SANITIZE)
    # Optimizing this code with its checks takes longer than all tests spend in it.
    target_compile_options(${library} PRIVATE -O0)
  endif()
endfunction()

kvstore_module(proto DEPS base EXTERNAL protobuf)
