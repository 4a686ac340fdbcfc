# Files of one library or test binary are compiled in the batches that tools/batches.py
# chooses: a third of the time. A build for one-file tools (clang-tidy) switches it off.
# The build type Dev optimizes each batch as much as tools/optimization.toml says.

find_package(Python3 3.11 QUIET COMPONENTS Interpreter)

if(CMAKE_BUILD_TYPE STREQUAL "Dev" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(kvstore_options_light -O1 -g0 ${kvstore_quick_options})
  set(kvstore_options_none -O0 -g0)
  set(kvstore_options_testing ${kvstore_options_light})
  set(levels ${PROJECT_SOURCE_DIR}/tools/optimization.toml)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${levels})
  file(READ ${levels} levels)
  string(REGEX MATCH "\nnone = [^]]*" kvstore_unoptimized "${levels}")
endif()

# Whether the module in `folder` is compiled with -O0, apart from single files.
function(kvstore_is_unoptimized out folder)
  cmake_path(RELATIVE_PATH folder BASE_DIRECTORY ${PROJECT_SOURCE_DIR}/src)
  string(REGEX MATCH "^[^/]+" top ${folder})
  set(${out} OFF PARENT_SCOPE)
  if("${kvstore_unoptimized}" MATCHES "\"(${top}|${folder})/\"" AND KVSTORE_BATCHES)
    set(${out} ON PARENT_SCOPE)
  endif()
endfunction()

function(kvstore_compile_in_batches target)
  if(KVSTORE_BATCHES AND Python3_FOUND)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
    set_property(GLOBAL APPEND PROPERTY KVSTORE_BATCHED ${CMAKE_CURRENT_SOURCE_DIR})
  endif()
endfunction()

# kvstore_batch(<folder> <kind> <number> <file>...), as tools/batches.py prints it.
function(kvstore_batch folder kind number)
  set_property(SOURCE ${ARGN} DIRECTORY ${folder} PROPERTY UNITY_GROUP ${kind}${number})
  # CMake takes a file with options out of its batch, so they go to the batch's generated file.
  get_directory_property(built DIRECTORY ${folder} BINARY_DIR)
  get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
  kvstore_is_unoptimized(is_unoptimized ${folder})
  foreach(target IN LISTS targets)
    set(batch SOURCE ${built}/CMakeFiles/${target}.dir/Unity/unity_${kind}${number}_cxx.cxx
      DIRECTORY ${folder})
    if(is_unoptimized AND kind MATCHES "full|light")
      set_property(${batch} PROPERTY SKIP_PRECOMPILE_HEADERS ON)
      set_property(${batch} PROPERTY COMPILE_OPTIONS -O2)
    endif()
    set_property(${batch} APPEND PROPERTY COMPILE_OPTIONS ${kvstore_options_${kind}})
  endforeach()
endfunction()

# To be called when every folder with sources has been added.
function(kvstore_choose_batches)
  if(NOT KVSTORE_BATCHES OR NOT Python3_FOUND)
    return()
  endif()
  set(chosen ${CMAKE_BINARY_DIR}/batches.cmake)
  get_property(folders GLOBAL PROPERTY KVSTORE_BATCHED)  # a build may leave some out
  execute_process(COMMAND ${Python3_EXECUTABLE} ${PROJECT_SOURCE_DIR}/tools/batches.py ${folders}
    OUTPUT_FILE ${chosen} COMMAND_ERROR_IS_FATAL ANY)
  include(${chosen})
endfunction()

# kvstore_link_optimized_first(<program> <module target>...)
#
# The linker keeps the first copy of an inline function. This names the optimized objects of the
# modules and of all that they use before any other input, so that no caller gets a slower copy.
function(kvstore_link_optimized_first program)
  if(NOT kvstore_options_none)
    return()
  endif()
  target_link_options(${program} PRIVATE
    LINKER:--version-script=${PROJECT_SOURCE_DIR}/cmake/inline_functions.map)
  kvstore_with_used_modules(modules ${ARGN})
  foreach(level full light)
    foreach(module IN LISTS modules)
      target_link_options(${program} PRIVATE
        "$<FILTER:$<TARGET_OBJECTS:${module}>,INCLUDE,/unity_${level}[0-9]>")
    endforeach()
  endforeach()
endfunction()
