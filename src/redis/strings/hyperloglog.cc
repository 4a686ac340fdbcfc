#include "redis/strings/hyperloglog.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <numbers>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::redis {
namespace {

constexpr ByteView kHllMagic = "HYLL";
constexpr std::size_t kHllEncodingAt = 4;
constexpr std::size_t kHllCacheAt = 8;
constexpr std::size_t kHllHeaderBytes = 16;
constexpr char kHllDense = 0;
constexpr char kHllSparse = 1;
constexpr std::uint64_t kHllStaleCache = std::uint64_t{1} << 63U;

constexpr unsigned kHllIndexBits = 14;
constexpr unsigned kHllRankBits = 64 - kHllIndexBits;
constexpr unsigned kHllRegisterBits = 6;
constexpr unsigned kHllRegisterMask = (1U << kHllRegisterBits) - 1;
constexpr std::size_t kHllDenseBytes =
    kHllHeaderBytes + (HyperLogLog::kRegisterCount * kHllRegisterBits / 8);
// The default of hll-sparse-max-bytes in Redis. It includes the header.
constexpr std::size_t kHllSparseBytesMax = 3000;

constexpr unsigned kHllValueRun = 0x80;
constexpr unsigned kHllLongZeroRun = 0x40;
constexpr std::size_t kHllShortZerosMax = 64;
constexpr std::size_t kHllRepeatsMax = 4;
constexpr unsigned kHllSparseRankMax = 32;

// Austin Appleby's MurmurHash64A, with the seed that the format prescribes.
std::uint64_t hash_hll_element(ByteView element) {
    constexpr std::uint64_t kSeed = 0xadc83b19;
    constexpr std::uint64_t kFactor = 0xc6a4a7935bd1e995;
    const auto fold = [](std::uint64_t bits) {
        return bits ^ (bits >> 47U);
    };
    std::uint64_t hash = kSeed ^ (element.size() * kFactor);
    Decoder from(element);
    while (from.rest().size() >= sizeof(std::uint64_t)) {
        hash = (hash ^ (fold(from.fixed<std::uint64_t>() * kFactor) * kFactor)) * kFactor;
    }
    if (!from.at_end()) {
        std::array<char, sizeof(std::uint64_t)> tail{};
        from.rest().copy(tail.data(), tail.size());
        hash = (hash ^ load_fixed<std::uint64_t>(tail.data())) * kFactor;
    }
    return fold(fold(hash) * kFactor);
}

struct HllObservation {
    std::size_t index = 0;
    std::uint8_t rank = 0;
};

HllObservation observe_hll_element(ByteView element) {
    const std::uint64_t hash = hash_hll_element(element);
    const std::uint64_t rest = hash >> kHllIndexBits | std::uint64_t{1} << kHllRankBits;
    return {.index = hash % HyperLogLog::kRegisterCount,
            .rank = static_cast<std::uint8_t>(std::countr_zero(rest) + 1)};
}

// A dense register lies within two bytes. They are taken to end with its last bit, so that the last
// register reads nothing behind the value.
struct DensePlace {
    static constexpr std::size_t kBytes = 2;

    explicit DensePlace(std::size_t index)
        : byte(kHllHeaderBytes + (((index + 1) * kHllRegisterBits + 7) / 8) - kBytes),
          shift((kHllHeaderBytes * 8) + (index * kHllRegisterBits) - (byte * 8)) {}

    // `part` holds the value's bytes from `offset` on.
    [[nodiscard]] std::uint8_t read(ByteView part, std::size_t offset = 0) const {
        const unsigned pair = load_fixed<std::uint16_t>(&part[byte - offset]);
        return static_cast<std::uint8_t>(pair >> shift & kHllRegisterMask);
    }
    void write(Bytes& part, unsigned rank, std::size_t offset = 0) const {
        char* const pair = &part[byte - offset];
        const unsigned others = load_fixed<std::uint16_t>(pair) & ~(kHllRegisterMask << shift);
        store_fixed(pair, static_cast<std::uint16_t>(others | rank << shift));
    }

