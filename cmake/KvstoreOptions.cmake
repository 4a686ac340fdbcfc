# Compiler and linker options, carried by the interface target kvstore_options.

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

get_property(multi_config GLOBAL PROPERTY GENERATOR_IS_MULTI_CONFIG)
if(NOT CMAKE_BUILD_TYPE AND NOT multi_config)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "Dev, Checked or RelWithDebInfo" FORCE)
endif()

# -g1 keeps line tables for stack traces at a fraction of the link time. Frame
# pointers stay, so that a profiler sees whole stacks of what ships.
set(CMAKE_CXX_FLAGS_CHECKED "-O1 -g1 -fno-omit-frame-pointer")
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1 -fno-omit-frame-pointer")
# KvstoreBatches.cmake lowers this for the files that requests hardly touch.
set(CMAKE_CXX_FLAGS_DEV "${CMAKE_CXX_FLAGS_RELWITHDEBINFO}")

if(NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${PROJECT_SOURCE_DIR}/tools/with_jemalloc)
  find_program(KVSTORE_CCACHE ccache)
  if(KVSTORE_CCACHE)
    # A second clone is served from what the first one compiled: no path of the clone counts.
    # Do not use depend mode: batches include full paths, which only the preprocessor mode ignores.
    list(APPEND CMAKE_CXX_COMPILER_LAUNCHER env
         CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1
         CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_PCH_EXTSUM=1 ${KVSTORE_CCACHE})
  endif()
endif()

find_package(Threads REQUIRED)

