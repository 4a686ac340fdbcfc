kvstore_module(async DEPS base EXTERNAL boost_context)
