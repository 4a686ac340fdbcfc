// Interact and Snapshot.
#include <chrono>
#include <utility>
#include <vector>

#include <kvstore/v1/transaction.pb.h>

#include "access/interaction.h"
#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/translate.h"

namespace kvstore::grpc {
namespace {

using Step = v1::InteractRequest;

constexpr Duration kIdleMax = std::chrono::seconds(60);

// Lifetime  In the frame of its call.
class InteractStream {
public:
    InteractStream(Shared& shared, http::Exchange& exchange, Target target)
        : shared_(shared),
          exchange_(exchange),
          target_(std::move(target)),
          interaction_(shared.access, target_.keyspace) {}

    // Takes `step` and those that follow it.
    async::Task<Status> serve(Step* step) {
        std::size_t held_bytes = 0;
        for (bool is_first = true;; is_first = false) {
            if (step->has_commit()) {
                co_return co_await commit();
            }
            if (!is_first || !step->has_begin()) {
                const Status taken = co_await take(step);
                if (taken.code() == Code::kConflict) {
                    co_return co_await interaction_.give_up(target_.context);
                }
                KVSTORE_CO_TRY_OK(taken);
            }
            Step().Swap(step);  // Clear() would keep its memory
            const std::size_t grown_bytes = interaction_.memory_bytes() - held_bytes;
            exchange_.keep(held_bytes);
            KVSTORE_CO_TRY_OK(grown_bytes > 0 ? exchange_.head().make_room(grown_bytes) : Status());
            held_bytes += grown_bytes;
            exchange_.keep(held_bytes);
            KVSTORE_CO_TRY_OK(co_await exchange_.wait_for_room());
            KVSTORE_CO_TRY(const std::size_t bytes,
                           co_await read_request(&exchange_, step, &held_bytes));
            if (bytes == 0) {
                co_return Status();
            }
        }
    }

private:
    async::Task<Status> take(const Step* step) {
        env::ReadLoan loan(exchange_.head().account);
        kv::CallContext context = target_.context;
        context.loan = &loan;
        if (step->has_read() || step->has_scan()) {
            const MonotonicTime begin = shared_.access.env().clock.now();
            auto reading = step->has_read() ? read(std::move(context), &step->read())
                                            : scan(std::move(context), &step->scan());
            Status done = co_await std::move(reading);
            shared_.meter.record_part_since(begin, kv::RequestKind::kRead);
            co_return done;
        }
        if (step->has_write()) {
            co_return write(step->write());
        }
        co_return Status(
            Code::kInvalidArgument,
            "a step is one of read, scan, write and commit; only the first may be begin");
    }

    async::Task<Status> read(kv::CallContext context, const Step::Read* asked) {
        const std::vector<Bytes> keys(asked->keys().begin(), asked->keys().end());
        KVSTORE_CO_TRY_OK(check_operation_count(keys.size(), shared_.access.limits()));
        KVSTORE_CO_TRY(auto records, co_await interaction_.read(std::move(context), keys));
        v1::InteractResponse reply;
        for (std::size_t i = 0; i < keys.size(); ++i) {
            if (std::optional<kv::OwnedRecord>& found = records[i]) {
                KVSTORE_CO_TRY_OK(kv::check_is_string(found->record.kind));
                put_record(keys[i], std::move(found->value), found->record, *reply.add_records());
            }
        }
        co_return write_if_room(exchange_, reply);
    }

    async::Task<Status> scan(kv::CallContext context, const Step::Scan* asked) {
        const mvcc::ScanRequest bounds = bounds_of(asked->range());
        KVSTORE_CO_TRY(
            mvcc::ScanPage page,
            co_await interaction_.scan(std::move(context), bounds.from, bounds.to, asked->limit()));
        v1::InteractResponse reply;
        for (mvcc::ScanRow& row : page.rows) {
            put_record(row.key, std::move(row.value), row.record, *reply.add_records());
        }
        if (page.has_more) {
            reply.mutable_rest()->set_start(page.next);
            reply.mutable_rest()->set_end(bounds.to);
        }
        co_return write_if_room(exchange_, reply);
    }

    Status write(const Step::Write& asked) {
        for (const v1::Operation& each : asked.operations()) {
            KVSTORE_TRY(const mvcc::Operation operation, operation_of(each));
            if ((!each.has_put() && !each.has_remove()) || each.has_only_if() || each.previous()) {
                return {Code::kInvalidArgument,
                        "a write step accepts only plain puts and removes; read the key for "
                        "anything else"};
            }
            KVSTORE_TRY_OK(interaction_.write(
                each.key(),
                {.value = each.has_put() ? std::optional(each.put().value()) : std::nullopt,
                 .ttl_ms = operation.expires_at_ms,
                 .lease = operation.lease}));
        }
        return {};
    }

    async::Task<Status> commit() {
        const MonotonicTime begin = shared_.access.env().clock.now();
        auto committed = co_await interaction_.commit(target_.context);
        shared_.meter.record_part_since(begin, kv::RequestKind::kWrite);
        KVSTORE_CO_TRY(const kv::CommandOutcome outcome, std::move(committed));
        shared_.writes.add(outcome.changed ? 1 : 0);
        v1::InteractResponse reply;
        reply.set_committed(true);
        reply.set_session(target_.session());
        reply.set_repeated_request(outcome.is_repeat);
        exchange_.write(reply.SerializeAsString());
        co_return Status();
    }

    Shared& shared_;
    http::Exchange& exchange_;
    Target target_;
    access::AuthorizedInteraction interaction_;
};

async::Task<Status> answer_interact(Shared* shared, http::Exchange* exchange) {
    exchange->limit_silence(kIdleMax);
    Step step;
    const std::size_t none = 0;
    KVSTORE_CO_TRY(const std::size_t bytes, co_await read_request(exchange, &step, &none));
    if (bytes == 0) {
        co_return Status();
    }
    KVSTORE_CO_TRY(Target target,
                   co_await target_of(&shared->access, &step.begin(), exchange, nullptr));
    InteractStream stream(*shared, *exchange, std::move(target));
    co_return co_await stream.serve(&step);
}

}  // namespace

Ending interact(Shared* shared, http::Exchange* exchange) {
    const Status ended = co_await answer_interact(shared, exchange);
    if (ended.code() != Code::kConflict) {
        co_return end_of(ended);
    }
    v1::Error error;
    put_error(ended, error);
    co_return end_of(http::CallCode::kAborted, error);
}

async::Task<Status> snapshot(Shared* shared, http::Exchange* exchange) {
    v1::SnapshotRequest request;
    KVSTORE_CO_TRY(const Target target, co_await begin_call(&shared->access, exchange, &request));
    const mvcc::ScanRequest bounds = bounds_of(request.range());
    KVSTORE_CO_TRY(const kv::Position position,
                   co_await shared->access.take_snapshot(
                       target.context, target.keyspace, bounds.from, bounds.to));
    v1::SnapshotResponse reply;
    reply.set_position(position.text());
    exchange->write(reply.SerializeAsString());
    co_return Status();
}

}  // namespace kvstore::grpc