    std::size_t byte;
    std::size_t shift;
};

// Four dense registers fill three bytes.
constexpr std::size_t kHllGroupSize = 4;
constexpr std::size_t kHllGroupBytes = 3;

// Calls `take` with the index and the rank of each register.
template <typename Take>
void for_each_dense_register(ByteView value, Take take) {
    // Each load begins a byte early, so that the last one ends with the value.
    const char* group = &value[kHllHeaderBytes - 1];
    for (std::size_t first = 0; first < HyperLogLog::kRegisterCount; first += kHllGroupSize) {
        const std::uint32_t bits = load_fixed<std::uint32_t>(group) >> 8U;
        for (std::size_t i = 0; i < kHllGroupSize; ++i) {
            take(first + i,
                 static_cast<std::uint8_t>(bits >> (i * kHllRegisterBits) & kHllRegisterMask));
        }
        group += kHllGroupBytes;
    }
}

struct HllRun {
    std::size_t first = 0;
    std::size_t count = 0;
    std::uint8_t rank = 0;
};

// Returns: false if the runs of a sparse value do not cover exactly all registers.
template <typename Take>
bool for_each_sparse_run(ByteView value, Take take) {
    std::size_t index = 0;
    for (std::size_t at = kHllHeaderBytes; at < value.size();) {
        const unsigned code = static_cast<std::uint8_t>(value[at++]);
        // Zeros and values alternate at random, so arithmetic is faster here than a branch.
        const unsigned is_value = code / kHllValueRun;
        HllRun run{.first = index,
                   .count = (code & ((kHllShortZerosMax - 1) >> (is_value * 4))) + 1,
                   .rank = static_cast<std::uint8_t>(is_value *
                                                     ((code % kHllValueRun / kHllRepeatsMax) + 1))};
        if ((code & (kHllValueRun | kHllLongZeroRun)) == kHllLongZeroRun) {
            if (at == value.size()) {
                return false;
            }
            run.count =
                ((code - kHllLongZeroRun) << 8U | static_cast<std::uint8_t>(value[at++])) + 1;
        }
        if (run.count > HyperLogLog::kRegisterCount - index) {
            return false;
        }
        take(run);
        index += run.count;
    }
    return index == HyperLogLog::kRegisterCount;
}

Bytes hll_header(char encoding) {
    Bytes header(kHllMagic);
    header.resize(kHllCacheAt);
    header[kHllEncodingAt] = encoding;
    put_fixed(header, kHllStaleCache);
    return header;
}

// Builds a sparse value from its registers in order, with the fewest bytes.
class SparseWriter {
public:
    void add(std::uint8_t rank, std::size_t count) {
        if (count > 0 && rank != rank_) {
            end_run();
            rank_ = rank;
        }
        count_ += count;
    }

    // Nullopt: the value has to be dense.
    std::optional<Bytes> finish() {
        end_run();
        const bool fits = !has_high_rank_ && value_.size() <= kHllSparseBytesMax;
        return fits ? std::optional(std::move(value_)) : std::nullopt;
    }

private:
    void end_run() {
        has_high_rank_ = has_high_rank_ || rank_ > kHllSparseRankMax;
        if (rank_ == 0 && count_ > 0) {
            if (count_ > kHllShortZerosMax) {
                value_ += static_cast<char>(kHllLongZeroRun | (count_ - 1) >> 8U);
            }
            value_ += static_cast<char>(std::exchange(count_, 0) - 1);
        }
        while (count_ > 0) {
            const std::size_t repeats = std::min(count_, kHllRepeatsMax);
            value_ +=
                static_cast<char>(kHllValueRun + ((rank_ - 1U) * kHllRepeatsMax) + repeats - 1);
            count_ -= repeats;
        }
    }

    Bytes value_ = hll_header(kHllSparse);
    std::uint8_t rank_ = 0;
    std::size_t count_ = 0;  // registers of `rank_` that are not in `value_` yet
    bool has_high_rank_ = false;
};

// The two series of Ertl, "New cardinality estimation algorithms for HyperLogLog sketches" (2017),
// algorithm 6. Each is summed until a term changes nothing.
double hll_sigma(double x) {
    if (x == 1) {
        return std::numeric_limits<double>::infinity();
    }
    double sum = x;
    double weight = 1;
    for (double before = -1; sum != before; weight += weight) {
        x *= x;
        before = std::exchange(sum, sum + (x * weight));
    }
    return sum;
}

double hll_tau(double x) {
    if (x == 0 || x == 1) {
        return 0;
    }
    double sum = 1 - x;
    double weight = 1;
    for (double before = -1; sum != before;) {
        x = std::sqrt(x);
        weight /= 2;
        before = std::exchange(sum, sum - ((1 - x) * (1 - x) * weight));
    }
    return sum / 3;
}

// How many registers have each rank.
class RankHistogram {
public:
    // Neighbours count in different rows, so that no addition waits for the one before it.
    void add(std::size_t index, std::uint8_t rank, std::size_t count = 1) {
        rows_[index % kHllGroupSize][rank & kHllRegisterMask] += static_cast<unsigned>(count);
    }

