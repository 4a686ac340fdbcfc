#include "storage/tiered/internal/journal.h"

#include <algorithm>
#include <bit>
#include <compare>
#include <cstring>
#include <iterator>
#include <utility>

#include "storage/memory/entry.h"

namespace kvstore::storage::tiered {
namespace {

constexpr std::uint8_t kErasedRow = 1;

// Chunks grow with the journal, so that a quiet shard stays small.
constexpr std::size_t kChunkBytesMin = 512;
constexpr std::size_t kChunkBytesMax = 1U << 20U;

ByteView key_at(const char* row) {
    return memory::read_entry(row).key;
}

std::size_t place_among(const std::vector<const char*>& rows, ByteView key) {
    return static_cast<std::size_t>(std::ranges::lower_bound(rows, key, {}, key_at) - rows.begin());
}

// Most comparisons are of eight bytes behind what all keys share, and touch no row.
void sort_rows(std::vector<const char*>& rows) {
    struct Item {
        std::uint64_t head;
        std::size_t age;
    };
    ByteView shared = key_at(rows.front());
    for (const char* const row : rows) {
        const auto ends = std::ranges::mismatch(shared, key_at(row));
        shared = ByteView(shared.begin(), ends.in1);
    }
    std::vector<Item> items;
    items.reserve(rows.size());
    for (const char* const row : rows) {
        const ByteView rest = key_at(row).substr(shared.size(), sizeof(std::uint64_t));
        std::uint64_t head = 0;
        std::memcpy(&head, rest.data(), rest.size());
        items.push_back({.head = std::byteswap(head), .age = items.size()});
    }
    const auto compare = [&rows](const Item& one, const Item& other) {
        return one.head != other.head ? one.head <=> other.head
                                      : key_at(rows[one.age]) <=> key_at(rows[other.age]);
    };
    std::ranges::sort(items, [&compare](const Item& one, const Item& other) {
        const auto order = compare(one, other);
        return std::is_neq(order) ? std::is_lt(order) : one.age < other.age;
    });
    std::vector<const char*> sorted;
    sorted.reserve(items.size());
    for (std::size_t i = 0; i < items.size(); ++i) {
        if (i + 1 == items.size() || std::is_neq(compare(items[i], items[i + 1]))) {
            sorted.push_back(rows[items[i].age]);
        }
    }
    rows = std::move(sorted);
}

class RunCursor final : public Cursor {
public:
    explicit RunCursor(std::shared_ptr<const SortedRun> run) : run_(std::move(run)) {}

    void seek(ByteView key) override { arrive(place_among(run_->rows(), key), /*back=*/0); }
    void seek_before(ByteView key) override { arrive(place_among(run_->rows(), key), /*back=*/1); }
    void seek_to_last() override { arrive(run_->rows().size(), /*back=*/1); }
    void next() override {
        // The rows lie in the order of their changes, and so all over the memory.
        constexpr std::size_t kAhead = 8;
        if (at_ + kAhead < size_) {
            __builtin_prefetch(rows_[at_ + kAhead]);
            __builtin_prefetch(rows_[at_ + kAhead] + 64);
            __builtin_prefetch(rows_[at_ + kAhead] + 128);
        }
        go_to(at_ + 1);
    }
    void previous() override { go_to(at_ - 1); }
    [[nodiscard]] bool valid() const override { return at_ < size_; }
    [[nodiscard]] ByteView key() const override { return entry_.key; }
    [[nodiscard]] ByteView value() const override { return entry_.value; }
    [[nodiscard]] bool is_erased() const override { return entry_.marks() == kErasedRow; }
    [[nodiscard]] Status status() const override { return {}; }

private:
    void arrive(std::size_t place, std::size_t back) {
        rows_ = run_->rows().data();
        size_ = run_->rows().size();
        go_to(place - back);
    }
    void go_to(std::size_t place) {
        at_ = place;
        if (valid()) {
            entry_ = memory::read_entry(rows_[at_]);
        }
    }

    std::shared_ptr<const SortedRun> run_;
    const char* const* rows_ = nullptr;
    std::size_t size_ = 0;
    std::size_t at_ = 0;  // wraps around before the first row
    memory::Entry entry_;
};

}  // namespace

SortedRun::SortedRun(std::shared_ptr<const Chunks> chunks, std::vector<const char*> rows)
    : chunks_(std::move(chunks)), weight_(rows.size()), rows_(std::move(rows)) {}

SortedRun::SortedRun(std::shared_ptr<const SortedRun> older, std::shared_ptr<const SortedRun> newer)
    : chunks_(older->chunks_),
      weight_(older->weight_ + newer->weight_),
      older_(std::move(older)),
      newer_(std::move(newer)) {}

// The weights of runs fall by half from one to the next, which bounds the depth of merges.
const std::vector<const char*>& SortedRun::rows() const {
    std::call_once(is_sorted_, [this] {
        if (older_ == nullptr) {
            sort_rows(rows_);
            return;
        }
        rows_.reserve(older_->rows().size() + newer_->rows().size());
        std::ranges::set_union(
            newer_->rows(), older_->rows(), std::back_inserter(rows_), {}, key_at, key_at);
        older_.reset();
        newer_.reset();
    });
    return rows_;
}

std::optional<SortedRun::Row> SortedRun::find(ByteView key) const {
    const std::size_t at = place_among(rows(), key);
    if (at == rows_.size() || key_at(rows_[at]) != key) {
        return std::nullopt;
    }
    const memory::Entry entry = memory::read_entry(rows_[at]);
    return Row{.value = entry.value, .is_erased = entry.marks() == kErasedRow};
}

std::unique_ptr<Cursor> SortedRun::cursor(std::shared_ptr<const SortedRun> run) {
    return std::make_unique<RunCursor>(std::move(run));
}

void Journal::erase(ByteView key) {
    add(key, {}, {}, kErasedRow);
}

const char* Journal::add(ByteView key, ByteView head, ByteView tail, std::uint8_t marks) {
    const std::size_t size = memory::entry_bytes(key.size(), head.size() + tail.size());
    if (chunks_ == nullptr) {
        chunks_ = std::make_shared<SortedRun::Chunks>();
    }
    const std::size_t chunk_size = std::clamp<std::size_t>(bytes_, kChunkBytesMin, kChunkBytesMax);
    char* at = nullptr;
    if (size > chunk_size / 16) {
        at = chunks_->emplace_back(std::make_unique_for_overwrite<char[]>(size)).get();
    } else {
        if (size > free_size_) {
            free_ = chunks_->emplace_back(std::make_unique_for_overwrite<char[]>(chunk_size)).get();
            free_size_ = chunk_size;
        }
        at = std::exchange(free_, free_ + size);
        free_size_ -= size;
    }
    memory::write_entry(at, key, head, tail, marks);
    unshared_.push_back(at);
    bytes_ += size + sizeof(at);
    return unshared_.back();
}

void Journal::share(Runs& runs) {
    if (!unshared_.empty()) {
        auto run = std::make_shared<const SortedRun>(chunks_, std::exchange(unshared_, {}));
        while (!runs_.empty() && runs_.back()->weight() <= 2 * run->weight()) {
            run = std::make_shared<const SortedRun>(std::move(runs_.back()), std::move(run));
            runs_.pop_back();
        }
        runs_.push_back(std::move(run));
    }
    runs.insert(runs.end(), runs_.begin(), runs_.end());
}

}  // namespace kvstore::storage::tiered
