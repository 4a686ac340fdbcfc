#include "cli/transfer/rows/repeated_keys.h"

#include <algorithm>
#include <functional>
#include <queue>
#include <span>
#include <utility>

#include "base/hash.h"

namespace kvstore::cli {

Status RepeatFinder::add(ByteView key, std::uint64_t row) {
    if (entries_.size() == run_size_) {
        KVSTORE_TRY_OK(write_run());
    }
    entries_.push_back({.high = hash64(key), .low = hash64(key, mix64(1)), .row = row});
    return {};
}

Result<Repeats> RepeatFinder::finish() {
    if (runs_) {
        KVSTORE_TRY_OK(write_run());
        KVSTORE_TRY_OK(merge_runs());
        return repeats_;
    }
    std::ranges::sort(entries_);
    for (const Entry& entry : entries_) {
        count(entry);
    }
    return repeats_;
}

Status RepeatFinder::write_run() {
    if (!runs_) {
        KVSTORE_TRY(runs_, ScratchFile::create());
    }
    std::ranges::sort(entries_);
    KVSTORE_TRY_OK(runs_->append(std::as_bytes(std::span(entries_))));
    stored_count_ += entries_.size();
    entries_.clear();
    return {};
}

// The runs share `entries_` as their read buffers, a window each.
Status RepeatFinder::merge_runs() {
    const std::size_t run_count = (stored_count_ + run_size_ - 1) / run_size_;
    const std::size_t window = std::max<std::size_t>(1, run_size_ / run_count);
    entries_.resize(window * run_count);
    using Head = std::pair<Entry, std::size_t>;  // with its position in the file
    std::priority_queue<Head, std::vector<Head>, std::greater<>> heads;
    const auto load = [&](std::size_t position) -> Status {
        const std::size_t run = position / run_size_;
        const std::size_t offset = position % run_size_ % window;
        const std::span<Entry> buffer = std::span(entries_).subspan(run * window, window);
        if (offset == 0) {
            const std::size_t size = std::min(window, stored_count_ - position);
            KVSTORE_TRY_OK(
                runs_->read(position * sizeof(Entry), std::as_writable_bytes(buffer.first(size))));
        }
        heads.emplace(buffer[offset], position);
        return {};
    };
    for (std::size_t run = 0; run < run_count; ++run) {
        KVSTORE_TRY_OK(load(run * run_size_));
    }
    while (!heads.empty()) {
        const std::size_t next = heads.top().second + 1;
        count(heads.top().first);
        heads.pop();
        if (next % run_size_ != 0 && next < stored_count_) {
            KVSTORE_TRY_OK(load(next));
        }
    }
    return {};
}

void RepeatFinder::count(const Entry& entry) {
    if (!first_of_key_ || first_of_key_->high != entry.high || first_of_key_->low != entry.low) {
        first_of_key_ = entry;
    } else if (++repeats_.count == 1 || entry.row < repeats_.row) {
        repeats_.row = entry.row;
        repeats_.earlier_row = first_of_key_->row;
    }
}

}  // namespace kvstore::cli
