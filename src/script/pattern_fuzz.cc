// The input is a pattern, a replacement and a text, one on each line. Our string functions give
// the same results and errors as Lua's own.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/assert.h"
#include "script/internal/lua_api.h"
#include "script/internal/pattern.h"
#include "script/internal/sandbox.h"
#include "script/testing/evaluator.h"

namespace kvstore::script {
namespace {

constexpr ByteView kAllPatternFunctions = R"(
    local pattern, replacement, text = ARGV[1], ARGV[2], ARGV[3]
    local results = {}
    local function note(...)
        for i = 1, select('#', ...) do results[#results + 1] = tostring((select(i, ...))) end
        results[#results + 1] = ';'
        return (...)
    end
    note(pcall(string.find, text, pattern))
    note(pcall(string.find, text, pattern, #replacement - 3, #text % 2 == 0))
    note(pcall(string.match, text, pattern, #replacement - 3))
    note(pcall(string.gsub, text, pattern, replacement))
    note(pcall(string.gsub, text, pattern, note, #replacement))
    note(pcall(string.gsub, text, pattern, {a = 'b', [1] = 2, b = {}}))
    note(pcall(function() for a, b in text:gmatch(pattern) do note(a, b) end end))
    return table.concat(results, ','))";

Bytes run_on_stock_lua(const std::vector<ByteView>& arguments) {
    // Lua's wrapped functions (lua_core.cc) need a sandbox. The libraries are the stock ones.
    Sandbox sandbox(SIZE_MAX);
    lua_State* const lua = sandbox.main_thread();
    for (const lua_CFunction open : {&luaopen_base, &luaopen_string, &luaopen_table}) {
        lua_cpcall(lua, open, nullptr);
    }
    lua_newtable(lua);
    for (const ByteView argument : arguments) {
        push_string(lua, argument);
        lua_rawseti(lua, 1, static_cast<int>(lua_objlen(lua, 1)) + 1);
    }
    lua_setglobal(lua, "ARGV");
    luaL_loadbuffer(lua, kAllPatternFunctions.data(), kAllPatternFunctions.size(), "@user_script");
    KVSTORE_ASSERT(lua_pcall(lua, 0, 1, 0) == 0);
    return testing::FakeHost::bulk(string_at(lua, -1));
}

void compare_with_stock_lua(ByteView input) {
    std::vector<ByteView> arguments;
    for (int i = 0; i < 2; ++i) {
        arguments.push_back(input.substr(0, input.find('\n')));
        input.remove_prefix(std::min(arguments.back().size() + 1, input.size()));
    }
    arguments.push_back(input);
    arguments[0] = arguments[0].substr(0, 2 * kPatternChoicesMax);
    testing::Evaluator evaluator;
    evaluator.host.steps_max = 100'000;
    const Bytes reply = evaluator.eval(kAllPatternFunctions, arguments);
    // Lua's own functions cannot be stopped.
    KVSTORE_ASSERT(reply == testing::kStoppedText || reply == run_on_stock_lua(arguments));
}

}  // namespace
}  // namespace kvstore::script

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    kvstore::script::compare_with_stock_lua(kvstore::script::testing::fuzz_input(data, size));
    return 0;
}
