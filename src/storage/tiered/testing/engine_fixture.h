// An engine over real files in a folder of its own, on the core of one test.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/bytes.h"
#include "base/status.h"
#include "posix/runtime.h"
#include "storage/engine.h"
#include "storage/engines.h"

namespace kvstore::storage::tiered {

// What an engine holds, by table and key.
using Rows = std::map<std::pair<Table, Bytes>, Bytes>;

class EngineFixture : public ::testing::Test {
protected:
    EngineFixture();
    ~EngineFixture() override;

    // Small cuts and files, so that tests reach compactions.
    [[nodiscard]] static EngineOptions small_options();

    // Requires: no engine is open.
    Status try_open(const EngineOptions& options);
    void open(const EngineOptions& options = small_options());
    // What was not persisted is lost, as in a crash.
    void close();
    void reopen(const EngineOptions& options = small_options());

    template <typename T>
    T run(async::Task<T> task) {
        return runtime_->block_on(std::move(task));
    }

    void commit(std::uint64_t applied);
    void persist();
    // Lets background work go on for a moment.
    void pause();
    [[nodiscard]] std::optional<Bytes> find(Table table, ByteView key);
    [[nodiscard]] Rows rows_by_view();

    [[nodiscard]] std::filesystem::path directory() const { return root_ / "shard"; }
    [[nodiscard]] std::vector<std::filesystem::path> files(const std::string& suffix) const;

    // Turns over one bit of a file. Called again it is as before.
    static void flip(const std::filesystem::path& file, std::uint64_t offset, unsigned bit);

    Engine& engine() { return *engine_; }

    std::filesystem::path root_;
    std::unique_ptr<posix::Runtime> runtime_;
    std::unique_ptr<Engine> engine_;
};

}  // namespace kvstore::storage::tiered
