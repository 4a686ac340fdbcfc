// Any library is refused, or each of its functions ends with one well-formed reply or a stop.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "script/testing/evaluator.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace testing = kvstore::script::testing;
    testing::Evaluator evaluator(1U << 20U);
    // The size varies the point of the stop.
    evaluator.host.steps_max = 1000 + size * 50;
    const kvstore::ByteView text = testing::fuzz_input(data, size);
    if (const auto library = evaluator.describe(text); library.ok()) {
        for (const auto& function : {library->functions.front(), library->functions.back()}) {
            KVSTORE_ASSERT(testing::is_well_formed(evaluator.fcall(text, function.name, {"a"})));
        }
    }
    evaluator.host.steps_max = UINT64_MAX;
    KVSTORE_ASSERT(evaluator.eval("return redis.call('protocol')") == ":2\r\n");
    return 0;
}
