kvstore_module(script DEPS base crypto EXTERNAL lua_bitop lua_cjson lua)

# internal/lua_core.cc bounds the time of these functions of Lua.
foreach(symbol luaS_newlstr luaH_set luaH_setnum luaH_setstr luaH_resizearray luaT_gettm
               luaT_gettmbyobj)
  target_link_options(kvstore_script INTERFACE LINKER:--wrap=${symbol})
endforeach()
