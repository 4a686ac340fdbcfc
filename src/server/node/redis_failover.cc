#include "server/node/redis_failover.h"

#include <chrono>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/parse.h"

namespace kvstore::server {
namespace {

constexpr Duration kContactInterval = std::chrono::milliseconds(100);
constexpr Duration kRowsTimeout = std::chrono::seconds(1);
constexpr Duration kHandOverTimeout = std::chrono::milliseconds(500);
constexpr Duration kFirstEntryTimeout = std::chrono::seconds(2);
constexpr Duration kIsolationTimeoutWithSentinel = std::chrono::seconds(5);

}  // namespace

RedisFailover::RedisFailover(Parts parts)
    : parts_(std::move(parts)),
      env_(parts_.kv.env()),
      own_address_(parts_.config.sentinel_addr ? std::optional(parts_.sentinel_address)
                                               : std::nullopt),
      isolation_timeout_(parts_.config.resp_close_isolated.value_or(
          own_address_ ? kIsolationTimeoutWithSentinel : Duration())),
      sentinel_(parts_.access,
                {.service = parts_.config.sentinel_name,
                 .connections_max = parts_.config.connections_max}),
      peers_(parts_.kv.self()),
      worker_(env_) {}

async::Task<void> RedisFailover::start() {
    if (parts_.cluster == nullptr) {
        const std::string id = sentinel_id_of(parts_.kv.options().cluster_id);
        sentinel_.update(
            {.own_id = id,
             .entry = resp::SentinelView::Node{.id = id, .address = parts_.redis_address}});
        co_return;
    }
    // Scripts connect as soon as the node is ready.
    const MonotonicTime until = env_.clock.now() + kFirstEntryTimeout;
    while (own_address_ && env_.clock.now() < until) {
        const bool is_done = co_await write_rows();
        if (is_done) {
            break;
        }
        co_await env_.clock.sleep(kContactInterval / 4);
    }
    update_contacts();
    update_sentinel();
    // A node that has lost its Sentinel port removes its row.
    if (own_address_ ||
        plan_sentinel_rows(*parts_.kv.view(), peers_.contacts(), own_address_).has_writes()) {
        worker_.spawn(keep_rows());
    }
    if (own_address_ || isolation_timeout_ != Duration()) {
        worker_.spawn(watch_contacts());
    }
}

async::Task<void> RedisFailover::stop() {
    co_await sentinel_.stop();
    co_await worker_.stop();
}

async::Task<void> RedisFailover::hand_over() {
    if (parts_.cluster == nullptr || !own_address_) {
        co_return;
    }
    update_contacts();
    auto changes = plan_hand_over(*parts_.kv.view(), peers_.contacts());
    if (has_majority()) {
        const auto deadline = async::Deadline::after(env_.clock.now(), kHandOverTimeout);
        // Otherwise another node takes over once this one is lost.
        static_cast<void>(co_await parts_.kv.metadata().commit(std::move(changes), deadline));
    }
}

void RedisFailover::update_contacts() {
    std::vector<PeerContacts::Peer> peers;
    for (const rpc::PeerStatus& peer : parts_.cluster->transport().peers()) {
        const bool was_silent = peer.last_failure.code() == Code::kDeadlineExceeded;
        peers.push_back({.id = peer.id,
                         .is_connected = peer.is_connected,
                         .is_alive = parts_.cluster->is_usable(peer.id),
                         .silence = was_silent ? parts_.config.rpc.silence_max : Duration()});
    }
    peers_.update(env_.clock.now(), peers, *parts_.kv.view());
}

bool RedisFailover::has_majority() const {
    return parts_.cluster->standing().ok() &&
           reaches_majority(*parts_.kv.view(), peers_.contacts());
}

// ---- the entry node ----

async::Task<bool> RedisFailover::write_rows() {
    metadata::Store& system = parts_.kv.metadata();
    const auto deadline = async::Deadline::after(env_.clock.now(), kRowsTimeout);
    if (!has_read_rows_) {
        const Status refreshed = co_await system.refresh(deadline);
        has_read_rows_ = refreshed.ok();
    }
    update_contacts();
    if (!has_read_rows_ || !has_majority()) {
        co_return false;
    }
    auto changes = plan_sentinel_rows(*parts_.kv.view(), peers_.contacts(), own_address_);
    if (!changes.has_writes()) {
        co_return true;
    }
    // If another node was faster, the next plan is made from its rows.
    static_cast<void>(co_await system.commit(std::move(changes), deadline));
    static_cast<void>(co_await system.refresh(deadline));
    co_return false;
}

async::Task<void> RedisFailover::keep_rows() {
    while (!worker_.is_stopping()) {
        const bool is_done = co_await write_rows();
        if (is_done && !own_address_) {
            break;
        }
        co_await worker_.sleep(kContactInterval);
    }
}

void RedisFailover::update_sentinel() {
    resp::SentinelView view =
        sentinel_view_of(*parts_.kv.view(), peers_.contacts(), parts_.redis_address);
    if (!has_read_rows_) {
        view.entry.reset();
        view.why_no_entry = "this node has not reached a majority of its cluster yet; try another";
    }
    sentinel_.update(std::move(view));
}

// ---- isolation ----

void RedisFailover::update_isolation() {
    const bool is_isolated = isolation_timeout_ != Duration() &&
                             (!parts_.cluster->standing().ok() ||
                              !peers_.has_heard_majority(isolation_timeout_, *parts_.kv.view()));
    if (std::exchange(is_isolated_, is_isolated) == is_isolated) {
        return;
    }
    if (is_isolated) {
        log_warning("this node has no contact with a majority, so it closes all Redis connections",
                    {{"resp.close_isolated", format_duration(isolation_timeout_)}});
    } else {
        log_info("this node has contact with a majority, and accepts Redis connections again");
    }
}

async::Task<void> RedisFailover::watch_contacts() {
    while (!worker_.is_stopping()) {
        update_contacts();
        update_sentinel();
        update_isolation();
        // Again and again, because a connection may have been in its TLS handshake.
        if (is_isolated_) {
            sentinel_.close_all();
            co_await parts_.redis.close_all();
        }
        co_await worker_.sleep(kContactInterval);
    }
}

}  // namespace kvstore::server
