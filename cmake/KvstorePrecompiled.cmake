# Precompiled headers: the standard library for modules, and GoogleTest with it for tests.
# They save about a second for each batch. Header proofs and clang-tidy do not use them,
# so those still find a missing include.

function(_kvstore_precompile kind)
  set(target kvstore_precompiled_${kind})
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/empty.cc CONTENT "")
  add_library(${target} STATIC ${CMAKE_BINARY_DIR}/generated/empty.cc)
  target_link_libraries(${target} PRIVATE kvstore_options)
  target_precompile_headers(${target} PRIVATE
    <algorithm> <array> <atomic> <charconv> <chrono> <coroutine> <deque> <functional> <limits>
    <map> <memory> <optional> <set> <span> <string> <string_view> <unordered_map> <utility>
    <variant> <vector> ${ARGN})
  # The result holds paths of this clone, so it must never come from ccache. Its users can:
  # ccache hashes the .sum file in its place, and sees the headers themselves as includes.
  set_target_properties(${target} PROPERTIES CXX_COMPILER_LAUNCHER "")
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/CMakeFiles/${target}.dir/cmake_pch.hxx.pch.sum
       CONTENT "${kind} ${CMAKE_CXX_COMPILER_VERSION} ${GTest_VERSION}\n")
endfunction()

if(KVSTORE_BATCHES AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # CMake would add -include with a full path, and ccache would then serve no second clone.
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
  _kvstore_precompile(library)
  if(KVSTORE_FUZZ)
    _kvstore_precompile(fuzzed)
    target_compile_options(kvstore_precompiled_fuzzed PRIVATE -fsanitize=fuzzer-no-link)
  endif()
  if(KVSTORE_TESTS)
    _kvstore_precompile(test <gmock/gmock.h>)
    target_link_libraries(kvstore_precompiled_test PRIVATE GTest::gmock)
    target_compile_options(kvstore_precompiled_test PRIVATE $<$<CONFIG:Dev>:-O0>)
  endif()
endif()

# kvstore_use_precompiled(<target> library|fuzzed|test): the kind must match its flags.
function(kvstore_use_precompiled target kind)
  if(TARGET kvstore_precompiled_${kind})
    target_precompile_headers(${target} REUSE_FROM kvstore_precompiled_${kind})
  endif()
endfunction()
