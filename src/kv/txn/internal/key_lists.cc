#include "kv/txn/internal/key_lists.h"

#include <map>
#include <utility>

#include "async/all_of.h"
#include "async/sync.h"
#include "env/on_core.h"
#include "kv/shard/key_requests.h"
#include "kv/shard/shard_client.h"
#include "kv/shard/transaction_requests.h"
#include "kv/txn/ending_keys.h"

namespace kvstore::kv {
namespace {

// ---- requests that run on the shard's core ----

struct ListRequest {
    KeyList* list = nullptr;
    CallContext context;  // shares no session with the caller's core
};
using ListStep = async::Task<void> (*)(ShardClient*, ShardHandle, const ListRequest*);

async::Task<void> get_list(ShardClient* client, ShardHandle shard, const ListRequest* request) {
    KeyList& list = *request->list;
    GetKeys get{.keys = std::vector<Bytes>(list.keys.begin(), list.keys.end()),
                .values_bytes_max = list.values_bytes_max};
    Result<Records> records = co_await client->read(request->context, shard, std::move(get));
    list.set_result(std::move(records));
    list.revision = request->context.session->seen(shard->id());
}

async::Task<void> check_list(ShardClient* client, ShardHandle shard, const ListRequest* request) {
    KeyList& list = *request->list;
    EndingKeys expiring;
    for (std::size_t i = 0; i < list.keys.size(); ++i) {
        expiring.add(list.keys[i], list.record(i).value_or(mvcc::Record()).expires_at_ms);
    }
    CheckUnchanged check{.since = list.revision,
                         .keys = std::vector<Bytes>(list.keys.begin(), list.keys.end()),
                         .expiring = expiring.keys()};
    const auto result = co_await client->read(request->context, shard, std::move(check));
    list.status = result.status();
    list.may_have_changed = !result.ok() || !result->is_unchanged;
}

// Returns: true, since a task on another core needs a result.
async::Task<bool> run_on_this_core(ShardClient* client,
                                   const std::vector<ListRequest>* requests,
                                   ListStep step,
                                   bool is_visiting) {
    async::Gate running(client->core().env().scheduler);
    for (const ListRequest& request : *requests) {
        // A handle stays on its core.
        const ShardHandle& named = request.list->shard;
        ShardHandle shard =
            is_visiting ? client->core().keyspaces().find_shard(named->id()) : named;
        if (shard == nullptr) {
            request.list->status = dropped_status(named->keyspace_name());
        } else {
            running.spawn(step(client, std::move(shard), &request));
        }
    }
    co_await running.close();
    co_return true;
}

async::Task<void> run_by_core(ShardClient* client,
                              const CallContext* context,
                              std::vector<KeyList*> lists,
                              ListStep step) {
    env::Env& env = client->core().env();
    const env::CoreId self = env.cores.self();
    std::map<env::CoreId, std::vector<ListRequest>> by_core;
    for (KeyList* const list : lists) {
        list->status = list->shard->check_not_gone();
        if (list->status.ok()) {
            ListRequest request{.list = list, .context = *context};
            request.context.session = std::make_shared<SessionToken>(
                context->session != nullptr ? *context->session : SessionToken());
            by_core[list->shard->group().far_core().value_or(self)].push_back(std::move(request));
        }
    }
    std::vector<async::Task<bool>> visits;
    visits.reserve(by_core.size());
    for (const auto& [core, requests] : by_core) {
        visits.push_back(env::on_core(
            &env, core, run_on_this_core(&client->of(core), &requests, step, core != self)));
    }
    co_await all_of(&env.scheduler, std::move(visits));
}

// ---- other nodes ----

class ForwardSignal final : public ForwardWaiter {
public:
    explicit ForwardSignal(async::Scheduler& scheduler) : done(scheduler) {}
    virtual ~ForwardSignal() = default;
    void on_forwarded() override { done.set(/*value=*/true); }

