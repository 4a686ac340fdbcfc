// The files stay readable by RocksDB 7.8, whichever version writes them.
#include <filesystem>
#include <fstream>
#include <sstream>

#include <gtest/gtest.h>

#include "base/coding.h"
#include "storage/tiered/testing/engine_fixture.h"

namespace kvstore::storage::tiered {
namespace {

class EngineFileFormat : public EngineFixture {
protected:
    void write_table(Compression compression) {
        open({.shard = ShardId(1), .find_compression = std::make_shared<CompressionFinder>([this] {
                                       return compression_;
                                   })});
        compression_ = compression;
        engine().put(Table::kCurrent, "key", "value");
        commit(1);
        persist();
    }

    // A footer begins with the checksum type, and ends with the version and a magic number.
    void expect_pinned_footers() {
        constexpr std::size_t kFooterSize = 53;
        constexpr char kXxh3 = 4;
        ASSERT_FALSE(files(".sst").empty());
        for (const auto& path : files(".sst")) {
            std::ostringstream content;
            content << std::ifstream(path).rdbuf();
            const Bytes footer = content.str().substr(content.str().size() - kFooterSize);
            EXPECT_EQ(footer.front(), kXxh3) << path;
            EXPECT_EQ(load_fixed<std::uint32_t>(&footer[kFooterSize - 12]), 5U) << path;
        }
    }

    std::optional<Compression> compression_;
};

TEST_F(EngineFileFormat, AnIngestedTableHasVersion5AndXxh3) {
    write_table(Compression::kDefault);
    close();

    expect_pinned_footers();
}

TEST_F(EngineFileFormat, ACompactionWithNewOptionsKeepsTheFormat) {
    write_table(Compression::kZstdDictionary);
    ASSERT_TRUE(run(engine().compact()).ok());
    close();

    expect_pinned_footers();
}

TEST_F(EngineFileFormat, NoOptionsFileIsStored) {
    write_table(Compression::kZstd);
    ASSERT_TRUE(run(engine().compact()).ok());
    close();

    const auto folder = std::filesystem::path(files(".sst").at(0)).parent_path();
    for (const auto& entry : std::filesystem::directory_iterator(folder)) {
        EXPECT_FALSE(entry.path().filename().string().starts_with("OPTIONS")) << entry.path();
    }
}

}  // namespace
}  // namespace kvstore::storage::tiered
