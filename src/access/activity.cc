#include "access/activity.h"

#include <iterator>
#include <utility>

#include "base/assert.h"
#include "security/caller.h"

namespace kvstore::access {
namespace {

std::uint64_t microseconds_of(Duration span) {
    return static_cast<std::uint64_t>(std::chrono::floor<std::chrono::microseconds>(span).count());
}

}  // namespace

// Gaps are random, since a fixed one could always hit the same command of a repeating pipeline.
std::int64_t Activity::draw_gap() {
    counted_ += interval_;
    // So the number of samples grows only with the logarithm of a burst.
    if (counted_ >= 2 * kSamplesWanted * interval_) {
        interval_ *= 4;
    }
    return static_cast<std::int64_t>(random_.between(1, (2 * interval_) - 1));
}

void Activity::add_sample(const kv::Keyspace& keyspace, const KeyUse& use) {
    // Enough for a burst of 100 million requests. Growing would cost more than the sampling.
    samples_.reserve(16 * kSamplesWanted);
    const std::uint64_t weight = interval_ * use.key_count;
    samples_.push_back({.keyspace = keyspace.info().name,
                        .key = Bytes(use.key.substr(0, ShortKey::kBytesMax)),
                        .is_truncated = use.key.size() > ShortKey::kBytesMax,
                        .reads = use.is_write ? 0 : weight,
                        .writes = use.is_write ? weight : 0,
                        .written_bytes = interval_ * use.written_bytes});
}

std::vector<KeySample> Activity::take_samples() {
    interval_ = std::max<std::uint64_t>(1, std::exchange(counted_, 0) / kSamplesWanted);
    countdown_ = static_cast<std::int64_t>(random_.between(1, interval_));
    std::vector<KeySample> taken(std::move_iterator(samples_.begin()),
                                 std::move_iterator(samples_.end()));
    samples_.clear();
    return taken;
}

void Activity::add_slow(const RequestLabel& label,
                        const kv::Keyspace& keyspace,
                        const kv::CallContext& context,
                        MonotonicTime began) {
    const std::uint64_t now_us = microseconds_of(clock_.wall_now().time_since_epoch());
    const std::uint64_t last_us = slow_.empty() ? 0 : slow_.front().ended_us;
    slow_.push_front({.ended_us = std::max(now_us, last_us + 1),
                      .duration_us = microseconds_of(clock_.now() - began),
                      .operation = std::string(label.operation),
                      .keyspace = keyspace.info().name,
                      .has_key = label.has_key,
                      .key = label.has_key ? Bytes(label.key.view()) : Bytes(),
                      .is_truncated = label.has_key && label.key.is_truncated(),
                      .user = context.caller != nullptr ? context.caller->credential.label() : "",
                      .trace_id = context.trace.is_set() ? context.trace.ids.trace_text() : "",
                      .pipelined = label.pipelined});
    if (slow_.size() > kSlowRequestsMax) {
        slow_.pop_back();
    }
}

metrics::HistogramSnapshot Activity::latencies() const {
    KVSTORE_ASSERT(!are_meters_removed_);
    metrics::HistogramSnapshot all;
    for (const kv::RequestMeter* const meter : meters_) {
        all.merge(meter->latencies().snapshot());
    }
    return all;
}

kv::RequestTotals Activity::totals(kv::RequestKind kind) const {
    KVSTORE_ASSERT(!are_meters_removed_);
    kv::RequestTotals all;
    for (const kv::RequestMeter* const meter : meters_) {
        all.merge(meter->totals(kind));
    }
    return all;
}

TimedCall::TimedCall(const kv::CallContext& context,
                     kv::KeyspaceHandle keyspace,
                     std::string_view operation,
                     ByteView key)
    : label_{.operation = operation, .has_key = !key.empty(), .key = {}},
      keyspace_(context.is_monitored ? std::move(keyspace) : nullptr),
      caller_(context.caller),
      trace_(context.trace) {
    label_.key.assign(key);
}

void TimedCall::end(Activity& activity, MonotonicTime began) const {
    if (keyspace_ != nullptr && activity.is_slow(began)) {
        activity.add_slow(label_, *keyspace_, {.caller = caller_, .trace = trace_}, began);
    }
}

}  // namespace kvstore::access
