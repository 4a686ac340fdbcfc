#include "kv/shard/key_requests.h"

#include <cstddef>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "env/client_budget.h"
#include "kv/testing/three_shards_fixture.h"

namespace kvstore::kv {
namespace {

class KeyRequests : public testing::ThreeShardsFixture, public env::MemoryHolder {
protected:
    env::Holding measure() override { return {}; }
    [[nodiscard]] std::string describe() const override { return "a test"; }
    void evict(const Status& /*why*/) override {}
};

TEST_F(KeyRequests, ValuesThatAreReadAgainForALockCountOnceInTheBudget) {
    constexpr std::size_t kValueBytes = 600U << 10U;
    env::ClientBudget budget(1U << 20U);
    env::ClientAccount account(budget, *this);
    env::ReadLoan loan(&account);
    put("i", Bytes(kValueBytes, 'v'));
    prepare(1, "j");
    const GetKeys request{.keys = {"i", "j"}};

    const Result<Records> records =
        run(kv_->shard_client().read(CallContext{.loan = &loan}, shard("i"), request));

    ASSERT_TRUE(records.ok()) << records.status().to_string();
    EXPECT_EQ(records->front().value_or(OwnedRecord()).value.size(), kValueBytes);
    EXPECT_LE(account.lent_bytes(), kValueBytes);
}

}  // namespace
}  // namespace kvstore::kv