    async::OneShot<bool> done;
};

bool is_remote(const KeyList& list) {
    return !list.shard->is_gone() && !list.shard->group().has_replica();
}

// Forwards `remote`, and meanwhile runs `step` for `local`.
async::Task<void> look(ShardClient* client,
                       const CallContext* context,
                       ForwardedReads* remote,
                       std::vector<KeyList*> local,
                       ListStep step) {
    ForwardSignal signal(client->core().env().scheduler);
    const bool is_sent =
        remote->size() > 0 && client->core().forwarder().start(*context, *remote, signal);
    if (!local.empty()) {
        co_await run_by_core(client, context, std::move(local), step);
    }
    if (is_sent) {
        co_await signal.done;
    }
}

void add_read(ForwardedReads& reads, const KeyList& list, ForwardedReads::Values values) {
    reads.add(*list.shard, list.keys.front(), values);
    for (const ByteView key : std::span(list.keys).subspan(1)) {
        reads.add_key(key);
    }
}

// Nullopt: a key that is absent both times may have existed in between.
std::optional<bool> has_changed(const KeyList& list,
                                std::span<const std::optional<mvcc::Record>> now,
                                Revision revision) {
    bool has_absent = false;
    for (std::size_t i = 0; i < now.size(); ++i) {
        const std::optional<mvcc::Record> before = list.record(i);
        if (before.has_value() != now[i].has_value() ||
            (before && before->mod_revision != now[i]->mod_revision)) {
            return true;
        }
        has_absent = has_absent || !before;
    }
    return has_absent && revision != list.revision ? std::nullopt : std::optional(false);
}

}  // namespace

void KeyList::set_result(Result<Records> result) {
    status = result.status();
    if (result.ok()) {
        owned = *std::move(result);
        KVSTORE_ASSERT(owned.size() == keys.size());
    }
}

std::optional<mvcc::Record> KeyList::record(std::size_t at) const {
    if (owned.empty()) {
        return forwarded[at];
    }
    if (!owned[at]) {
        return std::nullopt;
    }
    mvcc::Record view = owned[at]->record;
    view.value = owned[at]->value;
    return view;
}

std::optional<OwnedRecord> KeyList::take(std::size_t at) {
    if (!owned.empty()) {
        return std::move(owned[at]);
    }
    return forwarded[at] ? std::optional(OwnedRecord::copy_of(*forwarded[at])) : std::nullopt;
}

std::size_t KeyList::value_bytes() const {
    std::size_t bytes = 0;
    for (const std::optional<mvcc::Record>& each : forwarded) {
        bytes += each ? each->value.size() : 0;
    }
    for (const std::optional<OwnedRecord>& each : owned) {
        bytes += each ? each->value.size() : 0;
    }
    return bytes;
}

KeyList& KeyLists::add(ShardHandle shard) {
    if (count_ == lists_.size()) {
        lists_.emplace_back();
    }
    lists_[count_].shard = std::move(shard);
    return lists_[count_++];
}

void KeyLists::clear() {
    for (KeyList& list : all()) {
        list.keys.clear();
        list = {.keys = std::move(list.keys)};
    }
    count_ = 0;
    first_look_.clear();
}

std::size_t KeyLists::held_bytes() const {
    std::size_t bytes = first_look_.held_bytes();
    for (const KeyList& list : std::span(lists_).first(count_)) {
        bytes += list.owned.empty() ? 0 : list.value_bytes();
    }
    return bytes;
}

async::Task<void> KeyLists::read(const CallContext* context) {
    std::vector<KeyList*> local;
    remote_.clear();
    for (KeyList& list : all()) {
        (is_remote(list) ? remote_ : local).push_back(&list);
    }
    for (const KeyList* const list : remote_) {
        add_read(first_look_, *list, ForwardedReads::Values::kIncluded);
    }
    co_await look(&client_, context, &first_look_, std::move(local), get_list);
    std::vector<KeyList*> unanswered;
    for (std::size_t i = 0; i < remote_.size(); ++i) {
        KeyList& list = *remote_[i];
        if (first_look_.is_answered(i)) {
            list.forwarded = first_look_.records(i);
            list.revision = first_look_.revision(i);
            list.status = borrow(context->loan, list.value_bytes());
        } else {
            unanswered.push_back(&list);
        }
    }
    if (!unanswered.empty()) {
        co_await run_by_core(&client_, context, std::move(unanswered), get_list);
    }
}

async::Task<void> KeyLists::recheck(async::Deadline deadline) {
    const CallContext context{.deadline = deadline};
    std::vector<KeyList*> local;
    remote_.clear();
    for (KeyList& list : all()) {
        if (list.status.ok() && list.may_have_changed) {
            (is_remote(list) ? remote_ : local).push_back(&list);
        }
    }
    for (const KeyList* const list : remote_) {
        add_read(second_look_, *list, ForwardedReads::Values::kOmitted);
    }
    co_await look(&client_, &context, &second_look_, std::move(local), check_list);
    std::vector<KeyList*> undecided;
    for (std::size_t i = 0; i < remote_.size(); ++i) {
        const std::optional<bool> is_changed =
            second_look_.is_answered(i)
                ? has_changed(*remote_[i], second_look_.records(i), second_look_.revision(i))
                : std::nullopt;
        if (is_changed) {
            remote_[i]->may_have_changed = *is_changed;
        } else {
            undecided.push_back(remote_[i]);
        }
    }
    second_look_.clear();
    if (!undecided.empty()) {
        co_await run_by_core(&client_, &context, std::move(undecided), check_list);
    }
}

}  // namespace kvstore::kv
