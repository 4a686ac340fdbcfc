#include "storage/tiered/internal/reuse_model.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace kvstore::storage::tiered {
namespace {

constexpr std::uint32_t kUseNumbersMax = 4 * ReuseModel::kSampledKeysMax;
constexpr unsigned kSamplingBitsMax = 24;

}  // namespace

void ReuseModel::mark(std::uint32_t number, int change) {
    for (; number <= kUseNumbersMax; number += number & -number) {
        tree_[number] = static_cast<std::uint16_t>(tree_[number] + change);
    }
}

std::size_t ReuseModel::count_up_to(std::uint32_t number) const {
    std::size_t count = 0;
    for (; number > 0; number -= number & -number) {
        count += tree_[number];
    }
    return count;
}

void ReuseModel::note_sampled(std::uint64_t hash, Use use) {
    if (tree_.empty() || use_count_ == kUseNumbersMax || last_uses_.size() == kSampledKeysMax) {
        renumber();
        if (hash >> (64U - sampling_bits_) != 0) {
            return;
        }
    }
    const auto [entry, is_first] = last_uses_.try_emplace(hash);
    if (use == Use::kRead && is_first) {
        first_reads_ += scale();
    } else if (use == Use::kRead) {
        const auto later = static_cast<double>(last_uses_.size() - count_up_to(entry->second));
        const auto bucket =
            static_cast<std::size_t>(std::log2(1 + (later * scale())) * kBucketsPerDoubling);
        by_distance_[std::min(bucket, kBucketCount - 1)] += scale();
    }
    if (!is_first) {
        mark(entry->second, -1);
    }
    entry->second = ++use_count_;
    mark(use_count_, 1);
}

void ReuseModel::renumber() {
    std::vector<std::pair<std::uint32_t, std::uint64_t>> uses;
    uses.reserve(last_uses_.size());
    for (const auto& [hash, number] : last_uses_) {
        uses.emplace_back(number, hash);
    }
    std::ranges::sort(uses);
    const bool is_full = uses.size() == kSampledKeysMax;
    // A sample that stands for more keys than the shard has is mostly of deleted ones.
    if (is_full && (sampling_bits_ == kSamplingBitsMax ||
                    scale() * kSampledKeysMax > 2 * static_cast<double>(key_count_))) {
        uses.erase(uses.begin(), uses.begin() + (kSampledKeysMax / 4));
    } else if (is_full) {
        ++sampling_bits_;
        std::erase_if(
            uses, [this](const auto& use) { return use.second >> (64U - sampling_bits_) != 0; });
        uses.resize(std::min(uses.size(), kSampledKeysMax - 1));
    }
    by_distance_.resize(kBucketCount);
    tree_.assign(kUseNumbersMax + 1, 0);
    last_uses_.clear();
    use_count_ = 0;
    for (const auto& [number, hash] : uses) {
        last_uses_[hash] = ++use_count_;
        mark(use_count_, 1);
    }
}

void ReuseModel::fade(double share) {
    faded_reads_ = reads() * share;
    read_count_ = 0;
    first_reads_ *= share;
    for (double& weight : by_distance_) {
        weight *= share;
    }
}

// A first read misses unless all keys are kept.
double ReuseModel::misses_with(double kept_keys) const {
    if (kept_keys >= static_cast<double>(key_count_)) {
        return 0;
    }
    const double place = std::log2(1 + kept_keys) * kBucketsPerDoubling;
    double misses = first_reads_;
    for (auto bucket = static_cast<std::size_t>(place); bucket < by_distance_.size(); ++bucket) {
        misses += by_distance_[bucket] * std::min(1.0, static_cast<double>(bucket + 1) - place);
    }
    // The sample may have more than its share of the hottest keys. The count of reads is exact.
    return std::min(misses, reads());
}

double ReuseModel::keys_for(double misses) const {
    double enough = static_cast<double>(key_count_);
    for (double too_few = 0; enough - too_few > 1 + (enough / 200);) {
        const double middle = (too_few + enough) / 2;
        (misses_with(middle) <= misses ? enough : too_few) = middle;
    }
    return enough;
}

}  // namespace kvstore::storage::tiered
