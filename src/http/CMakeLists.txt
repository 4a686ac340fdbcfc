kvstore_module(http CATCHES DEPS base async env metrics trace crypto security EXTERNAL boost boost_json boost_url nghttp2 zlib TEST_DEPS sim)
if(TARGET kvstore_http_testing)
  target_link_libraries(kvstore_http_testing PUBLIC kvstore_external_nghttp2)
endif()
