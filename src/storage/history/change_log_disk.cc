// Writing and removing the files of a change log.
#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "base/log.h"
#include "storage/history/change_log.h"
#include "storage/history/read_cache.h"
#include "storage/history/stored_file.h"

namespace kvstore::storage {
namespace {

// Copied out of a tail in one turn. A larger write delays those of the log.
constexpr std::uint64_t kWriteBytesMax = 1U << 20U;

// Up to the next sector, or whole sectors, or the rest.
std::size_t next_write_size(std::uint64_t offset, std::uint64_t end) {
    const std::uint64_t rest = std::min(kWriteBytesMax, end - offset);
    if (const std::uint64_t within = offset % env::kSectorSize; within != 0) {
        return std::min(rest, env::kSectorSize - within);
    }
    return rest < env::kSectorSize ? rest : rest - (rest % env::kSectorSize);
}

}  // namespace

void ChangeLog::tend() {
    is_starting_ = false;
    cache_->expire(env_.clock.now());
    spare_blocks_.expire(env_.clock.now());
    const std::uint64_t end = first_piece_ + pieces_.size();
    const bool is_idle = std::exchange(tended_end_, end) == end;
    if (is_idle && !files_.empty() && files_.back()->tail.size() < options_.span_bytes) {
        files_.back()->tail.shrink_to_fit();
    }
    is_flush_due_ = is_flush_due_ || is_failing_ || (is_idle && tail_bytes_ >= options_.span_bytes);
    if (is_flush_due_ || may_have_strays_ || !doomed_.empty()) {
        start_writing();
    }
    if (compressed_now_ == nullptr && find_compressible() != nullptr) {
        gate_.spawn(compress_files());
    }
}

// The newest, since it will be kept longest.
ChangeLog::FilePtr ChangeLog::find_compressible() const {
    if (!compresses_ || may_have_strays_ || gate_.is_closing() ||
        env_.clock.now() < compress_from_) {
        return nullptr;
    }
    const auto found = std::find_if(files_.rbegin(), files_.rend(), [this](const FilePtr& file) {
        return file != files_.back() && file->compressed_size == 0 && file->size > 0 &&
               file->durable_size == file->size;
    });
    return found != files_.rend() ? *found : nullptr;
}

// After a crash the file has either form, so the folder needs no sync.
async::Task<void> ChangeLog::compress_files() {
    constexpr Duration kPauseAfterFailure = std::chrono::minutes(1);
    for (FilePtr file = find_compressible(); file != nullptr; file = find_compressible()) {
        compressed_now_ = file;
        Callback<Status()> go_on = [this, file] {
            return file->is_removed || gate_.is_closing() ? Status(Code::kUnavailable, "")
                                                          : Status();
        };
        const Result<std::uint64_t> size = co_await history::rewrite_file(
            &env_.disk, file->path, file->size, history::FileForm::kCompressed, std::move(go_on));
        compressed_now_ = nullptr;
        if (size.ok()) {
            file->compressed_size = *size;
        } else if (!file->is_removed && !gate_.is_closing()) {
            log_warning("a file of history could not be compressed; it is tried again in a minute",
                        {{"reason", size.status().to_string()}});
            compress_from_ = env_.clock.now() + kPauseAfterFailure;
        }
        if (can_remove_file()) {
            start_writing();
        }
    }
}

async::Task<void> ChangeLog::wait_for_room() {
    while (is_backed_up() && !gate_.is_closing()) {
        progress_.reset();
        start_writing();
        co_await progress_;
    }
}

void ChangeLog::start_writing() {
    if (!is_writing_) {
        is_writing_ = gate_.spawn(write_in_background());
    }
}

async::Task<void> ChangeLog::write_in_background() {
    co_await async::yield(env_.scheduler);  // the caller is in the middle of a commit
    for (bool has_work = true; has_work && !gate_.is_closing();) {
        const Status written = co_await write_round();
        if (!written.ok() && !is_failing_) {
            log_warning("history cannot be written; it stays in memory for a while",
                        {{"reason", written.to_string()}});
        }
        is_failing_ = !written.ok();
        has_directory_ = has_directory_ && written.ok();
        has_work = written.ok() && (tail_bytes_ >= flush_bytes_ || can_remove_file());
        progress_.set();
    }
    is_writing_ = false;
    progress_.set();
}

async::Task<Status> ChangeLog::write_round() {
    if (may_have_strays_) {
        KVSTORE_CO_TRY_OK(co_await remove_strays());
        may_have_strays_ = false;
    }
    while (can_remove_file()) {
        const FilePtr file = doomed_.front();
        KVSTORE_CO_TRY_OK(co_await env_.disk.remove(history::rewritten_path(file->path)));
        KVSTORE_CO_TRY_OK(co_await env_.disk.remove(file->index_path()));
        KVSTORE_CO_TRY_OK(co_await env_.disk.remove(file->path));
        doomed_.erase(doomed_.begin());
    }
    if (!std::exchange(is_flush_due_, false) && tail_bytes_ < flush_bytes_) {
        co_return Status();
    }
    // In order, since the pieces that are rows of the engine follow each other without a gap.
    const std::deque<FilePtr> files = files_;
    for (const FilePtr& file : files) {
        while (!file->is_removed && file->durable_size < file->size && !gate_.is_closing()) {
            KVSTORE_CO_TRY_OK(co_await write_tail(file));
            if (file == files.back()) {
                break;
            }
        }
    }
    co_return Status();
}

async::Task<Status> ChangeLog::make_directory() {
    if (!has_directory_) {
        const std::string parent = directory_.substr(0, directory_.rfind('/'));
        KVSTORE_CO_TRY_OK(co_await env_.disk.create_directories(directory_));
        KVSTORE_CO_TRY_OK(co_await env_.disk.sync_directory(parent));
        has_directory_ = true;
    }
    co_return Status();
}

// A failed write or sync is repeated whole, from the bytes in memory.
async::Task<Status> ChangeLog::write_tail(FilePtr file) {
    KVSTORE_CO_TRY_OK(co_await make_directory());
    const std::uint64_t begin = file->durable_size;
    const std::uint64_t end = file->size;
    if (is_starting_) {
        const auto space = co_await env_.disk.space();
        if (space.ok() && space->available < end - begin + options_.spare_bytes) {
            co_return Status(Code::kDiskFull, "the remaining disk space is reserved for the log");
        }
    }
    const env::OpenOptions creating{.create = true, .direct = true};
    KVSTORE_CO_TRY(const auto out, co_await env_.disk.open(file->path, creating));
    // A copy, since appends may move the tail. Whole sectors pass the kernel's cache by: few are
    // ever read, and they would push the sorted files out.
    const std::size_t room_size = std::min(kWriteBytesMax, end - begin) + env::kSectorSize;
    Bytes room = end - begin >= flush_bytes_ ? spare_blocks_.take() : Bytes();
    room.reserve(room_size);
    const std::size_t skew =
        env::kSectorSize - (reinterpret_cast<std::uintptr_t>(room.data()) % env::kSectorSize);
    for (std::uint64_t offset = begin; offset < end;) {
        const std::size_t size = next_write_size(offset, end);
        room.resize(skew);
        file->copy_unwritten(offset, size, room);
        KVSTORE_CO_TRY_OK(co_await out->write(offset, ByteView(room).substr(skew)));
        offset += size;
    }
    spare_blocks_.give_back(std::move(room));
    KVSTORE_CO_TRY_OK(co_await out->sync());
    if (begin == 0) {
        KVSTORE_CO_TRY_OK(co_await env_.disk.sync_directory(directory_));
    }
    note_durable(*file, end);
    co_return Status();
}

void ChangeLog::note_durable(history::ChangeFile& file, std::uint64_t size) {
    file.tail.erase(0, size - std::min(size, file.tail_offset()));
    file.durable_size = size;
    auto block = file.blocks.begin();
    for (; block != file.blocks.end() && block->end() <= size; ++block) {
        spare_blocks_.give_back(std::move(block->bytes));
    }
    file.blocks.erase(file.blocks.begin(), block);
    const bool is_complete = file.is_removed || &file != files_.back().get();
    if (is_complete && file.tail.empty()) {
        spare_blocks_.give_back(std::exchange(file.tail, {}));
    }
    if (is_complete || file.tail.capacity() > std::max(flush_bytes_, 4 * file.tail.size())) {
        file.tail.shrink_to_fit();
    }
    drop_settled_pieces();
}

// After a crash the files may be ahead of the engine, and they need not grow again the same way.
async::Task<Status> ChangeLog::remove_strays() {
    KVSTORE_CO_TRY_OK(co_await make_directory());
    KVSTORE_CO_TRY(const auto entries, co_await env_.disk.list(directory_));
    const std::deque<FilePtr> files = files_;
    std::set<std::string> named;
    for (const FilePtr& file : files) {
        if (file->durable_size > 0) {
            named.insert(file->path);
        }
        if (file->durable_size == file->size && file != files.back()) {
            named.insert(file->index_path());
        }
    }
    for (const env::DirectoryEntry& entry : entries) {
        if (std::string path = directory_ + "/" + entry.name; !named.contains(path)) {
            KVSTORE_CO_TRY_OK(co_await env_.disk.remove(std::move(path)));
        }
    }
    for (const FilePtr& file : files) {
        if (named.contains(file->path) && !named.contains(file->index_path())) {
            KVSTORE_CO_TRY_OK(co_await cut_to_durable_size(file));
        }
    }
    co_return co_await env_.disk.sync_directory(directory_);
}

// For a file that may grow. It may have been completed and compressed after the engine's last cut.
async::Task<Status> ChangeLog::cut_to_durable_size(FilePtr file) {
    const auto stored = co_await history::StoredFile::open(&env_.disk, file->path);
    // A missing or damaged file is given up by the first read of it.
    if (const Code code = stored.status().code();
        !stored.ok() && code != Code::kNotFound && code != Code::kCorruption) {
        co_return stored.status();
    }
    if (stored.ok() && stored->is_compressed()) {
        Callback<Status()> go_on = [] {
            return Status();
        };
        const Result<std::uint64_t> plain =
            co_await history::rewrite_file(&env_.disk,
                                           file->path,
                                           file->durable_size,
                                           history::FileForm::kPlain,
                                           std::move(go_on));
        if (plain.status().code() == Code::kCorruption && !file->is_removed) {
            give_up_file(*file);
            co_return Status();
        }
        file->compressed_size = plain.ok() ? 0 : file->compressed_size;
        co_return plain.status();
    }
    const env::OpenOptions writing{.create = true};
    KVSTORE_CO_TRY(const auto out, co_await env_.disk.open(file->path, writing));
    KVSTORE_CO_TRY_OK(co_await out->truncate(file->durable_size));
    co_return co_await out->sync();
}

// Files are removed before the engine makes that durable, and a state that was sent may lack some.
async::Task<Status> ChangeLog::check_files() {
    const std::deque<FilePtr> files = files_;
    for (const FilePtr& file : files) {
        if (file->is_removed || file->durable_size == 0) {
            continue;
        }
        const auto stored = co_await history::StoredFile::open(&env_.disk, file->path);
        file->compressed_size = stored.ok() && stored->is_compressed() ? stored->disk_bytes() : 0;
        // Out of descriptors: the file may well be sound, and a read will tell.
        if (stored.status().code() != Code::kDiskFull &&
            (!stored.ok() || stored->size() < file->durable_size)) {
            give_up_file(*file);
            log_info(
                "older history is discarded, because one of its files is missing, truncated or "
                "unreadable",
                {{"file", file->path}, {"revision", floor_.value()}});
        }
    }
    co_return Status();
}

}  // namespace kvstore::storage
