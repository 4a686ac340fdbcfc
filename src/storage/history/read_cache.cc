#include "storage/history/read_cache.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace kvstore::storage::history {
namespace {

constexpr Duration kCacheExpiryInterval = std::chrono::seconds(15);
// A single read of the past builds nothing.
constexpr unsigned kSearchesBeforeIndex = 2;
// An index serves so many revisions at first, and each later one of its file so many times more.
constexpr std::uint64_t kFirstReach = 1024;
constexpr std::uint64_t kReachGrowth = 8;
constexpr std::uint64_t kReachMax = std::uint64_t{1} << 40U;
constexpr std::size_t kKeptSpansMax = 64;
constexpr std::size_t kRecordOverheadBytes = 128;
constexpr std::size_t kBaseOverheadBytes = 256;
constexpr std::size_t kScansMax = 8;
// An unused read-ahead costs at most this many times as much as the earlier reads.
constexpr std::size_t kReadAheadGrowth = 8;

}  // namespace

void ReadCache::set_limit(std::uint64_t bytes_max) {
    bytes_max_ = bytes_max;
    evict_bases();
    if (memory_bytes() > bytes_max_) {
        files_.clear();
        index_bytes_ = 0;
        drop_records_and_spans();
    }
}

void ReadCache::drop_records_and_spans() {
    spans_.clear();
    span_bytes_ = 0;
    newer_ = {};
    older_ = {};
    scans_.clear();
    bases_by_change_.clear();
    bases_.clear();
    base_bytes_ = 0;
}

void ReadCache::expire(MonotonicTime now) {
    if (now < next_expiry_) {
        return;
    }
    next_expiry_ = now + kCacheExpiryInterval;
    for (auto file = files_.begin(); file != files_.end();) {
        if (std::exchange(file->second.is_used, false)) {
            ++file;
        } else {
            index_bytes_ -= file->second.bytes;
            file = files_.erase(file);
        }
    }
    if (!std::exchange(is_used_, false)) {
        drop_records_and_spans();
    }
}

void ReadCache::forget(std::uint64_t file) {
    if (const auto found = files_.find(file); found != files_.end()) {
        index_bytes_ -= found->second.bytes;
        files_.erase(found);
    }
    drop_records_and_spans();
}

std::uint64_t ReadCache::memory_bytes() const {
    return index_bytes_ + span_bytes_ + newer_.bytes + older_.bytes + base_bytes_;
}

// ---- indexes ----

std::shared_ptr<const MemoryIndex> ReadCache::find_index(std::uint64_t file, Revision at) {
    const auto found = files_.find(file);
    if (found == files_.end() || found->second.index == nullptr ||
        !found->second.index->serves(at)) {
        return nullptr;
    }
    found->second.is_used = true;
    return found->second.index;
}

std::optional<MemoryIndex> ReadCache::plan_index(const ChangeFile& file, Revision at) {
    FileState& state = files_[file.number];
    // A refusal expires like an unused index.
    if (state.is_refused || !is_on()) {
        return std::nullopt;
    }
    state.is_used = true;
    if (++state.searches < kSearchesBeforeIndex) {
        return std::nullopt;
    }
    // A reader that is in an earlier file needs only the first end of each key.
    MemoryIndex index{.at_max = file.base};
    if (at > file.base) {
        state.reach = std::clamp(state.reach * kReachGrowth, kFirstReach, kReachMax);
        index = {.at_min = at, .at_max = at.plus(state.reach)};
    }
    if (const MemoryIndex* const old = state.index.get()) {
        // It goes on serving the other readers.
        index.at_min = at < old->at_min ? Revision() : old->at_min;
        index.at_max = std::max(index.at_max, old->at_max);
    }
    return index;
}

void ReadCache::keep_index(std::uint64_t file,
                           std::shared_ptr<const MemoryIndex> index,
                           bool is_newest) {
    FileState& state = files_[file];
    index_bytes_ -= state.bytes;
    const std::uint64_t bytes = index->memory_bytes();
    state.is_refused = index_bytes_ + bytes > (is_newest ? bytes_max_ / 2 : bytes_max_ / 8 * 3);
    state.index = state.is_refused ? nullptr : std::move(index);
    state.bytes = state.is_refused ? 0 : bytes;
    index_bytes_ += state.bytes;
    evict_bases();
}

// ---- spans ----

std::shared_ptr<const Bytes> ReadCache::find_span(std::uint64_t file, const Span& span) {
    is_used_ = true;
    const auto found = std::ranges::find_if(spans_, [&](const KeptSpan& kept) {
        return kept.file == file && kept.offset == span.offset && kept.bytes->size() == span.size;
    });
    if (found == spans_.end()) {
        return nullptr;
    }
    std::rotate(found, found + 1, spans_.end());
    return spans_.back().bytes;
}

