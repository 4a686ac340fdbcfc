// Any input is refused, or holds a value that is the same after packing and unpacking it again.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "script/testing/evaluator.h"

namespace {

constexpr kvstore::ByteView kRoundTrip = R"(
    local function same(a, b, depth)
        if type(a) ~= 'table' then return a == b or (a ~= a and b ~= b) end
        if depth == 16 then return b == nil end
        for key, value in pairs(a) do
            if type(key) == 'table' or not same(value, b[key], depth + 1) then
                return type(key) == 'table'
            end
        end
        return true
    end
    pcall(cmsgpack.unpack, ARGV[1])
    pcall(cmsgpack.unpack_limit, ARGV[1], 2, 1)
    local ok, _, value = pcall(cmsgpack.unpack_one, ARGV[1])
    if not ok then return 1 end
    local ok, again = pcall(cmsgpack.unpack, cmsgpack.pack(value))
    -- A table that is a key at the depth limit was packed as nil.
    if not ok then return again == 'table index is nil' end
    return same(value, again, 0))";

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace testing = kvstore::script::testing;
    testing::Evaluator evaluator;
    KVSTORE_ASSERT(evaluator.eval(kRoundTrip, {testing::fuzz_input(data, size)}) == ":1\r\n");
    return 0;
}
