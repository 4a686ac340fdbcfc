// Any reply of a command becomes a value or an error, and the script's reply is well formed.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "script/testing/evaluator.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace testing = kvstore::script::testing;
    testing::Evaluator evaluator;
    for (const int protocol : {2, 3}) {
        evaluator.invocation.protocol = protocol;
        KVSTORE_ASSERT(testing::is_well_formed(
            evaluator.eval("redis.setresp(3) return redis.pcall('reply', ARGV[1])",
                           {testing::fuzz_input(data, size)})));
    }
    return 0;
}
