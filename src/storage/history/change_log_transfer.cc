// The files of a change log on their way to another replica, as rows of Table::kHistory.
//
//     the file's number (BE64), offset (BE64)  ->  its plain bytes there
//
// They travel unchecked: the receiver checks each piece when it reads it.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "base/log.h"
#include "storage/history/change_log.h"
#include "storage/history/stored_file.h"

namespace kvstore::storage {
namespace {

// Each is synced by the receiver.
constexpr std::uint64_t kSentRowBytes = 1U << 20U;

class StateWithFiles final : public SnapshotSource {
public:
    struct Part {
        std::string path;
        std::uint64_t number = 0;
        std::uint64_t size = 0;
    };

    // The last of `parts` is sent first.
    StateWithFiles(env::Disk& disk, std::unique_ptr<SnapshotSource> state, std::vector<Part> parts)
        : disk_(disk),
          applied_(state->applied_index()),
          state_(std::move(state)),
          parts_(std::move(parts)) {}

    [[nodiscard]] Index applied_index() const override { return applied_; }

    async::Task<Result<std::vector<Row>>> next(std::size_t bytes_max) override {
        std::vector<Row> rows;
        if (!is_state_sent_) {
            KVSTORE_CO_TRY(rows, co_await state_->next(bytes_max));
            is_state_sent_ = rows.empty();
        }
        while (rows.empty() && !parts_.empty()) {
            Result<Bytes> bytes = co_await read_on();
            // A file that went meanwhile shortens the receiver's history, and no more.
            if (!bytes.ok() || bytes->empty()) {
                parts_.pop_back();
                offset_ = 0;
                continue;
            }
            Bytes key;
            put_big_endian64(key, parts_.back().number);
            put_big_endian64(key, offset_);
            offset_ += bytes->size();
            rows.push_back({.table = Table::kHistory, .key = key, .value = *std::move(bytes)});
        }
        co_return rows;
    }

private:
    async::Task<Result<Bytes>> read_on() {
        KVSTORE_CO_TRY(const auto file,
                       co_await history::StoredFile::open(&disk_, parts_.back().path));
        const std::uint64_t size = std::min(kSentRowBytes, parts_.back().size - offset_);
        co_return co_await file.read(offset_, size);
    }

    env::Disk& disk_;
    Index applied_;
    std::unique_ptr<SnapshotSource> state_;
    bool is_state_sent_ = false;
    std::vector<Part> parts_;
    std::uint64_t offset_ = 0;
};

}  // namespace

std::unique_ptr<SnapshotSource> ChangeLog::with_files(std::unique_ptr<SnapshotSource> state) {
    std::vector<StateWithFiles::Part> parts;
    std::uint64_t bytes = 0;
    for (auto file = files_.rbegin(); file != files_.rend() && bytes < options_.sent_bytes_max;
         ++file) {
        bytes += (*file)->durable_size;
        if ((*file)->durable_size > 0) {
            parts.push_back(
                {.path = (*file)->path, .number = (*file)->number, .size = (*file)->durable_size});
        }
    }
    return std::make_unique<StateWithFiles>(env_.disk, std::move(state), std::move(parts));
}

async::Task<Status> ChangeLog::receive(Bytes key, Bytes value) {
    KVSTORE_ASSERT(files_.empty());
    Decoder from(key);
    const std::uint64_t number = from.big_endian64();
    const std::uint64_t offset = from.big_endian64();
    constexpr std::uint64_t kOffsetMax = std::uint64_t{1} << 32U;
    if (!from.at_end() || offset > kOffsetMax) {
        co_return Status(Code::kCorruption, "a chunk of a shard's history has no position");
    }
    if (!is_failing_) {
        const Status written = co_await write_received(number, offset, std::move(value));
        // The state matters more than its past, and needs the room.
        if (!written.ok()) {
            is_failing_ = true;
            log_warning("a replica starts without its history", {{"reason", written.to_string()}});
            (void)co_await env_.disk.remove(directory_);
        }
    }
    co_return Status();
}

async::Task<Status> ChangeLog::write_received(std::uint64_t number,
                                              std::uint64_t offset,
                                              Bytes value) {
    KVSTORE_CO_TRY_OK(co_await make_directory());
    const std::string path = directory_ + "/" + history::change_file_name(number);
    const env::OpenOptions creating{.create = true};
    KVSTORE_CO_TRY(const auto file, co_await env_.disk.open(path, creating));
    KVSTORE_CO_TRY_OK(co_await file->write(offset, value));
    KVSTORE_CO_TRY_OK(co_await file->sync());
    if (offset == 0) {
        KVSTORE_CO_TRY_OK(co_await env_.disk.sync_directory(directory_));
    }
    co_return Status();
}

}  // namespace kvstore::storage