add_library(kvstore_options INTERFACE)
target_include_directories(kvstore_options INTERFACE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(kvstore_options INTERFACE Threads::Threads)
target_compile_definitions(kvstore_options INTERFACE _GLIBCXX_ASSERTIONS)

target_compile_options(kvstore_options INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wnon-virtual-dtor -Wold-style-cast
  -Wimplicit-fallthrough -Wunused-result)

# The program says the same of itself wherever it was built.
target_compile_options(kvstore_options INTERFACE -ffile-prefix-map=${PROJECT_SOURCE_DIR}/=)

if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # Only the pinned compiler makes warnings errors: another one has other opinions,
  # and a user's first build must not fail on them.
  target_compile_options(kvstore_options INTERFACE -Werror -Wthread-safety)
  target_link_options(kvstore_options INTERFACE -fuse-ld=lld)
  # An exception that is not caught where a library throws it ends the process. Only the modules
  # that catch one need cleanup code, which takes a fifth of the compile time.
  target_compile_options(kvstore_options INTERFACE
    $<$<NOT:$<BOOL:$<TARGET_PROPERTY:KVSTORE_CATCHES>>>:-fignore-exceptions>)
else()
  # GCC's coroutines need tail calls, or each await that does not suspend takes stack space.
  # It makes none without optimization.
  if(NOT CMAKE_BUILD_TYPE MATCHES "^(Dev|Checked|RelWithDebInfo|Release)$" OR KVSTORE_SANITIZE)
    message(FATAL_ERROR "Unoptimized and sanitized builds need Clang. With GCC, use the preset gcc.")
  endif()
  target_compile_options(kvstore_options INTERFACE -foptimize-sibling-calls)
  # Batches cause the first of these warnings, and members of scoped enums the second.
  target_compile_options(kvstore_options INTERFACE -Wno-subobject-linkage -Wno-shadow)
endif()

if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  # SSE4.2 and carry-less multiply: every server processor since 2011 has them.
  target_compile_options(kvstore_options INTERFACE -march=x86-64-v2 -mpclmul)
endif()

if(CMAKE_BUILD_TYPE STREQUAL "Checked" OR KVSTORE_SANITIZE OR KVSTORE_FUZZ)
  target_compile_definitions(kvstore_options INTERFACE KVSTORE_DEBUG_ASSERTS=1 KVSTORE_PLANTED_BUGS=1)
endif()

if(KVSTORE_SANITIZE)
  target_compile_options(kvstore_options INTERFACE
    -fsanitize=${KVSTORE_SANITIZE} -fno-sanitize-recover=all -fno-optimize-sibling-calls)
  target_link_options(kvstore_options INTERFACE -fsanitize=${KVSTORE_SANITIZE})
  target_compile_definitions(kvstore_options INTERFACE KVSTORE_SANITIZED=1)
endif()
if(KVSTORE_SANITIZE MATCHES "address,undefined" AND CMAKE_GENERATOR STREQUAL "Ninja"
   AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # Pointer checks inside system headers are costly to compile and to run. The address sanitizer
  # and the library's assertions still watch those headers, and our own code keeps every check.
  set(unchecked "[{null,alignment,vptr,object-size,pointer-overflow}]\nsrc:/usr/*\n")
  # ccache sees only the name of the list, so the name is relative and changes with the content.
  string(MD5 sum "${unchecked}")
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/unchecked-${sum}.txt CONTENT "${unchecked}")
  target_compile_options(kvstore_options INTERFACE -fsanitize-ignorelist=unchecked-${sum}.txt)
endif()
if(KVSTORE_SANITIZE STREQUAL "thread")
  # It finds races by their order, not by speed, and builds in half the time.
  target_compile_options(kvstore_options INTERFACE -O0)
endif()
if(KVSTORE_FUZZ)
  # Some modules report coverage (KvstoreModule.cmake); the driver is linked by *_fuzz only.
  target_link_options(kvstore_options INTERFACE -fsanitize=fuzzer-no-link)
endif()
if(KVSTORE_COVERAGE)
  # Relocated counters live in a mapped file, so they survive kill -9. Processes and threads share them.
  target_compile_options(kvstore_options INTERFACE
    -fprofile-instr-generate -fcoverage-mapping -fprofile-update=atomic "SHELL:-mllvm -runtime-counter-relocation")
  target_link_options(kvstore_options INTERFACE -fprofile-instr-generate)
endif()

# Packages are optimized by a profile (tools/building/profiling.py). Only the modules that requests pass
# get these options. The others are compiled as for `release`, so ccache has them already.
set(kvstore_profiled_modules
  "^(base|raft|quorum|txn|async|metrics|env|posix|wire|storage|mvcc|rpc|replication|kv|access|services|redis|http|frontend.*)$")
set(kvstore_profile_options "")
if(KVSTORE_PROFILE STREQUAL "generate")
  set(kvstore_profile_options -fprofile-generate)
  target_link_options(kvstore_options INTERFACE -fprofile-generate)
elseif(KVSTORE_PROFILE)
  if(NOT EXISTS ${KVSTORE_PROFILE})
    message(FATAL_ERROR "KVSTORE_PROFILE names no file; `./dev build optimized` records a profile and uses it")
  endif()
  # The training cannot run everything, so code that it has missed is not optimized for size.
  set(kvstore_profile_options -fprofile-use=${KVSTORE_PROFILE} -flto=thin -fno-plt -Wno-backend-plugin
    "SHELL:-mllvm -pgso=false")
  target_link_options(kvstore_options INTERFACE -flto=thin LINKER:-mllvm,-pgso=false)
endif()

# Test builds trade some speed for compile time (docs/adr/0033-ci-is-one-job-graph.md has the
# figures). These options leave precompiled headers valid, which -O0 would not.
set(kvstore_quick_code_generation "")
set(kvstore_quick_options -mllvm=-inline-threshold=25 -mllvm=-fast-isel -mllvm=-optimize-regalloc=false)
if(CMAKE_BUILD_TYPE STREQUAL "Checked" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(kvstore_quick_code_generation ${kvstore_quick_options})
  if(KVSTORE_SANITIZE)
    target_compile_options(kvstore_options INTERFACE ${kvstore_quick_code_generation})
  endif()
endif()

# Optimizing what a test calls is worth it, optimizing the test is not.
set(kvstore_test_options $<$<CONFIG:Dev>:-g0>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  list(PREPEND kvstore_test_options $<$<CONFIG:Dev,Checked>:-O0>)
endif()
