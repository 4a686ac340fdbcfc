#include "frontend/resp/strings/hyperloglog.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <numbers>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::resp {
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
    explicit DensePlace(std::size_t index)
        : byte(kHllHeaderBytes + (((index + 1) * kHllRegisterBits + 7) / 8) - 2),
          shift((kHllHeaderBytes * 8) + (index * kHllRegisterBits) - (byte * 8)) {}

    [[nodiscard]] std::uint8_t read(ByteView value) const {
        const unsigned pair = load_fixed<std::uint16_t>(&value[byte]);
        return static_cast<std::uint8_t>(pair >> shift & kHllRegisterMask);
    }
    void write(Bytes& value, unsigned rank) const {
        const unsigned others =
            load_fixed<std::uint16_t>(&value[byte]) & ~(kHllRegisterMask << shift);
        store_fixed(&value[byte], static_cast<std::uint16_t>(others | rank << shift));
    }

    std::size_t byte;
    std::size_t shift;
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

}  // namespace

bool is_hyperloglog(ByteView value) {
    return value.size() >= kHllHeaderBytes && value.starts_with(kHllMagic) &&
           (value[kHllEncodingAt] == kHllSparse ||
            (value[kHllEncodingAt] == kHllDense && value.size() == kHllDenseBytes));
}

bool HyperLogLog::merge(ByteView value) {
    KVSTORE_ASSERT(is_hyperloglog(value));
    if (value[kHllEncodingAt] == kHllSparse) {
        return merge_runs(value.substr(kHllHeaderBytes));
    }
    is_dense_ = true;
    for (std::size_t i = 0; i < kRegisterCount; ++i) {
        registers_[i] = std::max(registers_[i], DensePlace(i).read(value));
    }
    return true;
}

bool HyperLogLog::merge_runs(ByteView runs) {
    std::size_t index = 0;
    Decoder from(runs);
    while (from.ok() && !from.at_end()) {
        const unsigned code = from.fixed<std::uint8_t>();
        std::size_t count = (code % kHllShortZerosMax) + 1;
        std::uint8_t rank = 0;
        if ((code & kHllValueRun) != 0) {
            count = (code % kHllRepeatsMax) + 1;
            rank = static_cast<std::uint8_t>(((code - kHllValueRun) / kHllRepeatsMax) + 1);
        } else if ((code & kHllLongZeroRun) != 0) {
            count = ((code - kHllLongZeroRun) << 8U | from.fixed<std::uint8_t>()) + 1;
        }
        if (count > kRegisterCount - index) {
            return false;
        }
        for (std::size_t i = index; rank != 0 && i < index + count; ++i) {
            registers_[i] = std::max(registers_[i], rank);
        }
        index += count;
    }
    return from.ok() && index == kRegisterCount;
}

bool HyperLogLog::add(ByteView element) {
    const auto [index, rank] = observe_hll_element(element);
    return std::exchange(registers_[index], std::max(registers_[index], rank)) < rank;
}

std::int64_t HyperLogLog::estimate() const {
    // No element gives a rank above kHllRankBits + 1. Such registers of a corrupt value do not count.
    std::array<unsigned, kHllRegisterMask + 1> histogram{};
    for (const std::uint8_t rank : registers_) {
        ++histogram[rank];
    }
    constexpr double kCount = kRegisterCount;
    double sum = kCount * hll_tau((kCount - histogram[kHllRankBits + 1]) / kCount);
    for (unsigned rank = kHllRankBits; rank > 0; --rank) {
        sum = (sum + histogram[rank]) / 2;
    }
    sum += kCount * hll_sigma(histogram[0] / kCount);
    constexpr double kScale = std::numbers::log2e / 2 * kCount * kCount;
    return sum > kScale / 0x1p63 ? std::llround(kScale / sum)
                                 : std::numeric_limits<std::int64_t>::max();
}

bool HyperLogLog::append_runs(Bytes& value) const {
    const ByteView all(reinterpret_cast<const char*>(registers_.data()), kRegisterCount);
    for (std::size_t index = 0; index < kRegisterCount && value.size() <= kHllSparseBytesMax;) {
        const unsigned rank = registers_[index];
        if (rank > kHllSparseRankMax) {
            return false;
        }
        const ByteView rest = all.substr(index, rank == 0 ? kRegisterCount : kHllRepeatsMax);
        const std::size_t count = std::min(rest.find_first_not_of(rest.front()), rest.size());
        if (rank != 0) {
            value += static_cast<char>(kHllValueRun + ((rank - 1) * kHllRepeatsMax) + count - 1);
        } else {
            if (count > kHllShortZerosMax) {
                value += static_cast<char>(kHllLongZeroRun | (count - 1) >> 8U);
            }
            value += static_cast<char>(count - 1);
        }
        index += count;
    }
    return value.size() <= kHllSparseBytesMax;
}

Bytes HyperLogLog::encode() const {
    Bytes value(kHllMagic);
    value.resize(kHllCacheAt);
    put_fixed(value, kHllStaleCache);
    if (!is_dense_ && append_runs(value)) {
        value[kHllEncodingAt] = kHllSparse;
        return value;
    }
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
    HyperLogLog registers;
    return registers.merge(value) ? std::optional(registers.estimate()) : std::nullopt;
}

std::optional<bool> add_to_hyperloglog(Bytes& value, std::span<const ByteView> elements) {
    KVSTORE_ASSERT(is_hyperloglog(value));
    bool has_changed = false;
    if (value[kHllEncodingAt] == kHllDense) {
        for (const ByteView element : elements) {
            const auto [index, rank] = observe_hll_element(element);
            if (const DensePlace place(index); place.read(value) < rank) {
                place.write(value, rank);
                store_fixed(&value[kHllCacheAt], kHllStaleCache);
                has_changed = true;
            }
        }
        return has_changed;
    }
    HyperLogLog registers;
    if (!registers.merge(value)) {
        return std::nullopt;
    }
    for (const ByteView element : elements) {
        has_changed = registers.add(element) || has_changed;
    }
    if (has_changed) {
        value = registers.encode();
    }
    return has_changed;
}

}  // namespace kvstore::resp
