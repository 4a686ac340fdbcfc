// The copy of an ordered link on one shard.
#include "mvcc/link/copy_writer.h"

#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "collection/header.h"
#include "collection/list.h"
#include "collection/restored_header.h"
#include "collection/testing/memory_pages.h"
#include "mvcc/link/expiry_scan.h"
#include "mvcc/page_key.h"
#include "mvcc/testing/shard_fixture.h"

namespace kvstore::mvcc {
namespace {

constexpr std::uint64_t kCopiedId = 5 * (kResendMask + 1);

// A list at the source of a link.
class SourceList {
public:
    SourceList() {
        for (int i = 0; i < 40; ++i) {
            static_cast<void>(change(0, /*inserts=*/true));
        }
    }

    // Returns: the header, and the pages that have changed.
    WholeCollection change(std::uint64_t rank, bool inserts) {
        const auto before = pages_.nodes;
        collection::List list(header_, pages_);
        if (inserts) {
            list.insert(rank % (list.size() + 1), std::string(200, 'j'));
        } else {
            list.erase({.first = rank % list.size(), .count = 1});
        }
        header_ = list.finish(collection::Event::kRestore, /*keeps_events=*/false);
        std::map<std::uint64_t, Bytes> changed;
        for (const auto& [key, node] : before) {
            changed[key.second] = {};
        }
        for (const auto& [key, node] : pages_.nodes) {
            changed[key.second] = node;
            if (before.contains(key) && before.at(key) == node) {
                changed.erase(key.second);
            }
        }
        return {.header = header(kCopiedId), .pages = {changed.begin(), changed.end()}};
    }
    [[nodiscard]] Bytes header(std::uint64_t id) const {
        return collection::restored_header(header_, id).value_or(Bytes());
    }
    [[nodiscard]] WholeCollection whole(std::uint64_t id = kCopiedId) const {
        WholeCollection all{.header = header(id)};
        for (const auto& [key, node] : pages_.nodes) {
            all.pages.emplace_back(key.second, node);
        }
        return all;
    }

private:
    collection::testing::MemoryPages pages_;
    Bytes header_;
};

class CopyShard : public testing::ShardFixture {
public:
    CopyShard() {
        run_one({.kind = OperationKind::kRaiseLevel, .delta = 4});
        const Bytes encoded = encode_fields(rules);
        run_one({.kind = OperationKind::kSetOption, .key = kLinksOption, .argument = encoded});
    }

    // Returns: the code of the last operation that ran.
    Code apply(std::vector<Operation> operations) {
        const testing::Outcome outcome = run(Command{
            .operations = std::move(operations), .control = Control{.is_all_or_nothing = true}});
        return outcome.operations.at(outcome.operations.size() - 1).result.code;
    }
    Code send(const WholeCollection& sent, std::uint64_t expires_at_ms = 0) {
        const Bytes stamp = encode_fields(LinkStamp{.id = {.time = ++time_, .site = "hub"}});
        const Bytes encoded = encode_fields(sent);
        return apply({copy_key({.key = "copy:list",
                                .stamp = stamp,
                                .kind = ValueKind::kList,
                                .value = encoded,
                                .expires_at_ms = expires_at_ms})});
    }
    Code stage(const WholeCollection& sent, StagedPart part) {
        const Bytes encoded = encode_fields(sent);
        return apply({copy_pages("copy:list", encoded, part)});
    }
    // The list as the shard has it, with `id` in its header.
    Bytes held(std::uint64_t id = kCopiedId) {
        const Bytes header = value("copy:list").value_or(Bytes());
        WholeCollection all{.header = collection::restored_header(header, id).value_or(Bytes())};
        ScanRequest request{.shows_pages = true};
        make_page_key("copy:list", {.id = collection::id_of(header), .number = 1}, request.from);
        make_page_key("copy:list", {.id = collection::id_of(header) + 1}, request.to);
        const ScanPage page = *scan(request);
        for (const ScanRow& row : page.rows) {
            all.pages.emplace_back(address_of(row.key).number, row.value);
        }
        return encode_fields(all);
    }

