// Each kind of compression, on real files.
#include "storage/compression.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

#include <gtest/gtest.h>

#include "base/random.h"
#include "storage/tiered/testing/engine_fixture.h"

namespace kvstore::storage::tiered {
namespace {

constexpr std::uint64_t kOrderCount = 12'000;

// The words repeat between blocks, and hardly within one.
Bytes order_of(std::uint64_t number) {
    Random random(number);
    Bytes order = R"({"status":"paid","items":[)";
    for (int item = 0; item < 8; ++item) {
        order += "\"article-" + std::to_string(Random(random.below(600)).next()) + "\",";
    }
    return order + R"("none"]})";
}

Bytes content_of(const std::filesystem::path& path) {
    std::ostringstream content;
    content << std::ifstream(path).rdbuf();
    return content.str();
}

class EngineCompression : public EngineFixture {
protected:
    EngineOptions options() {
        return {
            .shard = ShardId(1),
            .find_compression = std::make_shared<CompressionFinder>([this] { return chosen_; })};
    }
    void write_orders() {
        for (std::uint64_t number = 0; number < kOrderCount; ++number) {
            engine().put(Table::kCurrent, std::to_string(number), order_of(number));
        }
        commit(1);
        persist();
    }
    // Returns: the size of the files.
    double compact_with(Compression compression) {
        chosen_ = compression;
        EXPECT_TRUE(run(engine().compact()).ok());
        return static_cast<double>(engine().statistics().disk_bytes);
    }
    // A compaction may leave a small table beside the one with the orders.
    std::filesystem::path largest_table() {
        return std::ranges::max(
            files(".sst"), {}, [](const auto& path) { return std::filesystem::file_size(path); });
    }
    bool is_in_a_table(ByteView part) {
        return std::ranges::any_of(
            files(".sst"), [part](const auto& path) { return content_of(path).contains(part); });
    }

    std::optional<Compression> chosen_;
};

TEST_F(EngineCompression, ACompactionRewritesTheFilesInTheChosenKind) {
    open(options());
    write_orders();
    const Rows rows = rows_by_view();

    const double lz4 = compact_with(Compression::kDefault);
    const double dictionary = compact_with(Compression::kZstdDictionary);
    reopen(options());
    EXPECT_EQ(rows_by_view(), rows);
    const double zstd = compact_with(Compression::kZstd);
    const double none = compact_with(Compression::kNone);

    EXPECT_LT(dictionary, 0.6 * zstd);
    EXPECT_LT(zstd, 0.8 * lz4);
    EXPECT_LT(lz4, 0.8 * none);
    EXPECT_NEAR(compact_with(Compression::kDefault), lz4, lz4 / 50);
    reopen(options());
    EXPECT_EQ(rows_by_view(), rows);
}

TEST_F(EngineCompression, TheEstimateOfASampleIsNearTheSizeOfTheFiles) {
    open(options());
    write_orders();
    Bytes sample;
    for (std::uint64_t number = 0; number < kOrderCount / 2; ++number) {
        sample += std::to_string(number) + order_of(number);
    }
    const double none = compact_with(Compression::kNone);

    for (const auto kind : {Compression::kLz4, Compression::kZstd, Compression::kZstdDictionary}) {
        EXPECT_NEAR(estimate_compressed_share(sample, kind), compact_with(kind) / none, 0.08)
            << name_of(kind);
    }
    EXPECT_EQ(estimate_compressed_share("", Compression::kZstdDictionary), 1);
    EXPECT_LT(estimate_compressed_share(Bytes(9000, 'a'), Compression::kZstdDictionary), 0.1);
}

TEST_F(EngineCompression, ADamagedDictionaryIsReportedAndNeverUsed) {
    open(options());
    write_orders();
    compact_with(Compression::kZstdDictionary);
    close();
    const std::filesystem::path table = largest_table();
    const std::size_t dictionary = content_of(table).rfind("\x37\xa4\x30\xec");  // its magic number
    ASSERT_NE(dictionary, Bytes::npos);

    flip(table, dictionary + 5000, 3);
    EngineOptions whole = options();
    whole.evicts = false;

    EXPECT_EQ(try_open(whole).code(), Code::kCorruption);
}

// A dictionary holds frequent parts of values as they are.
TEST_F(EngineCompression, NoFileKeepsAnErasedValueAfterAScrub) {
    const Bytes secret = "Qx7-the-secret-of-many-keys-9Zk/Jw3";
    open(options());
    write_orders();
    std::uint64_t applied = 1;
    for (const auto kind : {Compression::kNone, Compression::kLz4, Compression::kZstdDictionary}) {
        for (std::uint64_t number = 0; number < kOrderCount; number += 20) {
            engine().put(Table::kCurrent, std::to_string(number), secret);
        }
        commit(++applied);
        persist();
        compact_with(kind);
        reopen(options());
        ASSERT_TRUE(is_in_a_table(secret)) << name_of(kind);

        for (std::uint64_t number = 0; number < kOrderCount; number += 20) {
            engine().erase(Table::kCurrent, std::to_string(number));
        }
        commit(++applied);
        ASSERT_TRUE(run(engine().scrub()).ok());

        EXPECT_FALSE(is_in_a_table(secret)) << name_of(kind);
    }
}

}  // namespace
}  // namespace kvstore::storage::tiered
