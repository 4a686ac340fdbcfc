#include "cli/redis/spool.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <optional>
#include <string_view>

#include "base/parse.h"

namespace kvstore::cli::redis {
namespace {

constexpr std::string_view kSpoolFilePrefix = "stream-";
constexpr std::uint64_t kAnySize = std::numeric_limits<std::uint32_t>::max();

}  // namespace

std::string Spool::path_of(std::uint64_t start) const {
    return folder_ + "/" + std::string(kSpoolFilePrefix) + std::to_string(start);
}

async::Task<Status> Spool::open(std::uint64_t start) {
    KVSTORE_CO_TRY(const auto entries, co_await disk_.list(folder_));
    for (const env::DirectoryEntry& entry : entries) {
        const auto offset = entry.name.starts_with(kSpoolFilePrefix)
                                ? parse_uint64(entry.name.substr(kSpoolFilePrefix.size()))
                                : std::nullopt;
        if (offset) {
            starts_.push_back(*offset);
        }
    }
    std::ranges::sort(starts_);
    end_ = start;
    if (!starts_.empty()) {
        KVSTORE_CO_TRY(const Bytes last,
                       co_await env::read_file(&disk_, path_of(starts_.back()), kAnySize));
        end_ = std::max(start, starts_.back() + last.size());
    }
    co_return Status();
}

async::Task<Status> Spool::append(Bytes bytes) {
    const std::size_t size = bytes.size();
    KVSTORE_CO_TRY_OK(co_await env::write_file_atomically(&disk_, path_of(end_), std::move(bytes)));
    starts_.push_back(end_);
    end_ += size;
    co_return Status();
}

async::Task<Result<Bytes>> Spool::read(std::uint64_t offset) {
    const auto next = std::ranges::upper_bound(starts_, offset);
    if (next != starts_.begin()) {
        const std::uint64_t start = *std::prev(next);
        KVSTORE_CO_TRY(Bytes bytes, co_await env::read_file(&disk_, path_of(start), kAnySize));
        if (offset - start < bytes.size()) {
            bytes.erase(0, offset - start);
            co_return bytes;
        }
    }
    co_return Status(Code::kCorruption,
                     disk_.native_path(folder_) + " lacks the replication stream at offset " +
                         std::to_string(offset));
}

async::Task<Status> Spool::trim(std::uint64_t offset) {
    while (!starts_.empty() && (starts_.size() > 1 ? starts_[1] : end_) <= offset) {
        std::string path = path_of(starts_.front());
        starts_.pop_front();
        KVSTORE_CO_TRY_OK(co_await disk_.remove(std::move(path)));
    }
    co_return Status();
}

}  // namespace kvstore::cli::redis
