kvstore_module(query DEPS base EXTERNAL simdjson re2)
target_compile_definitions(kvstore_query PRIVATE SIMDJSON_EXCEPTIONS=0)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
find_file(KVSTORE_UNICODE_SCRIPTS Scripts.txt PATHS /usr/share/unicode /usr/share/unicode/ucd)
if(NOT KVSTORE_UNICODE_SCRIPTS)
  message(FATAL_ERROR "the Unicode data is missing; run ./dev setup, or install unicode-data")
endif()
cmake_path(GET KVSTORE_UNICODE_SCRIPTS PARENT_PATH unicode_data)
set(unicode_tool ${PROJECT_SOURCE_DIR}/tools/make_unicode_table.py)
set(unicode_table ${CMAKE_CURRENT_BINARY_DIR}/unicode_table.cc)
add_custom_command(OUTPUT ${unicode_table}
  COMMAND Python3::Interpreter ${unicode_tool} ${unicode_data} ${unicode_table}
  DEPENDS ${unicode_tool} ${KVSTORE_UNICODE_SCRIPTS}
  COMMENT "Making the table of Unicode properties"
  VERBATIM)
target_sources(kvstore_query PRIVATE ${unicode_table})
set_source_files_properties(${unicode_table} PROPERTIES
  SKIP_UNITY_BUILD_INCLUSION ON
  SKIP_PRECOMPILE_HEADERS ON)

if(TARGET kvstore_query_test)
  kvstore_external_target(sqlite sqlite_target)
  target_link_libraries(kvstore_query_test PRIVATE ${sqlite_target})
endif()
