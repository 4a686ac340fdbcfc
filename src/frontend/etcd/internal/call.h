// One etcd call: its caller and keyspace, its retries, its memory and its headers.
#pragma once

#include <cstdint>
#include <type_traits>

#include <google/protobuf/message.h>

#include "admin/services.h"
#include "env/retry.h"
#include "frontend/etcd/internal/call_metrics.h"
#include "frontend/etcd/internal/count_cache.h"
#include "frontend/etcd/internal/errors.h"
#include "frontend/etcd/internal/keys.h"
#include "http/call.h"
#include "kv/types/request_meter.h"
#include "services/etcd_keyspace.h"

namespace kvstore::etcd {

using Message = google::protobuf::Message;
using security::Verb;

// What the calls of one core share.
struct Shared {
    // The etcd keyspace, as this core last saw it.
    struct Seen {
        ShardId shard;
        std::uint64_t cluster_id = 0;
        Revision revision{};
        Term term{};
        // The term is loaded again at that time, or when the leader changes.
        MonotonicTime refresh_at{};
        NodeId leader{};
    };

    Shared(access::Access& core_access,
           const admin::Services& services,
           metrics::Registry& registry)
        : access(core_access),
          admin(services),
          keyspace(access),
          meter(access.env(), registry, access.options().tracer, "etcd"),
          writes(kv::add_writes_counter(registry)),
          calls(registry) {
        access.activity().add_meter(meter);
    }

    access::Access& access;
    const admin::Services& admin;
    services::EtcdKeyspace keyspace;
    kv::RequestMeter meter;
    metrics::Counter& writes;
    CallMetrics calls;
    Seen seen;
    CountCache counts;
};

// What a call needs before its method runs. kWrite is kKeyspace for a method that always writes.
enum class Need : std::uint8_t { kNothing, kLogin, kKeyspace, kWrite };

// Lifetime  In the frame of its call.
class Call {
public:
    Call(Shared& shared, http::Exchange& exchange)
        : shared_(shared), exchange_(exchange), deadline_(exchange.deadline()) {}

    // Logs in. For Need::kKeyspace it also finds or creates the keyspace.
    // Returns: false: that has to wait; use begin().
    bool try_begin(Need need);
    async::Task<Status> begin(Need need);

    [[nodiscard]] Shared& shared() const { return shared_; }
    [[nodiscard]] access::Access& access() const { return shared_.access; }
    [[nodiscard]] env::Env& env() const { return shared_.access.env(); }
    [[nodiscard]] http::Exchange& exchange() const { return exchange_; }
    [[nodiscard]] const kv::KeyspaceHandle& keyspace() const { return keyspace_; }
    [[nodiscard]] ShardId shard() const { return keyspace_->info().shard; }
    // Errors: kConflict: another keyspace serves the etcd API by now, or none.
    [[nodiscard]] Status check_keyspace() const;

    // ---- steps ----

    // After `span`, or the client's deadline if that is earlier.
    [[nodiscard]] async::Deadline deadline_within(Duration span) const {
        return {.at = std::min(deadline_.at, env().clock.now() + span)};
    }
    // For one step. It ends after the time that etcd allows a request, or at the client's deadline.
    [[nodiscard]] kv::CallContext context(
        kv::Consistency level = kv::Consistency::kLinearizable) const;
    // Notes that the shard could not be reached, as opposed to a stop of this node.
    void note_outage() { has_outage_ = true; }
    [[nodiscard]] bool has_outage() const { return has_outage_; }
    // For the metrics: the call is a transaction with a write in one of its branches.
    void note_write() { has_write_ = true; }
    [[nodiscard]] bool has_write() const { return has_write_; }
    // Go clients never resume a stream that ends with "no leader", so it must have asked for that.
    void note_is_stream() { is_stream_ = true; }
    // Whether the client has asked for an error while there is no leader. Otherwise a call that
    // waits for changes goes on waiting, as in etcd.
    [[nodiscard]] bool requires_leader() const;
    // For cleaning up after a call that the client has given up.
    void ignore_client_deadline() { deadline_ = async::Deadline::never(); }

    // Runs `attempt(context)` again while it fails without effect for lack of a leader, because
    // etcd's clients do not retry writes. It returns a task.
    template <typename Attempt>
    std::invoke_result_t<Attempt, kv::CallContext> retry(
        Attempt attempt, kv::Consistency level = kv::Consistency::kLinearizable) {
        const kv::CallContext step = context(level);
        env::Retry pauses(env(), retry_policy(step));
        for (;;) {
            auto result = co_await attempt(step);
            if (result.ok()) {
                KVSTORE_CO_TRY_OK(check_not_replaced());
                co_return result;
            }
            const bool tries_again = co_await pauses.wait_if(is_temporary(status_in(result)));
            if (!tries_again) {
                note_outage();
                co_return result;
            }
        }
    }
    [[nodiscard]] static env::RetryPolicy retry_policy(const kv::CallContext& step);

    async::Task<Result<kv::ReplicaStatus>> load_status(kv::Consistency level);
    // The watch nudges the exchange when it has news.
    async::Task<Result<std::unique_ptr<kv::Watch>>> open_watch(kv::WatchRequest request);
    // The caller has `verb` on the whole range. An empty range counts as its first key.
    Status check(Verb verb, const KeyRange& range) const;

    // ---- messages ----

    // Reads the only request of the call. Errors: those of Exchange::read() and parse_request().
    async::Task<Status> read_only(Message* request);
    // Clears `response`. It fails only if the client has gone.
    async::Task<Status> send(Message* response);
    // Counts memory that the call holds from now on.
    // Errors: kOverloaded; kOutOfRange: the budget for clients is too small.
    Status hold(std::size_t bytes);
    void release(std::size_t bytes);

    void put_header(Revision revision, pb::ResponseHeader& to) const;
    // The same with the newest revision that this node knows.
    void put_header(pb::ResponseHeader& to) const;
    [[nodiscard]] http::CallEnd end_of(const Status& why) const;

    // The credentials in the call's metadata, and where it comes from.
    [[nodiscard]] security::Arrival arrival() const;

private:
    static Status status_in(const Status& status) { return status; }
    template <typename T>
    static Status status_in(const Result<T>& result) {
        return result.status();
    }
    [[nodiscard]] static bool is_temporary(const Status& why);
    // kv continues a step with the keyspace that has taken the name, whose revisions are others.
    [[nodiscard]] Status check_not_replaced() const;
    [[nodiscard]] std::uint64_t cluster_id() const;

    Shared& shared_;
    http::Exchange& exchange_;
    async::Deadline deadline_;
    security::CallerHandle caller_;
    kv::KeyspaceHandle keyspace_;  // null without Need::kKeyspace
    std::size_t held_bytes_ = 0;
    bool has_outage_ = false;
    bool has_write_ = false;
    bool is_stream_ = false;
};

// For a step that may be repeated: its error has no effect that matters.
template <typename T>
async::Task<Result<T>> repeatable(async::Task<Result<T>> step) {
    Result<T> result = co_await std::move(step);
    if (result.ok()) {
        co_return result;
    }
    co_return Status(result.status().code(), std::string(result.status().message()));
}

}  // namespace kvstore::etcd
