#include "storage/sorted/plain_files.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "env/device_failure.h"
#include "storage/snapshot/snapshot.h"
#include "storage/view_source.h"

namespace kvstore::storage::sorted {
namespace {

struct PlainRow {
    Bytes key;
    Bytes value;
};
using PlainTable = std::vector<std::shared_ptr<const PlainRow>>;
using Image = std::array<PlainTable, kTableCount>;

std::size_t place_in(const PlainTable& rows, ByteView key) {
    const auto key_of = [](const auto& row) {
        return ByteView(row->key);
    };
    return static_cast<std::size_t>(std::ranges::lower_bound(rows, key, {}, key_of) - rows.begin());
}

bool find_in(const Image& image, Table table, ByteView key, ByteView* value) {
    const PlainTable& rows = image[static_cast<std::size_t>(table)];
    const std::size_t at = place_in(rows, key);
    const bool found = at < rows.size() && rows[at]->key == key;
    if (found) {
        *value = rows[at]->value;
    }
    return found;
}

class PlainCursor final : public Cursor {
public:
    explicit PlainCursor(const PlainTable& rows) : rows_(rows), at_(rows.size()) {}

    void seek(ByteView key) override { at_ = place_in(rows_, key); }
    void seek_before(ByteView key) override { at_ = place_in(rows_, key) - 1; }
    void seek_to_last() override { at_ = rows_.size() - 1; }
    void next() override { ++at_; }
    void previous() override { --at_; }
    [[nodiscard]] bool valid() const override { return at_ < rows_.size(); }
    [[nodiscard]] ByteView key() const override { return rows_[at_]->key; }
    [[nodiscard]] ByteView value() const override { return rows_[at_]->value; }
    [[nodiscard]] Status status() const override { return {}; }

private:
    const PlainTable& rows_;
    std::size_t at_;  // wraps around before the first row
};

class PlainView final : public View {
public:
    explicit PlainView(std::shared_ptr<const Image> image) : image_(std::move(image)) {}

    Result<bool> find(Table table, ByteView key, ByteView* value) override {
        return find_in(*image_, table, key, value);
    }
    [[nodiscard]] std::unique_ptr<Cursor> cursor(Table table) const override {
        return std::make_unique<PlainCursor>((*image_)[static_cast<std::size_t>(table)]);
    }

private:
    std::shared_ptr<const Image> image_;
};

class ImageLoader final : public SnapshotVisitor {
public:
    Status on_row(Table table, ByteView key, ByteView value) override {
        image[static_cast<std::size_t>(table)].push_back(
            std::make_shared<const PlainRow>(PlainRow{Bytes(key), Bytes(value)}));
        return {};
    }

    Image image;
};

PlainTable merged(const PlainTable& before, const Flush::OfTable& change) {
    PlainTable after;
    auto old = change.is_cleared ? before.end() : before.begin();
    if (Cursor* const rows = change.rows.get()) {
        for (rows->seek({}); rows->valid(); rows->next()) {
            for (; old != before.end() && (*old)->key <= rows->key(); ++old) {
                if ((*old)->key < rows->key()) {
                    after.push_back(*old);
                }
            }
            if (!rows->is_erased()) {
                after.push_back(std::make_shared<const PlainRow>(
                    PlainRow{Bytes(rows->key()), Bytes(rows->value())}));
            }
        }
    }
    after.insert(after.end(), old, before.end());
    return after;
}

class EndingSource final : public SnapshotSource {
public:
    EndingSource(SnapshotSource& rows, const bool& is_closing)
        : rows_(rows), is_closing_(is_closing) {}

    [[nodiscard]] Index applied_index() const override { return rows_.applied_index(); }
    async::Task<Result<std::vector<Row>>> next(std::size_t bytes_max) override {
        if (is_closing_) {
            co_return Status(Code::kUnavailable, "the files are closing");
        }
        co_return co_await rows_.next(bytes_max);
    }

private:
    SnapshotSource& rows_;
    const bool& is_closing_;
};

Status read_all(const Image& image, Load& load) {
    std::size_t bytes = 0;
    for (const Bytes& key : *load.keys) {
        if (bytes > load.bytes_max) {
            return {Code::kTooLarge, "the values are too large to be read together"};
        }
        ByteView value;
        const bool found = find_in(image, Table::kCurrent, key, &value);
        load.values.push_back(found ? std::optional<Bytes>(value) : std::nullopt);
        bytes += value.size();
    }
    return {};
}

class PlainFiles final : public SortedFiles {
public:
    PlainFiles(env::Env& env, std::string directory, SnapshotInfo newest, Image image)
        : env_(env),
          directory_(std::move(directory)),
          newest_(std::move(newest)),
          image_(std::make_shared<const Image>(std::move(image))) {}

