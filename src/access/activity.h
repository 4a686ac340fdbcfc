// Samples the keys that clients use, and keeps their slow requests, for one core.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/random.h"
#include "base/time.h"
#include "env/clock.h"
#include "kv/types/call_context.h"
#include "kv/types/keyspace.h"
#include "kv/types/request_meter.h"
#include "metrics/histogram.h"

namespace kvstore::access {

// The start of a key, stored without an allocation.
class ShortKey {
public:
    static constexpr std::size_t kBytesMax = 64;

    void assign(ByteView key) {
        size_ = key.size();
        std::copy_n(key.data(), std::min(size_, kBytesMax), bytes_.data());  // NOLINT(*-usage)
    }
    [[nodiscard]] ByteView view() const { return {bytes_.data(), std::min(size_, kBytesMax)}; }
    [[nodiscard]] bool is_truncated() const { return size_ > kBytesMax; }

private:
    std::array<char, kBytesMax> bytes_{};
    std::size_t size_ = 0;  // of the whole key
};

struct KeyUse {
    ByteView key;
    bool is_write = false;
    std::size_t written_bytes = 0;
    std::size_t key_count = 1;  // of the request, if `key` stands for all its keys
};

// Its counts include the requests that were not sampled.
struct KeySample {
    std::string keyspace;
    Bytes key;  // at most ShortKey::kBytesMax bytes
    bool is_truncated = false;
    std::uint64_t reads = 0;
    std::uint64_t writes = 0;
    std::uint64_t written_bytes = 0;

    static auto fields(auto& it) {
        return field_list(
            it.keyspace, it.key, it.is_truncated, it.reads, it.writes, it.written_bytes);
    }
};

struct SlowRequest {
    std::uint64_t ended_us = 0;  // since 1970; rises with each request of a core
    std::uint64_t duration_us = 0;
    std::string operation;
    std::string keyspace;
    bool has_key = false;
    Bytes key;  // at most ShortKey::kBytesMax bytes
    bool is_truncated = false;
    std::string user;
    std::string trace_id;
    std::uint64_t pipelined = 1;  // Redis commands that were timed together; this was the last

    static auto fields(auto& it) {
        return field_list(it.ended_us,
                          it.duration_us,
                          it.operation,
                          it.keyspace,
                          it.has_key,
                          it.key,
                          it.is_truncated,
                          it.user,
                          it.trace_id,
                          it.pipelined);
    }
};

// What is remembered of a request, in case it turns out to be slow.
struct RequestLabel {
    std::string_view operation;  // a constant
    bool has_key = false;
    ShortKey key;
    std::size_t pipelined = 1;
};

// Lifetime  Owned by an Access.
// Runs on   One core.
class Activity {
public:
    static constexpr Duration kSlowFrom = std::chrono::milliseconds(50);
    static constexpr std::size_t kSlowRequestsMax = 256;
    // For each call of take_samples().
    static constexpr std::size_t kSamplesWanted = 512;

    explicit Activity(env::Clock& clock) : clock_(clock) {}

    // ---- sampling ----

    // Counts `count` requests. Calls `sample(i)` for each that is chosen, which may call add_sample().
    template <typename Sample>
    void count_requests(std::size_t count, Sample sample) {
        countdown_ -= static_cast<std::int64_t>(count);
        while (countdown_ <= 0) [[unlikely]] {
            sample(count - 1 - static_cast<std::size_t>(-countdown_));
            countdown_ += draw_gap();
        }
    }
    void add_sample(const kv::Keyspace& keyspace, const KeyUse& use);
    // For choosing one key of a sampled request. Requires: `count` is not 0.
    [[nodiscard]] std::size_t pick(std::size_t count) { return random_.below(count); }
    // Returns the samples since the last call, and adapts the sampling rate to the traffic since.
    [[nodiscard]] std::vector<KeySample> take_samples();

    // ---- slow requests ----

    [[nodiscard]] bool is_slow(MonotonicTime began) const {
        return clock_.now() - began >= kSlowFrom;
    }
    void add_slow(const RequestLabel& label,
                  const kv::Keyspace& keyspace,
                  const kv::CallContext& context,
                  MonotonicTime began);
    // The newest first.
    [[nodiscard]] const std::deque<SlowRequest>& slow_requests() const { return slow_; }
    void clear_slow_requests() { slow_.clear(); }

    // ---- latencies ----

    // Requires: it lives until remove_meters(), or outlives the calls of latencies() and totals().
    void add_meter(const kv::RequestMeter& meter) { meters_.push_back(&meter); }
    void remove_meters() {
        meters_.clear();
        are_meters_removed_ = true;
    }
    // Of all front ends of this core, since the start. Requires: the meters were not removed.
    [[nodiscard]] metrics::HistogramSnapshot latencies() const;
    [[nodiscard]] kv::RequestTotals totals(kv::RequestKind kind) const;

private:
    std::int64_t draw_gap();

    env::Clock& clock_;
    std::int64_t countdown_ = 1;  // requests up to and including the next sample
    std::uint64_t interval_ = 1;  // the mean gap, and so the weight of a sample
    std::uint64_t counted_ = 0;   // requests since take_samples(), up to the last sample
    Random random_{1};
    std::vector<KeySample> samples_;
    std::deque<SlowRequest> slow_;
    std::vector<const kv::RequestMeter*> meters_;
    bool are_meters_removed_ = false;
};

// Adds a call to the slow requests if it takes long. It counts no sample.
//
// Lifetime  The Activity outlives end().
class TimedCall {
public:
    TimedCall(const kv::CallContext& context,
              kv::KeyspaceHandle keyspace,
              std::string_view operation,
              ByteView key);

    void end(Activity& activity, MonotonicTime began) const;

private:
    RequestLabel label_;
    kv::KeyspaceHandle keyspace_;  // null: the call is not monitored
    std::shared_ptr<security::Caller> caller_;
    trace::Context trace_;
};

}  // namespace kvstore::access
