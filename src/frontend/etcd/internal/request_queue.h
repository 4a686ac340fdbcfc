// Reads the requests of a stream ahead, so that those that have arrived can share one round trip.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "async/sync.h"
#include "frontend/etcd/internal/call.h"
#include "proto/request.h"

namespace kvstore::etcd {

// Lifetime  In the frame of its call. stop() before destruction.
template <typename Request>
class RequestQueue {
public:
    explicit RequestQueue(Call& call)
        : exchange_(call.exchange()),
          changed_(call.env().scheduler),
          reading_(call.env().scheduler) {
        reading_.spawn(read_all());
    }

    // Suspends: until there is a request.
    // Returns:  all that have arrived; none: the client has sent its last.
    // Errors:   those of Exchange::read() and parse_request().
    async::Task<Result<std::vector<Request>>> take() {
        while (queued_.empty() && !end_) {
            changed_.reset();
            co_await changed_;
        }
        KVSTORE_CO_TRY_OK(queued_.empty() ? *end_ : Status());
        queued_bytes_ = 0;
        changed_.set();
        co_return std::exchange(queued_, {});
    }

    // Ends a read that waits, and every later wait for room.
    async::Task<void> stop() {
        if (!end_) {
            is_stopping_ = true;
            changed_.set();
            exchange_.limit_silence(Duration());
            exchange_.nudge();
        }
        return reading_.close();
    }

private:
    static constexpr std::size_t kQueuedBytesMax = 256U << 10U;

    async::Task<void> read_all() {
        end_ = co_await read_until_end();
        changed_.set();
    }

    async::Task<Status> read_until_end() {
        while (!is_stopping_) {
            if (queued_bytes_ >= kQueuedBytesMax) {
                changed_.reset();
                co_await changed_;
                continue;
            }
            KVSTORE_CO_TRY(const std::optional<Bytes> bytes, co_await exchange_.read());
            if (!bytes) {
                break;
            }
            Request request;
            KVSTORE_CO_TRY(const std::size_t size, proto::parse_request(*bytes, request));
            queued_.push_back(std::move(request));
            queued_bytes_ += size;
            changed_.set();
        }
        co_return Status();
    }

    http::Exchange& exchange_;
    std::vector<Request> queued_;
    std::size_t queued_bytes_ = 0;
    std::optional<Status> end_;  // why no more are read
    bool is_stopping_ = false;
    async::Event changed_;
    async::Gate reading_;
};

}  // namespace kvstore::etcd