    [[nodiscard]] Index applied_index() const override { return newest_.applied; }
    [[nodiscard]] Status check() const override { return {}; }

    async::Task<Duration> load(std::span<Load* const> loads) override {
        constexpr std::uint64_t kJobsPerStall = 32;
        constexpr Duration kStall = std::chrono::milliseconds(20);
        const MonotonicTime began = env_.clock.now();
        for (Load* const load : loads) {
            load->status = read_all(*image_, *load);
        }
        // After the read, so that the answer can be overtaken, and sometimes by a whole flush.
        Callback<void()> nothing = [] {
        };
        co_await env_.disk.run_blocking(std::move(nothing));
        if (++job_count_ % kJobsPerStall == 0) {
            co_await env_.clock.sleep(kStall);
        }
        co_return env_.clock.now() - began;
    }

    [[nodiscard]] std::unique_ptr<View> whole_view(Use /*use*/) override {
        return std::make_unique<PlainView>(image_);
    }

    Status load_bounds() {
        if (ByteView stored; find_in(*image_, Table::kMeta, kBoundsKey, &stored)) {
            KVSTORE_TRY(auto decoded, decode_bounds(stored));
            set_bounds(std::move(decoded));
        }
        return {};
    }

    async::Task<Status> link_into(std::string directory, ShardId shard) override {
        // Index 0 is below that of the first flush, which therefore replaces this file.
        ViewSource rows(whole_view(Use::kOnce), Index(), /*pool=*/nullptr);
        EndingSource source(rows, is_closing_);
        const auto written = co_await write_snapshot(&env_, directory, shard, &source, 0);
        co_return written.ok() ? Status() : env::device_failure(written.status());
    }

    async::Task<Status> trim() override {
        if (is_adding_) {
            co_return Status(Code::kUnavailable, "a flush is under way");
        }
        auto image = std::make_shared<Image>(*image_);
        for (const Table table : {Table::kCurrent, Table::kExpiry, Table::kLookup}) {
            std::erase_if((*image)[static_cast<std::size_t>(table)], [&](const auto& row) {
                return !bounds()->has_row(table, row->key, row->value);
            });
        }
        image_ = std::move(image);
        set_bounds(/*bounds=*/nullptr);
        co_return Status();
    }

    async::Task<Status> add(Flush flush) override {
        auto image = std::make_shared<Image>();
        for (std::size_t table = 0; table < kTableCount; ++table) {
            (*image)[table] = merged((*image_)[table], flush.tables[table]);
        }
        ViewSource rows(std::make_unique<PlainView>(image), flush.applied, /*pool=*/nullptr);
        EndingSource source(rows, is_closing_);
        is_adding_ = true;
        auto written = co_await write_snapshot(&env_, directory_, newest_.shard, &source, 0);
        is_adding_ = false;
        if (!written.ok()) {
            co_return env::device_failure(written.status());
        }
        newest_ = *std::move(written);
        image_ = std::move(image);
        co_return Status();
    }

    async::Task<Status> verify() override {
        ImageLoader loader;
        const auto read = co_await load_newest_snapshot(
            &env_, directory_, newest_.shard, newest_.bytes > 0, &loader);
        co_return read.status();
    }
    async::Task<Status> compact() override { co_return Status(); }
    [[nodiscard]] EngineStatistics statistics() const override {
        return {.key_count = (*image_)[static_cast<std::size_t>(Table::kCurrent)].size(),
                .disk_bytes = newest_.bytes};
    }
    void begin_closing() override { is_closing_ = true; }
    async::Task<Status> close() override { co_return Status(); }

private:
    env::Env& env_;
    std::string directory_;
    SnapshotInfo newest_;
    std::shared_ptr<const Image> image_;
    bool is_closing_ = false;
    std::uint64_t job_count_ = 0;
    bool is_adding_ = false;
};

}  // namespace

async::Task<Result<std::unique_ptr<SortedFiles>>> open_plain_files(env::Env* env,
                                                                   std::string directory,
                                                                   ShardId shard,
                                                                   bool must_exist) {
    ImageLoader loader;
    KVSTORE_CO_TRY(SnapshotInfo newest,
                   co_await load_newest_snapshot(env, directory, shard, must_exist, &loader));
    auto files = std::make_unique<PlainFiles>(
        *env, std::move(directory), std::move(newest), std::move(loader.image));
    KVSTORE_CO_TRY_OK(files->load_bounds());
    co_return std::unique_ptr<SortedFiles>(std::move(files));
}

}  // namespace kvstore::storage::sorted
