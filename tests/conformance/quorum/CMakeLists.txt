# The search runs with the tests of its module: ./dev test quorum.
target_sources(kvstore_quorum_test PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/move_test.cc)
