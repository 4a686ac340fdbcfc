// The input is a format, a newline and data. It is refused, or the unpacked fields take the size
// that the format says, and pack to that size again.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "script/testing/evaluator.h"

namespace {

constexpr kvstore::ByteView kRepack = R"(
    local format, data = ARGV[1], ARGV[2]
    pcall(struct.pack, format, data, #data, -1e300, data)
    pcall(struct.unpack, format, data, #format)
    local fields = {pcall(struct.unpack, format, data)}
    local is_fixed, size = pcall(struct.size, format)
    if not fields[1] or not is_fixed then return 1 end
    return fields[#fields] == size + 1 and #struct.pack(format, unpack(fields, 2)) == size)";

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace testing = kvstore::script::testing;
    const kvstore::ByteView input = testing::fuzz_input(data, std::min<std::size_t>(size, 4096));
    const kvstore::ByteView format = input.substr(0, input.find('\n'));
    const kvstore::ByteView rest = input.substr(std::min(format.size() + 1, input.size()));
    testing::Evaluator evaluator;
    KVSTORE_ASSERT(evaluator.eval(kRepack, {format, rest}) == ":1\r\n");
    return 0;
}
