# kvstore: one static library a module, one executable around them.
#
# `./dev build` is the usual way in; `cmake -S . -B build && cmake --build build`
# works as well, with no preset and with whatever compiler is the default here.
cmake_minimum_required(VERSION 4.4)

# Clang 19 builds what ships, and GCC 16 works too (docs/adr/0002).
# Only a choice that somebody made is respected, not the accident of a default.
if(NOT CMAKE_CXX_COMPILER AND NOT DEFINED ENV{CXX})
  find_program(KVSTORE_CLANG NAMES clang++-19)
  if(KVSTORE_CLANG)
    set(CMAKE_CXX_COMPILER ${KVSTORE_CLANG})
  endif()
endif()

project(kvstore VERSION 0.4.0 LANGUAGES CXX)

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "kvstore needs GCC 16 or Clang 19, but this is GCC ${CMAKE_CXX_COMPILER_VERSION}. "
                      "./dev setup installs Clang.")
endif()

set(KVSTORE_TESTS OFF CACHE STRING "Build the unit tests: ON, OFF, or AUTO if their libraries exist")
option(KVSTORE_PROOFS "Build the link proof and the header proof of each module" OFF)
option(KVSTORE_BENCH "Build the micro-benchmarks (*_bench.cc)" OFF)
option(KVSTORE_FUZZ "Build the fuzz targets (*_fuzz.cc)" OFF)
option(KVSTORE_COVERAGE "Instrument for source-based coverage" OFF)
option(KVSTORE_BATCHES "Compile files in batches, in a third of the time" ON)
set(KVSTORE_SANITIZE "" CACHE STRING "Sanitizers, as for -fsanitize=")
set(KVSTORE_PROFILE "" CACHE STRING "`generate`, or the file of a profile to optimize by")

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
include(KvstoreOptions)
include(KvstoreBatches)
include(KvstoreExternals)
include(KvstoreVersion)
include(KvstoreModule)

# `./dev run` installs no test library, and `./dev test` continues in the same build folder.
if(KVSTORE_TESTS STREQUAL "AUTO")
  find_package(GTest QUIET)
  if(NOT TARGET GTest::gmock OR NOT TARGET kvstore_external_sqlite)
    message(STATUS "Building without unit tests: GoogleMock or SQLite is not installed")
    set(KVSTORE_TESTS OFF)
  endif()
endif()
if(KVSTORE_TESTS)
  enable_testing()
  find_package(GTest REQUIRED)
endif()
if(KVSTORE_BENCH)
  find_package(benchmark REQUIRED)
endif()
include(KvstorePrecompiled)

# The module table is the one list of modules, and it stands in layer order.
set(layer_table ${PROJECT_SOURCE_DIR}/tools/layers.toml)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${layer_table})
file(STRINGS ${layer_table} layers REGEX "^\\[[a-z_.]+\\]")
foreach(layer IN LISTS layers)
  string(REGEX REPLACE "^\\[([a-z_.]+)\\].*" "\\1" module "${layer}")
  string(REPLACE "." "/" folder "${module}")
  if(EXISTS ${PROJECT_SOURCE_DIR}/src/${folder}/CMakeLists.txt)
    add_subdirectory(src/${folder})
  endif()
endforeach()

add_subdirectory(cmd/kvstore)
add_subdirectory(tests)
kvstore_choose_batches()
kvstore_write_manifest()