    // No element gives a rank above kHllRankBits + 1. Such registers of a corrupt value do not count.
    [[nodiscard]] std::int64_t estimate() const {
        constexpr double kCount = HyperLogLog::kRegisterCount;
        double sum = kCount * hll_tau((kCount - total(kHllRankBits + 1)) / kCount);
        for (unsigned rank = kHllRankBits; rank > 0; --rank) {
            sum = (sum + total(rank)) / 2;
        }
        sum += kCount * hll_sigma(total(0) / kCount);
        constexpr double kScale = std::numbers::log2e / 2 * kCount * kCount;
        return sum > kScale / 0x1p63 ? std::llround(kScale / sum)
                                     : std::numeric_limits<std::int64_t>::max();
    }

private:
    [[nodiscard]] unsigned total(unsigned rank) const {
        unsigned count = 0;
        for (const auto& row : rows_) {
            count += row[rank];
        }
        return count;
    }

    std::array<std::array<unsigned, kHllRegisterMask + 1>, kHllGroupSize> rows_{};
};

HyperLogLogEdit edit_dense(ByteView value, std::span<const ByteView> elements) {
    std::size_t begin = value.size();
    std::size_t end = 0;
    for (const ByteView element : elements) {
        const auto [index, rank] = observe_hll_element(element);
        if (const DensePlace place(index); place.read(value) < rank) {
            begin = std::min(begin, place.byte);
            end = std::max(end, place.byte + DensePlace::kBytes);
        }
    }
    if (end == 0) {
        return {};
    }
    const bool has_count = load_fixed<std::uint64_t>(&value[kHllCacheAt]) != kHllStaleCache;
    begin = has_count ? kHllCacheAt : begin;
    Bytes part(value.substr(begin, end - begin));
    if (has_count) {
        store_fixed(part.data(), kHllStaleCache);
    }
    for (const ByteView element : elements) {
        const auto [index, rank] = observe_hll_element(element);
        if (const DensePlace place(index);
            place.read(value) < rank && place.read(part, begin) < rank) {
            place.write(part, rank, begin);
        }
    }
    return {.bytes = std::move(part), .offset = begin};
}

// Returns: the highest rank for each register that rises, in their order. Nullopt: it is corrupt.
std::optional<std::vector<HllObservation>> find_sparse_rises(ByteView value,
                                                             std::span<const ByteView> elements) {
    std::vector<HllObservation> seen(elements.size());
    std::ranges::transform(elements, seen.begin(), observe_hll_element);
    std::ranges::sort(seen, [](HllObservation one, HllObservation other) {
        return one.index != other.index ? one.index < other.index : one.rank > other.rank;
    });
    std::vector<HllObservation> rises;
    auto next = seen.cbegin();
    const bool is_sound = for_each_sparse_run(value, [&](HllRun run) {
        for (; next != seen.cend() && next->index < run.first + run.count; ++next) {
            if (next->rank > run.rank && (rises.empty() || rises.back().index != next->index)) {
                rises.push_back(*next);
            }
        }
    });
    return is_sound ? std::optional(std::move(rises)) : std::nullopt;
}

// Nullopt: the value has to be dense.
std::optional<Bytes> raise_sparse(ByteView value, std::span<const HllObservation> rises) {
    SparseWriter writer;
    for_each_sparse_run(value, [&](HllRun run) {
        const std::size_t end = run.first + run.count;
        for (; !rises.empty() && rises.front().index < end; rises = rises.subspan(1)) {
            writer.add(run.rank, rises.front().index - run.first);
            writer.add(rises.front().rank, 1);
            run.first = rises.front().index + 1;
        }
        writer.add(run.rank, end - run.first);
    });
    return writer.finish();
}

}  // namespace