void ReadCache::keep_span(std::uint64_t file,
                          const Span& span,
                          std::shared_ptr<const Bytes> bytes) {
    span_bytes_ += bytes->size();
    spans_.push_back({.file = file, .offset = span.offset, .bytes = std::move(bytes)});
    while (span_bytes_ > span_bytes_max() || spans_.size() > kKeptSpansMax) {
        span_bytes_ -= spans_.front().bytes->size();
        spans_.pop_front();
    }
    evict_bases();
}

// ---- records ----

const Bytes* ReadCache::find_record(const Bytes& key, Revision born, std::size_t size_min) {
    is_used_ = true;
    for (const Generation* const generation : {&newer_, &older_}) {
        if (generation->records.empty()) {
            continue;
        }
        const auto found = generation->records.find(key);
        if (found != generation->records.end() && found->second.born == born &&
            found->second.bytes.size() >= size_min) {
            return &found->second.bytes;
        }
    }
    return nullptr;
}

void ReadCache::fill(Selection& selection) {
    is_used_ = true;
    for (auto& [key, chosen] : selection.chosen()) {
        const std::uint64_t size = selection.query().given_size(chosen.lifetime.size);
        if (const Bytes* const kept =
                chosen.record ? nullptr : find_record(key, chosen.lifetime.born, size)) {
            chosen.record = kept->substr(0, size);
        }
    }
}

void ReadCache::keep_record(const Bytes& key, Revision born, const Bytes& record) {
    const std::uint64_t bytes = kRecordOverheadBytes + key.size() + record.size();
    if (bytes > generation_bytes_max()) {
        return;
    }
    if (newer_.bytes + bytes > generation_bytes_max()) {
        older_ = std::exchange(newer_, {});
    }
    const auto [kept, is_new] = newer_.records.try_emplace(key);
    newer_.bytes += bytes;
    newer_.bytes -= is_new ? 0 : kRecordOverheadBytes + key.size() + kept->second.bytes.size();
    kept->second = {.born = born, .bytes = record};
}

void ReadCache::keep_records(Selection& selection) {
    for (const auto& [key, chosen] : selection.chosen()) {
        if (chosen.record) {
            keep_record(key, chosen.lifetime.born, *chosen.record);
        }
    }
    evict_bases();
}

std::optional<PastQuery> ReadCache::plan_read_ahead(Selection& selection, bool misses) {
    const PastQuery& query = selection.query();
    if (query.is_reverse || query.is_of_one_key() || !is_on()) {
        return std::nullopt;
    }
    Scan* scan = nullptr;
    for (Scan& each : scans_) {
        if (each.at == query.at && each.from < query.from &&
            (scan == nullptr || each.from > scan->from)) {
            scan = &each;
        }
    }
    if (scan == nullptr) {
        if (scans_.size() == kScansMax) {
            scans_.erase(std::ranges::min_element(scans_, {}, &Scan::count));
        }
        scans_.push_back({.at = query.at, .from = query.from, .count = selection.chosen().size()});
        return std::nullopt;
    }
    scan->from = query.from;
    scan->count += selection.chosen().size();
    if (!misses) {
        return std::nullopt;
    }
    // The keys and records get half of a generation, and their overhead the other half.
    PastQuery ahead = query;
    ahead.to.clear();
    ahead.bytes_max = generation_bytes_max() / 2;
    ahead.count_max = std::min(kReadAheadGrowth * std::exchange(scan->count, 0),
                               ahead.bytes_max / (kRecordOverheadBytes + query.head_bytes_max));
    return ahead.count_max > selection.chosen().size() ? std::optional(std::move(ahead))
                                                       : std::nullopt;
}

// ---- bases ----

Bytes ReadCache::take_base(ByteView key, Revision born) {
    is_used_ = true;
    const auto found = bases_by_change_.find({born, key});
    return found != bases_by_change_.end() ? remove_base(found->second) : Bytes();
}

void ReadCache::keep_base(ByteView key, Revision born, Bytes record) {
    is_used_ = true;
    const std::uint64_t number = bases_.empty() ? 0 : bases_.rbegin()->first + 1;
    const auto kept = bases_.emplace_hint(
        bases_.end(), number, Base{.key = Bytes(key), .born = born, .record = std::move(record)});
    const Base& base = kept->second;
    bases_by_change_.emplace(std::pair(born, ByteView(base.key)), kept);
    base_bytes_ += kBaseOverheadBytes + base.key.size() + base.record.capacity();
    evict_bases();
}

Bytes ReadCache::remove_base(Bases::iterator kept) {
    Base& base = kept->second;
    auto place = bases_by_change_.lower_bound({base.born, base.key});
    while (place->second != kept) {
        ++place;
    }
    bases_by_change_.erase(place);
    base_bytes_ -= kBaseOverheadBytes + base.key.size() + base.record.capacity();
    Bytes record = std::move(base.record);
    bases_.erase(kept);
    return record;
}

void ReadCache::evict_bases() {
    while (!bases_.empty() && memory_bytes() > bytes_max_) {
        remove_base(bases_.begin());
    }
}

}  // namespace kvstore::storage::history
