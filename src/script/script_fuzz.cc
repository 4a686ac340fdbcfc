// Any script ends with one well-formed reply or a stop, and leaves nothing to the next script.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "script/testing/evaluator.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace testing = kvstore::script::testing;
    testing::Evaluator evaluator(1U << 20U);
    // The size varies the point of the stop.
    evaluator.host.steps_max = 1000 + size * 50;
    evaluator.invocation.protocol = size % 2 == 0 ? 2 : 3;
    KVSTORE_ASSERT(testing::is_well_formed(evaluator.eval(testing::fuzz_input(data, size), {"a"})));

    evaluator.host.steps_max = UINT64_MAX;
    const kvstore::Bytes next = evaluator.eval(
        "return cjson.encode({#ARGV, ('a'):rep(2), 1/3, redis.call('protocol'), rawget(_G, 'x')})");
    KVSTORE_ASSERT(next == testing::FakeHost::bulk(R"([0,"aa",0.33333333333333,2])"));
    return 0;
}
