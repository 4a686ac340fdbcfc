kvstore_module(base EXTERNAL isal murmurhash xxhash)
target_sources(kvstore_base PRIVATE ${KVSTORE_BUILD_INFO})
