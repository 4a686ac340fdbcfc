#include "mvcc/ledger/deleted_keys.h"

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::mvcc {
namespace {

TEST(DeletedKeysOfRanges, NoneIsMissedAndRecentShortOnesAreToldApart) {
    constexpr std::uint64_t kUnasked = 20;
    for (const Bytes& prefix : {Bytes(), Bytes(DeletedKeys::kKeyBytesMax - 1, 'p')}) {
        Random random(prefix.size() + 1);
        DeletedKeys deleted;
        std::vector<Bytes> all;
        for (std::uint64_t now = 1; now <= 2 * DeletedKeys::kCountMax; ++now) {
            if (now > kUnasked) {
                deleted.expect_questions();
            }
            all.push_back(prefix + std::to_string(random.between(1000, 2999)));
            deleted.note(all.back(), Revision(now));

            const Bytes from = prefix + std::to_string(random.between(1000, 2999));
            const Bytes to = now % 8 == 0 ? Bytes() : from + "x";
            const std::uint64_t since = random.between(0, now);
            const bool has_lost = std::ranges::any_of(
                std::span(all).subspan(since),
                [&](const Bytes& key) { return key >= from && (to.empty() || key < to); });
            const bool is_known =
                prefix.empty() && since >= kUnasked && now - since <= DeletedKeys::kCountMax;
            if (has_lost || is_known) {
                ASSERT_EQ(deleted.may_have_lost_after(from, to, Revision(since)), has_lost) << now;
            }
        }
    }
}

}  // namespace
}  // namespace kvstore::mvcc
