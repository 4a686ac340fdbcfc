#include "frontend/resp/internal/read_barrier.h"

#include <array>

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
    std::array<const kv::ShardHandle*, storage::kRunKeysMax> room;  // NOLINT(*-member-init)
    std::span<const kv::ShardHandle*> shards;
    for (const Request& request : has_one_shard ? requests.first(1) : requests) {
        // Keys of several shards are read together, by a coroutine with barriers of its own.
        if (!has_one_shard && !is_read_of_one_key(request)) {
            break;
        }
        const kv::ShardHandle& shard = keyspace.shard_of(first_key(request));
        if (kv::needs_confirmation(*shard) && find(shard->id()) == nullptr &&
            std::ranges::find(shards, &shard) == shards.end() && may_read(session, request)) {
            shards = std::span(room).first(shards.size() + 1);
            shards.back() = &shard;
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
    Slot& slot = session.pipeline().push_barrier();
    slot.answer.number = std::ssize(shards);
    for (const kv::ShardHandle* const shard : shards) {
        async::spawn(wait(&slot, *shard));
    }
    return true;
}

// The slot's number counts the barriers that have not ended.
async::Task<void> ReadBarrier::wait(Slot* slot, kv::ShardHandle shard) {
    access::Access& access = slot->session->hub().access();
    const kv::CallContext context = slot->session->reads();  // the session may end first
    kv::Confirmation result = co_await access.confirm(&context, std::move(shard));
    if (slot->session != nullptr) {
        slot->session->barrier().confirmations_.push_back(std::move(result));
    }
    if (--slot->answer.number == 0) {
        slot->finish();
    }
}

const Status* ReadBarrier::find_outage(Session& session, const Request& request) const {
    const kv::Confirmation* const found =
        confirmations_.empty() ? nullptr
                               : find(session.keyspace()->shard_of(first_key(request))->id());
    const bool has_failed = found != nullptr && !found->outage.ok();
    return has_failed && may_read(session, request) ? &found->outage : nullptr;
}

}  // namespace kvstore::resp
