kvstore_module(script DEPS base crypto EXTERNAL lua_bitop lua_cjson lua)
