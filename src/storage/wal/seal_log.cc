#include "storage/wal/seal_log.h"

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

#include "storage/sealed/sealed_env.h"
#include "storage/wal/internal/log_reader.h"
#include "storage/wal/internal/record_cipher.h"
#include "storage/wal/wal.h"

namespace kvstore::storage {
namespace {

// In the order of their numbers.
async::Task<Result<std::vector<SegmentName>>> list_segment_names(env::Disk* disk,
                                                                 std::string directory) {
    KVSTORE_CO_TRY(const auto entries, co_await disk->list(std::move(directory)));
    std::vector<SegmentName> names;
    for (const env::DirectoryEntry& entry : entries) {
        if (const auto name = find_segment_name(entry.name)) {
            names.push_back(*name);
        }
    }
    std::ranges::sort(names, {}, &SegmentName::number);
    co_return names;
}

// Writes the records that it is shown into sealed segments, one for each plain one.
class SealingCopier final : public LogVisitor {
public:
    SealingCopier(env::Env& sealed, std::string directory, std::uint64_t first_number)
        : env_(sealed), directory_(std::move(directory)), next_number_(first_number) {}

    void on_segment(std::uint64_t /*number*/, bool /*opens_with_checkpoint*/) override {
        begins_segment_ = true;
    }

    void on_record(const RecordHeader& plain, ByteView items) override {
        if (std::exchange(begins_segment_, false)) {
            Copy& copy = copies_.emplace_back();
            copy.header.alignment = kBufferedAlignment;
            copy.header.number = next_number_++;
            copy.header.salt = env_.entropy.next();
            copy.header.first_sequence = plain.sequence;
            copy.header.size = kSegmentHeaderSize;  // nothing is prepared ahead
            copy.unwritten = begin_segment_life(copy.header, find_keyring(env_.disk));
            copy.unwritten.resize(kSegmentHeaderSize);
        }
        Copy& copy = copies_.back();
        buffer_.clear();
        buffer_.grown(std::ranges::copy(items, buffer_.room(items.size())).out);
        RecordHeader header = plain;
        header.previous = checksum_;
        copy.unwritten +=
            finish_record(buffer_, header, copy.header, copy.written + copy.unwritten.size());
        checksum_ = header.checksum;
    }

    async::Task<void> catch_up() override {
        if (failure_.ok()) {
            failure_ = co_await write_copies(/*open_count=*/1);
        }
        if (!failure_.ok() && !copies_.empty()) {
            copies_.back().unwritten.clear();
        }
    }

    async::Task<Status> finish() {
        KVSTORE_CO_TRY_OK(failure_);
        co_return co_await write_copies(/*open_count=*/0);
    }

    Status on_entry(const LogEntry& /*entry*/) override { return failure_; }
    Status on_state(const LogState& /*state*/) override { return {}; }
    Status on_start(GroupId /*group*/, Term /*term*/, Index /*index*/) override { return {}; }
    Status on_drop(GroupId /*group*/) override { return {}; }
    Status on_checkpoint(const GroupCheckpoint& /*checkpoint*/) override { return {}; }

private:
    struct Copy {
        SegmentHeader header;
        std::uint64_t written = 0;
        Bytes unwritten;
    };

    // Ends all copies but the last `open_count`.
    async::Task<Status> write_copies(std::size_t open_count) {
        while (!copies_.empty()) {
            Copy& copy = copies_.front();
            const std::string path =
                directory_ + "/" + segment_name({.number = copy.header.number});
            const env::OpenOptions creating{.create = true};
            KVSTORE_CO_TRY(const auto file, co_await env_.disk.open(path, creating));
            KVSTORE_CO_TRY_OK(co_await file->write(copy.written, copy.unwritten));
            copy.written += copy.unwritten.size();
            copy.unwritten.clear();
            KVSTORE_CO_TRY_OK(co_await file->sync());
            if (copies_.size() <= open_count) {
                break;
            }
            copies_.pop_front();
        }
        co_return Status();
    }

