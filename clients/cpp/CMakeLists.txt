# libkvstore: the C++ client and the C interface. It needs nothing of the server.
cmake_minimum_required(VERSION 4.4)

set(repository ${CMAKE_CURRENT_SOURCE_DIR}/../..)
file(STRINGS ${repository}/CMakeLists.txt version REGEX "^project\\(kvstore VERSION")
string(REGEX MATCH "[0-9.]+" version "${version}")
project(kvstore_client VERSION ${version} LANGUAGES CXX)

set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

option(KVSTORE_CLIENT_TESTS "Build the client's tests" OFF)
option(KVSTORE_CLIENT_INSTALL "Install the client with the project" ${PROJECT_IS_TOP_LEVEL})
if(PROJECT_IS_TOP_LEVEL)
  option(BUILD_SHARED_LIBS "Build a shared library" ON)
  if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release)
  endif()
endif()

include(GNUInstallDirs)
find_package(Threads REQUIRED)
find_package(OpenSSL 3)
find_library(NGHTTP2_LIBRARY nghttp2)
find_path(NGHTTP2_INCLUDE_DIR nghttp2/nghttp2.h)
find_path(PROTOZERO_INCLUDE_DIR protozero/pbf_reader.hpp)
if(NOT (OpenSSL_FOUND AND NGHTTP2_LIBRARY AND NGHTTP2_INCLUDE_DIR AND PROTOZERO_INCLUDE_DIR))
  message(FATAL_ERROR "The kvstore client needs OpenSSL 3, nghttp2 and protozero. On Debian and Ubuntu:\n"
                      "  apt install libssl-dev libnghttp2-dev libprotozero-dev")
endif()

file(GLOB sources CONFIGURE_DEPENDS src/*.cc)
add_library(kvstore_client ${sources} ${repository}/lib/kvstore.cc)
add_library(kvstore::client ALIAS kvstore_client)
# Programs that were written for earlier releases may include the headers as C++20.
target_compile_features(kvstore_client PRIVATE cxx_std_23 INTERFACE cxx_std_20)
target_compile_definitions(kvstore_client PRIVATE KVSTORE_VERSION="${PROJECT_VERSION}")
target_include_directories(kvstore_client PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
  $<BUILD_INTERFACE:${repository}/lib>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_include_directories(kvstore_client SYSTEM PRIVATE ${NGHTTP2_INCLUDE_DIR} ${PROTOZERO_INCLUDE_DIR})
target_link_libraries(kvstore_client PRIVATE OpenSSL::SSL Threads::Threads ${NGHTTP2_LIBRARY})
# nodelete: the thread of a slow name lookup may outlive dlclose().
target_link_options(kvstore_client PRIVATE
  LINKER:-z,nodelete LINKER:--version-script=${PROJECT_SOURCE_DIR}/cmake/exports.map)
set_target_properties(kvstore_client PROPERTIES
  OUTPUT_NAME kvstore EXPORT_NAME client
  VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}
  CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON POSITION_INDEPENDENT_CODE ON
  UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)

if(KVSTORE_CLIENT_INSTALL)
  include(cmake/install.cmake)
endif()
if(KVSTORE_CLIENT_TESTS)
  add_subdirectory(tests)
endif()
