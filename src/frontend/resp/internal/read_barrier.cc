#include "frontend/resp/internal/read_barrier.h"

#include <iterator>

#include "base/assert.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/runs.h"
#include "frontend/resp/internal/session.h"

namespace kvstore::resp {
namespace {

bool may_read(Session& session, const Request& request) {
    access::Access& access = session.hub().access();
    return !access.is_guarded() ||
           access.authorizer().may_read_unaudited(
               session.reads(), request.spec->read_verb(), *session.keyspace(), first_key(request));
}

}  // namespace

const kv::Confirmation* ReadBarrier::find(ShardId shard) const {
    const auto found = std::ranges::find(confirmations_, shard, &kv::Confirmation::shard);
    return found != confirmations_.end() ? &*found : nullptr;
}

Requests ReadBarrier::trim(Requests requests) const {
    while (!confirmations_.empty() && !requests.empty() && !covers(requests.back())) {
        requests = requests.first(requests.size() - 1);
    }
    return requests;
}

bool ReadBarrier::is_due(Session& session, std::size_t input_offset) const {
    const kv::Keyspace& keyspace = *session.keyspace();
    return (confirmations_.empty() || input_offset >= covered_bytes_) &&
           keyspace.shards().size() == 1 && kv::needs_confirmation(*keyspace.shards().front());
}

bool ReadBarrier::start_if_needed(Session& session, Requests requests) {
    KVSTORE_ASSERT(!session.has_slots());
    // Barriers here run one after the other, and those of single reads run concurrently.
    if (!std::ranges::all_of(confirmations_, &kv::Confirmation::is_confirmed)) {
        return false;
    }
    const kv::Keyspace& keyspace = *session.keyspace();
    const bool has_one_shard = keyspace.shards().size() == 1;
    std::vector<kv::ShardHandle> shards;
    for (const Request& request : has_one_shard ? requests.first(1) : requests) {
        // Keys of several shards are read together, by a coroutine with barriers of its own.
        if (!has_one_shard && !is_read_of_one_key(request)) {
            break;
        }
        const kv::ShardHandle& shard = keyspace.shard_of(first_key(request));
        if (kv::needs_confirmation(*shard) && find(shard->id()) == nullptr &&
            std::ranges::find(shards, shard) == shards.end() && may_read(session, request)) {
            shards.push_back(shard);
        } else if (shards.empty()) {
            break;
        }
    }
    if (shards.empty()) {
        return false;
    }
    // Earlier confirmations stay, so the part of the input that all of them cover does not grow.
    if (confirmations_.empty()) {
        covered_bytes_ = session.connection().input().size();
    }
    began_ = began_.value_or(session.hub().env().clock.now());
    async::spawn(wait(&session.pipeline().push_barrier(), std::move(shards)));
    return true;
}

async::Task<void> ReadBarrier::wait(Slot* slot, std::vector<kv::ShardHandle> shards) {
    access::Access& access = slot->session->hub().access();
    std::vector<kv::Confirmation> results =
        co_await access.confirm(slot->session->reads(), std::move(shards));
    if (slot->session != nullptr) {
        std::ranges::move(results, std::back_inserter(slot->session->barrier().confirmations_));
    }
    slot->finish();
}

const Status* ReadBarrier::find_outage(Session& session, const Request& request) const {
    const kv::Confirmation* const found =
        confirmations_.empty() ? nullptr
                               : find(session.keyspace()->shard_of(first_key(request))->id());
    const bool has_failed = found != nullptr && !found->outage.ok();
    return has_failed && may_read(session, request) ? &found->outage : nullptr;
}

}  // namespace kvstore::resp
