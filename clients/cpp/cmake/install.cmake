# Installs the library, its headers, the CMake package and kvstore.pc. The prefix can be moved.
include(CMakePackageConfigHelpers)
set(package_folder ${CMAKE_INSTALL_LIBDIR}/cmake/kvstore)
get_target_property(library_type kvstore_client TYPE)

install(TARGETS kvstore_client EXPORT kvstore-targets
  LIBRARY COMPONENT runtime NAMELINK_COMPONENT development ARCHIVE COMPONENT development)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME development)
install(DIRECTORY include/kvstore TYPE INCLUDE)
install(FILES ${repository}/lib/kvstore.h TYPE INCLUDE)

install(EXPORT kvstore-targets NAMESPACE kvstore:: DESTINATION ${package_folder})
configure_file(cmake/kvstore-config.cmake.in kvstore-config.cmake @ONLY)
# Releases keep the interface of earlier ones, so find_package(kvstore 0.1) accepts every later 0.x.
write_basic_package_version_file(kvstore-config-version.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${PROJECT_BINARY_DIR}/kvstore-config.cmake ${PROJECT_BINARY_DIR}/kvstore-config-version.cmake
  DESTINATION ${package_folder})

file(RELATIVE_PATH to_headers ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
configure_file(cmake/kvstore.pc.in kvstore.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/kvstore.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
