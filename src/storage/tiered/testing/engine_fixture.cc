#include "storage/tiered/testing/engine_fixture.h"

#include <algorithm>
#include <cstdlib>
#include <fstream>

#include "base/assert.h"

namespace kvstore::storage::tiered {

EngineFixture::EngineFixture() {
    std::string pattern =
        (std::filesystem::temp_directory_path() / "kvstore-engine-XXXXXX").string();
    KVSTORE_ASSERT(::mkdtemp(pattern.data()) != nullptr);
    root_ = pattern;
    posix::RuntimeOptions options;
    options.root_directory = root_.string();
    runtime_ = std::make_unique<posix::Runtime>(options);
}

EngineFixture::~EngineFixture() {
    if (engine_ != nullptr) {
        close();
    }
    runtime_.reset();
    std::error_code ignored;
    std::filesystem::remove_all(root_, ignored);
}

EngineOptions EngineFixture::small_options() {
    EngineOptions options;
    options.cuts = CutOptions::with_cuts_of(256U << 10U);
    return options;
}

Status EngineFixture::try_open(const EngineOptions& options) {
    KVSTORE_ASSERT(engine_ == nullptr);
    auto opened = run(open_engine(&runtime_->env(), "shard", options));
    if (!opened.ok()) {
        return opened.status();
    }
    engine_ = *std::move(opened);
    return {};
}

void EngineFixture::open(const EngineOptions& options) {
    const Status status = try_open(options);
    ASSERT_TRUE(status.ok()) << status.to_string();
}

void EngineFixture::close() {
    const Status status = run(engine_->close());
    EXPECT_TRUE(status.ok()) << status.to_string();
    engine_.reset();
}

void EngineFixture::reopen(const EngineOptions& options) {
    close();
    open(options);
}

void EngineFixture::commit(std::uint64_t applied) {
    Status status = engine_->commit(Index(applied));
    if (status.code() == Code::kUnavailable) {
        status = run(engine_->commit_when_ready(Index(applied)));
    }
    ASSERT_TRUE(status.ok()) << status.to_string();
}

void EngineFixture::persist() {
    const Status status = run(engine_->persist());
    ASSERT_TRUE(status.ok()) << status.to_string();
}

void EngineFixture::pause() {
    run(runtime_->env().clock.sleep(std::chrono::milliseconds(2)));
}

std::optional<Bytes> EngineFixture::find(Table table, ByteView key) {
    ByteView value;
    const Result<bool> found = engine_->find_blocking(table, key, &value);
    EXPECT_TRUE(found.ok()) << found.status().to_string();
    if (!found.ok() || !*found) {
        return std::nullopt;
    }
    return Bytes(value);
}

Rows EngineFixture::rows_by_view() {
    Rows rows;
    const std::unique_ptr<View> view = engine_->view();
    for (std::size_t number = 0; number < kTableCount; ++number) {
        const auto table = static_cast<Table>(number);
        const std::unique_ptr<Cursor> cursor = view->cursor(table);
        for (cursor->seek({}); cursor->valid(); cursor->next()) {
            rows.emplace(std::pair(table, Bytes(cursor->key())), Bytes(cursor->value()));
        }
        EXPECT_TRUE(cursor->status().ok()) << cursor->status().to_string();
    }
    return rows;
}

std::vector<std::filesystem::path> EngineFixture::files(const std::string& suffix) const {
    std::vector<std::filesystem::path> found;
    for (const auto& entry : std::filesystem::directory_iterator(directory())) {
        const std::string name = entry.path().filename().string();
        if (name.ends_with(suffix) || name.starts_with(suffix)) {
            found.push_back(entry.path());
        }
    }
    std::ranges::sort(found);
    return found;
}

void EngineFixture::flip(const std::filesystem::path& file, std::uint64_t offset, unsigned bit) {
    std::fstream stream(file, std::ios::in | std::ios::out | std::ios::binary);
    KVSTORE_ASSERT(stream.good());
    stream.seekg(static_cast<std::streamoff>(offset));
    const int byte = stream.get();
    KVSTORE_ASSERT(byte >= 0);
    stream.seekp(static_cast<std::streamoff>(offset));
    stream.put(static_cast<char>(byte ^ (1 << bit)));
    stream.close();
    KVSTORE_ASSERT(stream.good());
}

}  // namespace kvstore::storage::tiered
