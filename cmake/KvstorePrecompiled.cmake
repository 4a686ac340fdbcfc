# Precompiled headers: the standard library, our own most used headers, and GoogleTest for tests.
# They save up to four seconds for each batch. Header proofs and clang-tidy do not use them,
# so those still find a missing include.

set(kvstore_headers_lower base/coding.h base/status.h async/sync.h env/env.h metrics/registry.h)
set(kvstore_headers_upper kv/kv.h)
set(kvstore_headers_test sim/world.h)
set(kvstore_headers_unoptimized_library access/access.h http/json.h)
set(kvstore_headers_unoptimized_catching ${kvstore_headers_unoptimized_library})

function(_kvstore_precompile kind half)
  set(target kvstore_precompiled_${kind}_${half})
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/empty.cc CONTENT "")
  add_library(${target} STATIC EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/generated/empty.cc)
  target_link_libraries(${target} PRIVATE kvstore_options)
  set(own ${kvstore_headers_lower} ${kvstore_headers_${half}} ${kvstore_headers_${kind}})
  list(TRANSFORM own REPLACE ".+" "<\\0>" OUTPUT_VARIABLE included)
  target_precompile_headers(${target} PRIVATE
    <algorithm> <array> <atomic> <charconv> <chrono> <cmath> <coroutine> <deque> <functional>
    <limits> <map> <memory> <mutex> <optional> <set> <span> <string> <string_view> <unordered_map>
    <utility> <variant> <vector> ${included} ${ARGN})
  # Users name our headers once more, so that ccache sees them even where a file lacks the include.
  list(TRANSFORM own PREPEND "SHELL:-include ")
  set_target_properties(${target} PROPERTIES KVSTORE_USER_OPTIONS "${own}")
  # The result holds paths of this clone, so it must never come from ccache. Its users can:
  # ccache hashes the .sum file in its place, and sees the headers themselves as includes.
  set_target_properties(${target} PROPERTIES
    CXX_COMPILER_LAUNCHER ${PROJECT_SOURCE_DIR}/tools/with_jemalloc)
  set(versions ${CMAKE_CXX_COMPILER_VERSION})
  if(kind STREQUAL "test")
    list(APPEND versions ${GTest_VERSION})
  endif()
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/CMakeFiles/${target}.dir/cmake_pch.hxx.pch.sum
       CONTENT "${kind} ${half} ${versions}\n")
endfunction()

if(KVSTORE_BATCHES AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # CMake would add -include with a full path, and ccache would then serve no second clone.
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
  # Or our headers would count as the system's, and get no warnings.
  set(CMAKE_PCH_PROLOGUE "")
  foreach(half lower upper)
    _kvstore_precompile(library ${half})
    _kvstore_precompile(catching ${half})
    set_target_properties(kvstore_precompiled_catching_${half} PROPERTIES KVSTORE_CATCHES ON)
    if(KVSTORE_FUZZ)
      _kvstore_precompile(fuzzed ${half})
      target_compile_options(kvstore_precompiled_fuzzed_${half} PRIVATE -fsanitize=fuzzer-no-link)
      target_compile_options(kvstore_precompiled_catching_${half} PRIVATE -fsanitize=fuzzer-no-link)
    endif()
    if(KVSTORE_TESTS)
      _kvstore_precompile(test ${half} <gmock/gmock.h>)
      target_link_libraries(kvstore_precompiled_test_${half} PRIVATE GTest::gmock)
      target_compile_options(kvstore_precompiled_test_${half} PRIVATE ${kvstore_test_options})
    endif()
  endforeach()
  foreach(kind unoptimized_library unoptimized_catching)
    _kvstore_precompile(${kind} upper)
    target_compile_options(kvstore_precompiled_${kind}_upper PRIVATE ${kvstore_options_none})
  endforeach()
  set_target_properties(kvstore_precompiled_unoptimized_catching_upper PROPERTIES KVSTORE_CATCHES ON)
endif()

# kvstore_use_precompiled(<target> <kind>): one of the kinds above, which must match its flags.
# The upper half is `kv` and the modules that use it.
function(kvstore_use_precompiled target kind)
  set(half lower)
  if(target MATCHES "^(kvstore_)?(kv|access|services|backup|feeds|admin|config|frontend|server|simulation|cli|tests_sim|sim_storm)(_|$)")
    set(half upper)
  endif()
  if(TARGET kvstore_precompiled_${kind}_${half})
    target_precompile_headers(${target} REUSE_FROM kvstore_precompiled_${kind}_${half})
    get_target_property(options kvstore_precompiled_${kind}_${half} KVSTORE_USER_OPTIONS)
    target_compile_options(${target} PRIVATE ${options})
  endif()
endfunction()