    env::Env& env_;
    std::string directory_;
    std::uint64_t next_number_;
    bool begins_segment_ = true;
    std::uint32_t checksum_ = 0;
    RecordBuffer buffer_;
    std::deque<Copy> copies_;
    Status failure_;
};

// Steps 1 and 2. Returns: false, with nothing written, for a log without records.
async::Task<Result<bool>> write_sealed_log(env::Env* plain,
                                           env::Env* sealed,
                                           std::string directory,
                                           std::uint64_t first_number) {
    env::Disk& disk = plain->disk;
    const std::string aside = directory + "/sealing";
    KVSTORE_CO_TRY_OK(co_await disk.remove(aside));
    KVSTORE_CO_TRY(const WalReport before, co_await verify_wal(plain, directory));
    if (before.record_count == 0) {
        co_return false;
    }
    KVSTORE_CO_TRY_OK(co_await disk.create_directories(aside));
    SealingCopier copier(*sealed, aside, first_number);
    LogReader reader(plain, directory, &copier);
    const auto read = co_await reader.read();
    KVSTORE_CO_TRY_OK(read.status());
    KVSTORE_CO_TRY_OK(co_await copier.finish());
    KVSTORE_CO_TRY_OK(co_await disk.sync_directory(aside));
    KVSTORE_CO_TRY(const WalReport after, co_await verify_wal(sealed, aside));
    if (after.record_count != before.record_count || after.entry_count != before.entry_count) {
        co_return Status(Code::kIoError, aside + " reads back differently from the plain log");
    }
    KVSTORE_CO_TRY_OK(co_await disk.rename(aside, directory + "/sealed"));
    co_return true;
}

// The highest first, so that what is left has no gap.
async::Task<Status> remove_segments_below(env::Disk* disk,
                                          std::string directory,
                                          std::uint64_t number) {
    KVSTORE_CO_TRY(auto names, co_await list_segment_names(disk, directory));
    for (; !names.empty(); names.pop_back()) {
        if (names.back().number < number) {
            KVSTORE_CO_TRY_OK(co_await disk->remove(directory + "/" + segment_name(names.back())));
            KVSTORE_CO_TRY_OK(co_await disk->sync_directory(directory));
        }
    }
    co_return Status();
}

// Steps 3 and 4.
async::Task<Status> take_sealed_log(env::Disk* disk, std::string directory) {
    const std::string aside = directory + "/sealed";
    KVSTORE_CO_TRY_OK(co_await disk->sync_directory(directory));
    KVSTORE_CO_TRY(auto names, co_await list_segment_names(disk, aside));
    if (!names.empty()) {
        KVSTORE_CO_TRY_OK(co_await remove_segments_below(disk, directory, names.front().number));
    }
    for (; !names.empty(); names.pop_back()) {
        const std::string name = "/" + segment_name(names.back());
        KVSTORE_CO_TRY_OK(co_await disk->rename(aside + name, directory + name));
        KVSTORE_CO_TRY_OK(co_await disk->sync_directory(directory));
        KVSTORE_CO_TRY_OK(co_await disk->sync_directory(aside));
    }
    KVSTORE_CO_TRY_OK(co_await disk->remove(aside));
    co_return co_await disk->sync_directory(directory);
}

async::Task<Result<bool>> is_sealed_segment(env::Disk* disk, std::string path) {
    const env::OpenOptions for_reading{.writable = false};
    KVSTORE_CO_TRY(const auto file, co_await disk->open(std::move(path), for_reading));
    KVSTORE_CO_TRY(const Bytes sector, co_await file->read(0, kSegmentHeaderSize));
    const Result<SegmentHeader> header = decode_segment_header(sector);
    co_return header.ok() && header->is_sealed;
}

}  // namespace

async::Task<Status> seal_log(env::Env* plain, env::Env* sealed, std::string directory) {
    env::Disk* const disk = &plain->disk;
    KVSTORE_CO_TRY(const bool has_log, co_await disk->exists(directory));
    if (!has_log) {
        co_return Status();
    }
    KVSTORE_CO_TRY(bool is_written, co_await disk->exists(directory + "/sealed"));
    if (!is_written) {
        KVSTORE_CO_TRY(const auto names, co_await list_segment_names(disk, directory));
        if (names.empty()) {
            co_return Status();
        }
        const std::string last = directory + "/" + segment_name(names.back());
        KVSTORE_CO_TRY(const bool is_done, co_await is_sealed_segment(disk, last));
        if (is_done) {
            co_return co_await disk->sync_directory(directory);
        }
        auto written = co_await write_sealed_log(plain, sealed, directory, names.back().number + 1);
        KVSTORE_CO_TRY(is_written, std::move(written));
    }
    if (!is_written) {
        co_return co_await remove_segments_below(disk, directory, UINT64_MAX);
    }
    co_return co_await take_sealed_log(disk, std::move(directory));
}

}  // namespace kvstore::storage
