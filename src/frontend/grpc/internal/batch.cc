// Batch: requests of one stream run side by side, and each is answered when it is done.
#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include <kvstore/v1/kv.pb.h>

#include "async/sync.h"
#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/route_hint.h"
#include "frontend/grpc/internal/translate.h"

namespace kvstore::grpc {
namespace {

// No further request is read above these.
constexpr std::size_t kRunningMax = 256;
constexpr std::size_t kRunningBytesMax = 4U << 20U;
// A reply ends before the outcome that would make it larger.
constexpr std::size_t kPartBytes = 1U << 20U;

// The replies to one request.
class BatchReplies {
public:
    BatchReplies(http::Exchange& exchange, std::uint64_t number)
        : exchange_(exchange), room_(exchange.head()) {
        reply_.set_number(number);
    }

    void set_session(std::string token) { reply_.set_session(std::move(token)); }

    // `bytes`: about how many the outcome will have.
    v1::Outcome& add(std::size_t index, std::size_t bytes) {
        constexpr std::size_t kNumbersBytes = 64;
        if (bytes_ > 0 && bytes_ + bytes > kPartBytes) {
            reply_.set_more(true);
            send();
        }
        bytes_ += bytes + kNumbersBytes;
        v1::Outcome& outcome = *reply_.add_outcomes();
        outcome.set_index(static_cast<std::uint32_t>(index));
        return outcome;
    }
    void add_outcome(std::size_t index,
                     const mvcc::Operation& operation,
                     kv::OperationOutcome outcome) {
        const std::size_t bytes =
            outcome.previous ? operation.key.size() + outcome.previous->value.size() : 0;
        const Revision revision = outcome.revision;
        put_outcome(operation, std::move(outcome), revision, room_, add(index, bytes));
    }
    void add_record(std::size_t index,
                    const mvcc::Operation& read,
                    std::optional<kv::OwnedRecord> found) {
        kv::OperationOutcome outcome;
        outcome.previous = std::move(found);
        add_outcome(index, read, std::move(outcome));
    }
    void add_error(std::size_t index, const Status& why) {
        put_error(why, *add(index, why.message().size()).mutable_error());
    }
    void send() {
        exchange_.write(reply_.SerializeAsString());
        reply_.clear_outcomes();
        reply_.set_more(false);
        bytes_ = 0;
        room_.reset();
    }

private:
    http::Exchange& exchange_;
    ReplyRoom room_;
    v1::BatchResponse reply_;
    std::size_t bytes_ = 0;
};

// The operations of a request that are valid.
struct BatchPlan {
    std::vector<mvcc::Operation> operations;
    std::vector<std::size_t> places;  // in the request

