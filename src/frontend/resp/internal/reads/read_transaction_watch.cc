#include "frontend/resp/internal/reads/read_transaction_watch.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/pipeline.h"
#include "mvcc/page_key.h"

namespace kvstore::resp {
namespace {

constexpr Duration kSlowTransactionTime = std::chrono::milliseconds(100);

// Whether it can go on without its client, and still has no effect.
bool is_watched(const Slot* slot) {
    const auto reads = [](const TransactionStep& step) {
        const CommandSpec& spec = *step.spec;
        // Such as PING and TIME.
        const bool only_replies = spec.kind == CommandKind::kInstant &&
                                  spec.in_program != nullptr && !spec.has(kFlagSelects) &&
                                  spec.permission != Permission::kPublish;
        return spec.kind == CommandKind::kRead || spec.has(kFlagReadonly) || only_replies;
    };
    return slot != nullptr && slot->state == Slot::State::kPending && !slot->is_silent &&
           slot->transaction != nullptr && std::ranges::all_of(slot->transaction->steps(), reads);
}

// One key for each shard that it reads.
std::map<ShardId, Bytes> shard_keys_of(Transaction& transaction) {
    const kv::Keyspace& keyspace = *transaction.keyspace();
    std::map<ShardId, Bytes> keys;
    for (const TransactionStep& step : transaction.steps()) {
        const Arguments arguments = step.arguments.views();
        const redis::KeyPositions positions(*step.spec, arguments);
        for (std::size_t i = 0; i < positions.count() && !keyspace.is_dropped(); ++i) {
            if (const ByteView key = arguments[positions.at(i)]; !mvcc::is_page_key(key)) {
                keys.try_emplace(keyspace.shard_of(key)->id(), key);
            }
        }
    }
    return keys;
}

}  // namespace

ReadTransactionWatch::ReadTransactionWatch(Hub& hub, Pipeline& pipeline)
    : hub_(hub), pipeline_(pipeline), timer_(hub.env().clock) {}

ReadTransactionWatch::~ReadTransactionWatch() {
    if (link_ != nullptr) {
        *link_ = nullptr;
    }
}

void ReadTransactionWatch::note(const Slot& slot) {
    if (!timer_.is_running() && link_ == nullptr && is_watched(&slot)) {
        look_later();
    }
}

void ReadTransactionWatch::look_later() {
    timer_.start(hub_.env().clock.now() + kSlowTransactionTime, [this] { look(); });
}

void ReadTransactionWatch::look() {
    const Slot* slot = pipeline_.first();
    if (is_watched(slot) &&
        hub_.env().clock.now() - slot->transaction->began() >= kSlowTransactionTime) {
        link_ = std::make_shared<ReadTransactionWatch*>(this);
        async::spawn(probe(&hub_, link_));
        return;
    }
    while (slot != nullptr && !is_watched(slot)) {
        slot = slot->next;
    }
    if (slot != nullptr) {
        look_later();
    }
}

async::Task<void> ReadTransactionWatch::probe(Hub* hub, Link link) {
    Slot& busy = hub->take_slot();  // the hub does not stop before it is released
    Transaction& slow = *(*link)->pipeline_.first()->transaction;
    const kv::KeyspaceHandle keyspace = slow.keyspace();
    const std::map<ShardId, Bytes> asked = shard_keys_of(slow);
    std::vector<Bytes> keys;
    keys.reserve(asked.size());
    for (const auto& [shard, key] : asked) {
        keys.push_back(key);
    }
    const auto read = co_await hub->access().poll(
        keyspace, std::move(keys), /*values_bytes_max=*/0, async::Deadline::never());

    // The error does not name its shard, so it holds only for transactions that need them all.
    const auto is_concerned = [&asked](const Slot* slot) {
        const auto id = &std::map<ShardId, Bytes>::value_type::first;
        return is_watched(slot) &&
               std::ranges::includes(shard_keys_of(*slot->transaction), asked, {}, id, id);
    };
    while (*link != nullptr && kv::is_outage(read.status()) &&
           is_concerned((*link)->pipeline_.first()) &&
           (*link)->pipeline_.give_up_first(read.status())) {
    }
    if (ReadTransactionWatch* const watch = *link) {
        watch->link_.reset();
        watch->look_later();
    }
    hub->release(busy);
}

}  // namespace kvstore::resp