    const LinkRules rules{.version = 1,
                          .site = "here",
                          .ranges = {{.from = "copy:", .to = "copy;", .source = "hub"}},
                          .ordered_copies = {"copy:"}};

private:
    std::uint64_t time_ = 0;
};

TEST(OrderedCopy, TakesAChunkOnlyAfterTheOneThatItFollows) {
    CopyShard shard;
    const Bytes stamp = encode_fields(LinkStamp{.id = {.time = 1, .site = "hub"}});
    const auto chunk = [&](std::uint64_t after, ByteView cursor, ByteView text) {
        return shard.apply({copy_cursor("copy:", after, cursor),
                            copy_key({.key = "copy:k", .stamp = stamp, .value = text})});
    };

    EXPECT_EQ(chunk(1, "\x02", "early"), Code::kConflict);
    EXPECT_EQ(chunk(0, "\x01", "first"), Code::kOk);
    EXPECT_EQ(chunk(1, "\x02", "second"), Code::kOk);
    EXPECT_EQ(chunk(0, "\x01", "first"), Code::kConflict);
    EXPECT_EQ(shard.value("copy:k"), "second");
    EXPECT_EQ(shard.apply({copy_key({.key = "other", .stamp = stamp})}), Code::kNotFound);
}

TEST(OrderedCopy, FollowsRandomChangesOfAListThatIsSentAgainNowAndThen) {
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        CopyShard shard;
        SourceList source;
        Random random(seed);
        ASSERT_EQ(shard.send(source.whole()), Code::kOk);
        for (std::uint64_t step = 1; step <= 60; ++step) {
            const WholeCollection changed = source.change(random.next(), random.next() % 2 == 0);

            ASSERT_EQ(shard.send(step % 20 == 0 ? source.whole(kCopiedId + step) : changed),
                      Code::kOk);

            ASSERT_EQ(shard.held(), encode_fields(source.whole())) << "seed " << seed;
        }
        EXPECT_EQ(shard.verify().to_string(), Status().to_string());
    }
}

TEST(OrderedCopy, RefusesChangedPagesOfAListThatItLacks) {
    CopyShard shard;
    SourceList source;

    EXPECT_EQ(shard.send(source.change(0, /*inserts=*/true)), Code::kInvalidArgument);
    EXPECT_EQ(shard.value("copy:list"), std::nullopt);
}

TEST(OrderedCopy, ShowsStagedPagesOnlyWithTheirHeader) {
    CopyShard shard;
    const SourceList source;

    EXPECT_EQ(shard.stage(source.whole(), StagedPart::kLater), Code::kInvalidArgument);
    EXPECT_EQ(shard.stage(source.whole(), StagedPart::kFirst), Code::kOk);
    EXPECT_EQ(shard.value("copy:list"), std::nullopt);
    EXPECT_EQ(shard.send({.header = source.header(kCopiedId)}), Code::kOk);

    EXPECT_EQ(shard.held(), encode_fields(source.whole()));
    EXPECT_EQ(shard.state().hidden.expiring_count, 0U);
    EXPECT_EQ(shard.stage(source.whole(), StagedPart::kFirst), Code::kInvalidArgument);
}

TEST(OrderedCopy, RefusesStagedPagesThatMayHaveBeenDeleted) {
    CopyShard shard;
    const SourceList source;
    ASSERT_EQ(shard.stage(source.whole(), StagedPart::kFirst), Code::kOk);

    shard.set_now_ms(shard.now_ms() + kStagedPagesKeptMs + 1);

    EXPECT_EQ(shard.stage(source.whole(), StagedPart::kLater), Code::kInvalidArgument);
    EXPECT_EQ(shard.send({.header = source.header(kCopiedId)}), Code::kInvalidArgument);
}

TEST(OrderedCopy, LeavesTheExpiryOfAListWithPagesToItsSource) {
    CopyShard shard;
    SourceList source;
    ASSERT_EQ(shard.send(source.whole(), shard.now_ms() + 10), Code::kOk);
    shard.put_until("local", "v", shard.now_ms() + 20);
    shard.set_now_ms(shard.now_ms() + 30);
    ExpiryScan scan{.links = shard.rules};

    const auto expired = Shard::expired(shard.shard().view().get(), shard.now_ms(), 1, &scan);

    ASSERT_EQ(expired->size(), 1U);
    EXPECT_EQ(expired->front().key, "local");
    EXPECT_FALSE(scan.floor.empty());
    EXPECT_EQ(shard.send(source.change(0, /*inserts=*/true)), Code::kOk);
    EXPECT_EQ(shard.held(), encode_fields(source.whole()));
}

}  // namespace
}  // namespace kvstore::mvcc