    [[nodiscard]] bool only_reads() const {
        return std::ranges::all_of(operations, [](const mvcc::Operation& operation) {
            return operation.kind == mvcc::OperationKind::kGet;
        });
    }
};

// For values that are too large together: those that fit are given.
async::Task<void> read_each(access::Access* access,
                            const Target* target,
                            const BatchPlan* plan,
                            BatchReplies* replies) {
    std::size_t bytes_left = kReplyValuesBytesMax;
    // Even a refused read can copy its value from another core or the disk, so it is not repeated.
    std::set<ByteView> too_large;
    for (std::size_t i = 0; i < plan->operations.size(); ++i) {
        co_await async::next_turn(access->env().scheduler);
        const mvcc::Operation& read = plan->operations[i];
        if (too_large.contains(read.key)) {
            replies->add_error(plan->places[i], no_room_status());
            continue;
        }
        auto found = co_await read_key(access, target, Bytes(read.key), bytes_left);
        replies->set_session(target->session());
        if (found.ok()) {
            bytes_left -= *found ? (*found)->value.size() : 0;
            replies->add_record(plan->places[i], read, *std::move(found));
        } else if (found.status().code() == Code::kTooLarge) {
            too_large.insert(read.key);
            replies->add_error(plan->places[i], no_room_status());
        } else {
            replies->add_error(plan->places[i], found.status());
        }
    }
}

// Reads alone need no entry in the log.
async::Task<Status> read_all(access::Access* access,
                             Target target,
                             const BatchPlan* plan,
                             BatchReplies* replies) {
    std::vector<Bytes> keys;
    keys.reserve(plan->operations.size());
    for (const mvcc::Operation& operation : plan->operations) {
        keys.emplace_back(operation.key);
    }
    auto records = co_await access->get_many(
        target.context, target.keyspace, std::move(keys), kReplyValuesBytesMax);
    if (records.status().code() == Code::kTooLarge) {
        target.context.loan = nullptr;  // one value at a time needs none
        co_await read_each(access, &target, plan, replies);
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(records.status());
    replies->set_session(target.session());
    for (std::size_t i = 0; i < records->size(); ++i) {
        replies->add_record(plan->places[i], plan->operations[i], std::move((*records)[i]));
    }
    co_return Status();
}

async::Task<Status> write_all(Shared* shared,
                              Target target,
                              const BatchPlan* plan,
                              BatchReplies* replies) {
    KVSTORE_CO_TRY(
        kv::BatchOutcome batch,
        co_await shared->access.execute_batch(target.context, target.keyspace, &plan->operations));
    shared->writes.add();
    replies->set_session(target.session());
    for (std::size_t i = 0; i < batch.operations.size(); ++i) {
        Result<kv::OperationOutcome>& done = batch.operations[i];
        if (done.ok()) {
            replies->add_outcome(plan->places[i], plan->operations[i], *std::move(done));
        } else {
            replies->add_error(plan->places[i], done.status());
        }
    }
    co_return Status();
}

// Lifetime  In the frame of its call.
class BatchStream {
public:
    BatchStream(Shared& shared, http::Exchange& exchange)
        : shared_(shared),
          exchange_(exchange),
          has_answered_(shared.access.env().scheduler),
          running_(shared.access.env().scheduler) {}

    // Every request that it has begun is answered before it ends, so an error is about the others.
    async::Task<Status> serve() {
        const Status taken = co_await take_requests();
        co_await running_.close();
        co_return taken;
    }

private:
    async::Task<Status> take_requests() {
        for (;;) {
            while (running_.count() >= kRunningMax || held_bytes_ >= kRunningBytesMax) {
                has_answered_.reset();
                co_await has_answered_;
            }
            KVSTORE_CO_TRY_OK(co_await exchange_.wait_for_room());
            auto request = std::make_unique<v1::BatchRequest>();
            KVSTORE_CO_TRY(const std::size_t bytes,
                           co_await read_request(&exchange_, request.get(), &held_bytes_));
            if (bytes == 0) {
                co_return Status();
            }
            held_bytes_ += bytes;
            running_.spawn(run(std::move(request), bytes));
        }
    }

    async::Task<void> run(std::unique_ptr<v1::BatchRequest> request, std::size_t bytes) {
        const MonotonicTime begin = shared_.access.env().clock.now();
        BatchReplies replies(exchange_, request->number());
        const BatchPlan plan = plan_of(*request, replies);
        const Status done = co_await carry_out(&request->call(), &plan, &replies);
        for (std::size_t i = 0; i < plan.places.size() && !done.ok(); ++i) {
            replies.add_error(plan.places[i], done);
        }
        held_bytes_ -= bytes;
        exchange_.hold(held_bytes_);
        replies.send();
        shared_.meter.record_part_since(
            begin, plan.only_reads() ? kv::RequestKind::kRead : kv::RequestKind::kWrite);
        has_answered_.set();
    }

    // An operation that is wrong must not fail the others, which may be of other callers.
    BatchPlan plan_of(const v1::BatchRequest& request, BatchReplies& replies) const {
        const auto count = static_cast<std::size_t>(request.operations_size());
        const Status fits = check_operation_count(count, shared_.access.limits());
        BatchPlan plan;
        for (std::size_t i = 0; i < count; ++i) {
            const auto operation =
                fits.ok() ? operation_of(request.operations(static_cast<int>(i))) : fits;
            const Status valid =
                operation.ok() ? shared_.access.check_limits(*operation) : operation.status();
            if (valid.ok()) {
                plan.operations.push_back(*operation);
                plan.places.push_back(i);
            } else {
                replies.add_error(i, valid);
            }
        }
        return plan;
    }

    async::Task<Status> carry_out(const v1::Call* call,
                                  const BatchPlan* plan,
                                  BatchReplies* replies) {
        env::ReadLoan loan(exchange_.head().account);
        KVSTORE_CO_TRY(Target target, co_await target_of(&shared_.access, call, &exchange_, &loan));
        if (!plan->operations.empty()) {
            const ByteView key = plan->operations.front().key;
            add_route_hint(shared_.access, exchange_.head(), target.context, *target.keyspace, key);
        }
        if (plan->only_reads()) {
            co_return co_await read_all(&shared_.access, std::move(target), plan, replies);
        }
        co_return co_await write_all(&shared_, std::move(target), plan, replies);
    }

    Shared& shared_;
    http::Exchange& exchange_;
    std::size_t held_bytes_ = 0;  // of the requests that run
    async::Event has_answered_;
    async::Gate running_;
};

}  // namespace

Ending batch(Shared* shared, http::Exchange* exchange) {
    BatchStream stream(*shared, *exchange);
    co_return end_of(co_await stream.serve());
}

}  // namespace kvstore::grpc