bool is_hyperloglog(ByteView value) {
    return value.size() >= kHllHeaderBytes && value.starts_with(kHllMagic) &&
           (value[kHllEncodingAt] == kHllSparse ||
            (value[kHllEncodingAt] == kHllDense && value.size() == kHllDenseBytes));
}

bool HyperLogLog::merge(ByteView value) {
    KVSTORE_ASSERT(is_hyperloglog(value));
    const auto raise = [this](std::size_t index, std::uint8_t rank) {
        registers_[index] = std::max(registers_[index], rank);
    };
    if (value[kHllEncodingAt] == kHllDense) {
        is_dense_ = true;
        for_each_dense_register(value, raise);
        return true;
    }
    return for_each_sparse_run(value, [&raise](HllRun run) {
        for (std::size_t i = 0; run.rank != 0 && i < run.count; ++i) {
            raise(run.first + i, run.rank);
        }
    });
}

bool HyperLogLog::add(ByteView element) {
    const auto [index, rank] = observe_hll_element(element);
    return std::exchange(registers_[index], std::max(registers_[index], rank)) < rank;
}

std::int64_t HyperLogLog::estimate() const {
    RankHistogram histogram;
    for (std::size_t i = 0; i < kRegisterCount; ++i) {
        histogram.add(i, registers_[i]);
    }
    return histogram.estimate();
}

Bytes HyperLogLog::encode() const {
    if (!is_dense_) {
        SparseWriter writer;
        for (const std::uint8_t rank : registers_) {
            writer.add(rank, 1);
        }
        if (std::optional<Bytes> sparse = writer.finish()) {
            return *std::move(sparse);
        }
    }
    Bytes value = hll_header(kHllDense);
    value.resize(kHllDenseBytes);
    for (std::size_t i = 0; i < kRegisterCount; ++i) {
        DensePlace(i).write(value, registers_[i]);
    }
    return value;
}

std::optional<std::int64_t> count_hyperloglog(ByteView value) {
    KVSTORE_ASSERT(is_hyperloglog(value));
    if (const auto cached = load_fixed<std::uint64_t>(&value[kHllCacheAt]);
        cached < kHllStaleCache) {
        return static_cast<std::int64_t>(cached);
    }
    RankHistogram histogram;
    if (value[kHllEncodingAt] == kHllDense) {
        for_each_dense_register(value, [&histogram](std::size_t index, std::uint8_t rank) {
            histogram.add(index, rank);
        });
        return histogram.estimate();
    }
    const bool is_sound = for_each_sparse_run(
        value, [&histogram](HllRun run) { histogram.add(run.first, run.rank, run.count); });
    return is_sound ? std::optional(histogram.estimate()) : std::nullopt;
}

std::optional<HyperLogLogEdit> edit_hyperloglog(ByteView value,
                                                std::span<const ByteView> elements) {
    KVSTORE_ASSERT(is_hyperloglog(value));
    if (value[kHllEncodingAt] == kHllDense) {
        return edit_dense(value, elements);
    }
    // More elements than this are cheaper to add to all registers than to sort.
    if (elements.size() <= kHllSparseBytesMax) {
        const auto rises = find_sparse_rises(value, elements);
        if (!rises || rises->empty()) {
            return rises ? std::optional(HyperLogLogEdit()) : std::nullopt;
        }
        if (std::optional<Bytes> sparse = raise_sparse(value, *rises)) {
            return HyperLogLogEdit{.bytes = *std::move(sparse)};
        }
    }
    HyperLogLog registers;
    if (!registers.merge(value)) {
        return std::nullopt;
    }
    bool has_changed = false;
    for (const ByteView element : elements) {
        has_changed = registers.add(element) || has_changed;
    }
    return HyperLogLogEdit{.bytes = has_changed ? registers.encode() : Bytes()};
}

Bytes HyperLogLogEdit::applied_to(ByteView value) && {
    if (!offset && !bytes.empty()) {
        return std::move(bytes);
    }
    return std::move(Bytes(value).replace(offset.value_or(0), bytes.size(), bytes));
}

}  // namespace kvstore::redis
