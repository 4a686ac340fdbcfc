#include "mvcc/split/measure.h"

#include <algorithm>
#include <utility>

#include "mvcc/internal/clearing.h"
#include "mvcc/internal/keys.h"
#include "mvcc/page_key.h"
#include "mvcc/record.h"
#include "mvcc/record_reader.h"

namespace kvstore::mvcc {

namespace {

constexpr std::size_t kSamplesMax = 1024;
constexpr double kSizeShareMin = 0.1;

// The key up to the end of its hash tag; the whole key if it has none.
ByteView through_tag(ByteView key) {
    const std::size_t close = key.find('}', key.find('{'));
    return close == ByteView::npos ? key : key.substr(0, close + 1);
}

// Requires: the samples are sorted.
std::optional<Bytes> divide_evenly(const std::vector<Bytes>& samples, double share_min) {
    const auto smaller_side = [&samples](std::size_t at) {
        return std::min(at, samples.size() - at);
    };
    std::size_t best = 0;
    for (std::size_t at = 1; at < samples.size(); ++at) {
        if (samples[at] != samples[at - 1] && smaller_side(at) > smaller_side(best)) {
            best = at;
        }
    }
    if (best == 0 ||
        static_cast<double>(smaller_side(best)) < share_min * static_cast<double>(samples.size())) {
        return std::nullopt;
    }
    const Bytes& upper = samples[best];
    Bytes key(upper.begin(), std::next(std::ranges::mismatch(samples[best - 1], upper).in2));
    return key;
}

}  // namespace

std::optional<Bytes> choose_split_key(std::vector<Bytes> samples, double share_min) {
    std::vector<Bytes> tags;
    tags.reserve(samples.size());
    for (Bytes& sample : samples) {
        sample.resize(std::min(sample.size(), kSampleBytesMax));
        tags.emplace_back(through_tag(sample));
    }
    std::ranges::sort(tags);
    std::ranges::sort(samples);
    std::optional<Bytes> key = divide_evenly(tags, share_min);
    return key ? key : divide_evenly(samples, share_min);
}

Status Measurer::add(const storage::SnapshotSource::Row& row) {
    if (row.table == storage::Table::kMeta && row.key == kSplitKey) {
        KVSTORE_TRY(split_, decode_split_state(row.value));
    }
    if (row.table == storage::Table::kMeta && row.key == internal::kClearedKey) {
        KVSTORE_TRY(cleared_below_, internal::decode_cleared_below(row.value));
    }
    if (row.table != storage::Table::kCurrent) {
        return {};
    }
    if (const auto record = cleared_below_ != Revision() ? decode_record(row.value) : std::nullopt;
        record && is_flushed(*record, cleared_below_)) {
        return {};
    }
    sample(row.key, row.key.size() + row.value.size());
    if (split_ && split_->is_upper(row.key)) {
        KVSTORE_TRY(const RecordSums sums, RecordSums::of_row(row.key, row.value));
        upper_ += sums;
    }
    return {};
}

void Measurer::sample(ByteView key, std::uint64_t bytes) {
    for (unsampled_bytes_ += bytes; unsampled_bytes_ >= step_bytes_;) {
        unsampled_bytes_ -= step_bytes_;
        samples_.push_back(owner_of(key).substr(0, kSampleBytesMax));
        if (samples_.size() == kSamplesMax) {
            for (std::size_t at = 0; at < kSamplesMax / 2; ++at) {
                samples_[at] = std::move(samples_[(2 * at) + 1]);
            }
            samples_.resize(kSamplesMax / 2);
            step_bytes_ *= 2;
        }
    }
}

Measurement Measurer::finish() && {
    Measurement measured{.middle = choose_split_key(std::move(samples_), kSizeShareMin),
                         .announcement = {},
                         .base = upper_};
    if (split_) {
        measured.announcement = split_->announcement;
        measured.base -= split_->upper;
    }
    return measured;
}

}  // namespace kvstore::mvcc
