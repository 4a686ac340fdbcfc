#include "replication/quorum/slice_host.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <span>
#include <utility>

#include "async/all_of.h"
#include "base/coding.h"
#include "base/log.h"
#include "env/on_core.h"
#include "replication/quorum/scan.h"
#include "replication/quorum/slice.h"
#include "replication/quorum/slice_id.h"
#include "wire/topics.h"

namespace kvstore::replication::slices {

SliceHost::SliceHost(const GroupShared& groups, const HostSettings& settings, SliceOwner& owner)
    : StreamlessService("quorum replicas accept no streams"),
      shared_{
          .env = groups.env,
          .groups = groups,
          .settings = settings,
          .owner = owner,
          .instruments = Instruments(settings.registry != nullptr ? *settings.registry : unshown_),
          .peers = Peers(groups.env, settings.transport)},
      outboxes_(groups.env.cores.count()) {
    if (settings.transport != nullptr) {
        settings.transport->add_service(wire::kQuorumTopic, this);
    }
}

SliceHost::~SliceHost() = default;

Slice* SliceHost::find(ShardId slice) {
    const auto found = slices_.find(slice);
    return found == slices_.end() || found->second->ring() == nullptr ? nullptr
                                                                      : found->second.get();
}

Slice& SliceHost::add(ShardId id) {
    std::shared_ptr<Slice>& slice = slices_[id];
    if (slice == nullptr) {
        slice = std::make_shared<Slice>(*this, shared_, id);
    }
    return *slice;
}

template <typename Work>
void SliceHost::tell_all(const Work& work) {
    work(*this);
    for (std::uint32_t number = 0; number < all_.size() && refusal_.ok(); ++number) {
        if (SliceHost* const there = all_[number]; there != this) {
            shared_.env.cores.post(env::CoreId(number), [there, work] { work(*there); });
        }
    }
}

// ---- calls ----

void SliceHost::submit(KeyCall& call) {
    call.origin = core();
    call.deadline.at = std::min(call.deadline.at, shared_.in(kRequestTimeout).at);
    if (const env::CoreId owner = core_of(call.slice, all_.size()); owner != call.origin) {
        outbox_for(owner).calls.push_back(&call);
    } else {
        submit_here(call);
    }
}

void SliceHost::submit_here(KeyCall& call) {
    if (Slice* const slice = find(call.slice)) {
        slice->coordinator.submit(call);
    } else {
        call.status = refusal_.ok() ? not_ready_status() : refusal_;
        send_back(call);
    }
}

void SliceHost::send_back(KeyCall& call) {
    if (call.origin == core()) {
        shared_.env.scheduler.post([&call] { call.on_done(); });
    } else {
        outbox_for(call.origin).answers.push_back(&call);
    }
}

SliceHost::Outbox& SliceHost::outbox_for(env::CoreId core) {
    shared_.env.scheduler.at_turn_end(*this, Phase::kSubmit);
    return outboxes_[core.value()];
}

void SliceHost::run_at_turn_end() {
    for (std::uint32_t number = 0; number < all_.size(); ++number) {
        Outbox& outbox = outboxes_[number];
        if (outbox.calls.empty() && outbox.answers.empty()) {
            continue;
        }
        shared_.env.cores.post(env::CoreId(number),
                               [there = all_[number], sent = std::exchange(outbox, {})] {
                                   for (KeyCall* const call : sent.calls) {
                                       there->submit_here(*call);
                                   }
                                   for (KeyCall* const call : sent.answers) {
                                       call->on_done();
                                   }
                               });
    }
}

async::Task<Result<Scanned>> SliceHost::scan(ShardId slice, ScanStep step) {
    const env::CoreId owner = core_of(slice, all_.size());
    return env::on_core(
        &shared_.env, owner, all_[owner.value()]->scan_here(slice, std::move(step)));
}

async::Task<Result<Scanned>> SliceHost::scan_here(ShardId id, ScanStep step) {
    Slice* const slice = find(id);
    if (slice == nullptr) {
        co_return not_ready_status();
    }
    const async::GateGuard guard(slice->gate);  // a slice refuses before its gate closes
    co_return co_await scan_step(slice, std::move(step));
}

async::Task<Surveyed> SliceHost::survey(RingHandle ring, std::vector<NodeId> nodes, Survey what) {
    std::vector<async::Task<Surveyed>> tasks;
    for (std::size_t number = 0; number < ring->settings.slices; ++number) {
        const ShardId id = slice_id(ring->keyspace, number);
        const env::CoreId owner = core_of(id, all_.size());
        auto task = all_[owner.value()]->survey_here(id, ring, nodes, what);
        tasks.push_back(env::on_core(&shared_.env, owner, std::move(task)));
    }
    std::vector<Surveyed> each = co_await async::all_of(&shared_.env.scheduler, std::move(tasks));
    Surveyed all = std::move(each.front());
    for (const Surveyed& next : std::span(each).subspan(1)) {
        all.ring = next.ring->epoch > all.ring->epoch ? next.ring : all.ring;
        std::erase_if(all.reports,
                      [&next](const auto& told) { return !next.reports.contains(told.first); });
        for (auto& [node, report] : all.reports) {
            report.add(next.reports.at(node));
        }
    }
    co_return all;
}

async::Task<Surveyed> SliceHost::survey_here(ShardId id,
                                             RingHandle ring,
                                             std::vector<NodeId> nodes,
                                             Survey what) {
    Slice* const slice = find(id);
    if (slice == nullptr || slice->gate.is_closing()) {
        co_return Surveyed{.ring = ring, .reports = {}};
    }
    const async::GateGuard guard(slice->gate);
    slice->follow(ring);
    co_return co_await slice->survey(std::move(nodes), what);
}

// ---- other nodes ----

void SliceHost::on_messages(NodeId from, rpc::Received messages) {
    shared_.peers.note_heard(from);
    for (Decoder rest(messages.bytes); !rest.at_end();) {
        const std::optional<Message> message = take_message(rest);
        if (!message) {
            log_warning("messages of a peer could not be read; they are dropped",
                        {{"from", from.value()}});
            return;
        }
        if (Slice* const slice = find(message->slice)) {
            slice->on_message(from, *message);
        } else if (message->kind < Message::Kind::kAnswer) {
            shared_.peers.send(from,
                               {.slice = message->slice,
                                .kind = Message::Kind::kAnswer,
                                .verdict = Verdict::kNotReady,
                                .request = message->request});
        }
    }
}

void SliceHost::on_call(NodeId from, rpc::Received request, rpc::Responder responder) {
    Result<Parcel> question = decode_parcel(request.bytes);
    if (Slice* const slice = question.ok() ? find(question->slice) : nullptr) {
        slice->on_call(from, *std::move(question), std::move(responder));
    } else if (question.ok() && question->kind == Parcel::Kind::kReport && refusal_.ok()) {
        // So the creation of a keyspace waits for this node too.
        responder.answer(encode_parcel({.numbers = encode_report({})}));
    } else {
        responder.answer(encode_parcel({.verdict = Verdict::kNotReady}));
    }
}

// The rounds notice it at their next tick, since this may be called while one of them sends.
void SliceHost::on_peer_state(NodeId peer, bool is_connected) {
    shared_.peers.note_state(peer, is_connected);
}

env::CoreId SliceSorter::core_of_call(ByteView request) {
    return core_of(ShardId(Decoder(request).varint()), core_count_);
}

bool SliceSorter::slice(ByteView messages, TakeSlice& take) {
    for (Decoder rest(messages); !rest.at_end();) {
        const ByteView before = rest.rest();
        const std::optional<Message> message = take_message(rest);
        if (!message) {
            return false;
        }
        take(core_of(message->slice, core_count_),
             before.substr(0, before.size() - rest.rest().size()));
    }
    return true;
}

// ---- keyspaces come and go ----

void SliceHost::show(const RingHandle& ring) {
    if (!refusal_.ok() || std::exchange(shown_[ring->keyspace], ring->epoch) == ring->epoch) {
        return;
    }
    tell_all([ring](SliceHost& host) { host.show_here(ring); });
}

void SliceHost::admit(ShardId keyspace, const std::string& name) {
    tell_all([keyspace, name](SliceHost& host) {
        for (const auto& [id, slice] : host.slices_) {
            if (keyspace_of(id) == keyspace) {
                slice->set_name(name);
            }
        }
        host.tell_usages();
    });
}

void SliceHost::show_here(const RingHandle& ring) {
    for (std::size_t number = 0; number < ring->settings.slices && refusal_.ok(); ++number) {
        const ShardId id = slice_id(ring->keyspace, number);
        if (core_of(id, all_.size()) != core()) {
            continue;
        }
        const bool is_new = !slices_.contains(id);
        Slice& slice = add(id);
        slice.follow(ring);
        if (is_new) {
            shared_.owner.keep_awake();
            slice.start();
        }
    }
}

std::vector<ShardId> SliceHost::keyspaces() const {
    const auto ids = std::views::keys(shown_);
    return {ids.begin(), ids.end()};
}

std::map<ShardId, std::pair<std::string, RingHandle>> SliceHost::held_rings() const {
    std::map<ShardId, std::pair<std::string, RingHandle>> rings;
    for (const auto& [id, slice] : slices_) {
        if (slice->check_serves().ok()) {
            rings.try_emplace(keyspace_of(id), slice->name(), slice->ring());
        }
    }
    return rings;
}

async::Task<Status> SliceHost::drop(ShardId keyspace) {
    KVSTORE_CO_TRY_OK(refusal_);
    KVSTORE_CO_TRY_OK(shared_.groups.contradiction);
    for (std::uint32_t number = 0; number < all_.size(); ++number) {
        async::Task<Status> task = all_[number]->drop_here(keyspace);
        KVSTORE_CO_TRY_OK(
            co_await env::on_core(&shared_.env, env::CoreId(number), std::move(task)));
    }
    shown_.erase(keyspace);
    co_return Status();
}

async::Task<Status> SliceHost::drop_here(ShardId keyspace) {
    const auto before = slices_;
    for (const auto& [id, slice] : before) {
        if (keyspace_of(id) == keyspace) {
            slice->refuse(closed_status());
            static_cast<void>(co_await slice->stop());
            co_await slice->store.remove_set_aside();
            // Until the log has dropped it, the log may call it.
            KVSTORE_CO_TRY_OK(co_await shared_.owner.remove_dropped(id));
            slices_.erase(id);
        }
    }
    co_return Status();
}

// ---- the start ----

async::Task<void> SliceHost::open(ShardFolders* folders) {
    for (const DamagedReplica& damaged : folders->damaged) {
        if (is_slice(damaged.shard)) {
            add(damaged.shard).store.fail(damaged.why);
        }
    }
    for (const ShardDescription& description : folders->whole) {
        if (!is_slice(description.id)) {
            continue;
        }
        if (std::ranges::find(folders->to_repair, description.id) != folders->to_repair.end()) {
            static_cast<void>(co_await write_shard_file(&shared_.env.disk, description));
        }
        add(description.id).set_name(description.keyspace);
        co_await add(description.id).store.open(description);
    }
    std::erase_if(folders->damaged, [](const auto& damaged) { return is_slice(damaged.shard); });
    std::erase_if(folders->whole, [](const auto& whole) { return is_slice(whole.id); });
}

void SliceHost::replay(const storage::LogEntry& entry) {
    add(ShardId(entry.group.value())).store.replay(entry);
}

void SliceHost::replay_gap(ShardId slice, Index last) {
    add(slice).store.replay_gap(last);
}

async::Task<void> SliceHost::catch_up() {
    for (const auto& [id, slice] : slices_) {
        co_await slice->store.catch_up();
    }
}

async::Task<Status> SliceHost::note_lost_log() {
    for (const auto& [id, slice] : slices_) {
        KVSTORE_CO_TRY_OK(co_await slice->store.note_lost_log());
    }
    co_return Status();
}

async::Task<void> SliceHost::begin(std::vector<SliceHost*> all) {
    all_ = std::move(all);
    for (const auto& [id, slice] : slices_) {
        co_await slice->store.begin();
        slice->start();
        shared_.owner.keep_awake();
        const auto note = [home = all_.front(), keyspace = keyspace_of(id)] {
            return home->shown_.try_emplace(keyspace).second;
        };
        co_await env::call_on_core(&shared_.env, env::kHomeCore, note);
    }
    report_state();
}

// ---- upkeep ----

void SliceHost::set_lacks_memory(bool lacks_memory) {
    if (lacks_memory != shared_.lacks_memory) {
        tell_all([lacks_memory](SliceHost& host) { host.shared_.lacks_memory = lacks_memory; });
    }
}

void SliceHost::set_memory_full(bool is_full) {
    tell_all([is_full](SliceHost& host) { host.shared_.is_memory_full = is_full; });
}

void SliceHost::tick() {
    if (!slices_.empty()) {
        shared_.peers.refresh();
    }
    if (state_.is_refilling) {
        report_state();
    }
}

void SliceHost::tend() {
    tell_usages();
    std::uint64_t hints = 0;
    for (const auto& [id, slice] : slices_) {
        if (!slice->check_serves().ok()) {
            continue;
        }
        slice->tend();
        const quorum::Report report = slice->report(Survey::kPlain);
        hints += report.stand_in_rows;
        for (const auto& [node, count] : report.hints) {
            hints += count;
        }
    }
    shared_.instruments.hints.set(static_cast<std::int64_t>(hints));
    report_state();
}

void SliceHost::report_state() {
    CoreState next{.health = {}, .cold_read_count = state_.cold_read_count};
    std::size_t unfilled = 0;
    for (const auto& [id, slice] : slices_) {
        next.cold_read_count += slice->store.take_cold_read_count();
        if (!slice->check_serves().ok()) {
            continue;
        }
        if (next.health.ok() && !slice->store.is_unmade()) {
            next.health = slice->store.health();
        }
        next.is_refilling = next.is_refilling || slice->is_refilling();
        unfilled += slice->unfilled_count();
    }
    shared_.instruments.unfilled_partitions.set(static_cast<std::int64_t>(unfilled));
    if (next.health.ok() && unfilled > 0) {
        next.health = {Code::kUnavailable,
                       "partitions of a quorum keyspace wait to be filled from other nodes"};
    }
    const bool has_changed = next.health.message() != state_.health.message() ||
                             next.is_refilling != state_.is_refilling ||
                             next.cold_read_count != state_.cold_read_count;
    state_ = next;
    if (core() == env::kHomeCore) {
        core_states_[core()] = std::move(next);
    } else if (has_changed && refusal_.ok()) {
        shared_.env.cores.post(env::kHomeCore, [home = all_.front(), from = core(), next] {
            home->core_states_[from] = next;
        });
    }
}

SliceHost::Usages SliceHost::own_usages() {
    Usages own;
    for (const auto& [id, slice] : slices_) {
        own[keyspace_of(id)].add(slice->store.usage());
    }
    return own;
}

Usage SliceHost::usage(ShardId keyspace) {
    Usage sum;
    for (const auto& [id, slice] : slices_) {
        if (keyspace_of(id) == keyspace) {
            sum.add(slice->store.usage());
        }
    }
    for (const auto& [from, told] : usages_) {
        if (const auto found = told.find(keyspace); found != told.end() && from != core()) {
            sum.add(found->second);
        }
    }
    return sum;
}

async::Task<void> SliceHost::refresh_usages() {
    // Only cores with slices have ever told of any.
    const auto before = usages_;
    for (const auto& told : before) {
        const env::CoreId from = told.first;
        const auto read = [there = all_[from.value()]] {
            return there->own_usages();
        };
        const Usages fresh = co_await env::call_on_core(&shared_.env, from, read);
        usages_[from] = fresh;
        const auto note = [home = all_.front(), from, &fresh] {
            return home->usages_.insert_or_assign(from, fresh).second;
        };
        co_await env::call_on_core(&shared_.env, env::kHomeCore, note);
    }
}

void SliceHost::tell_usages() {
    if (!slices_.empty() && all_.size() > 1) {
        tell_all(
            [from = core(), own = own_usages()](SliceHost& host) { host.usages_[from] = own; });
    }
}

Status SliceHost::health() const {
    for (const auto& [from, state] : core_states_) {
        KVSTORE_TRY_OK(state.health);
    }
    return {};
}

Status SliceHost::readiness() const {
    for (const auto& [from, state] : core_states_) {
        if (state.is_refilling) {
            return {Code::kUnavailable,
                    "replicas of a quorum keyspace are catching up; stop no other node meanwhile"};
        }
    }
    return {};
}

std::uint64_t SliceHost::cold_read_count() const {
    std::uint64_t count = 0;
    for (const auto& [from, state] : core_states_) {
        count += state.cold_read_count;
    }
    return count;
}

void SliceHost::shorten_log(ShardId slice, bool is_very_long) {
    if (Slice* const found = find(slice)) {
        found->shorten_log(is_very_long);
    }
}

async::Task<Status> SliceHost::care_for_all(bool compacts) {
    Status first;
    const auto before = slices_;
    for (const auto& [id, slice] : before) {
        const async::GateGuard guard(slice->gate);
        if (guard.is_inside() && (may_compact_ || !compacts)) {
            const Status done = co_await slice->store.care(compacts ? Store::Care::kCompact
                                                                    : Store::Care::kPersist);
            first = first.ok() ? done : first;
        }
    }
    co_return first;
}

async::Task<Status> SliceHost::persist_all() {
    return care_for_all(/*compacts=*/false);
}

async::Task<Status> SliceHost::compact_all() {
    return care_for_all(/*compacts=*/true);
}

void SliceHost::cancel_compactions() {
    may_compact_ = false;
    for (const auto& [id, slice] : slices_) {
        slice->store.cancel_compaction();
    }
}

std::uint64_t SliceHost::memory_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [id, slice] : slices_) {
        bytes += slice->store.memory_bytes();
    }
    return bytes;
}

void SliceHost::retire(const Status& why) {
    refusal_ = why;
    for (const auto& [id, slice] : slices_) {
        slice->refuse(why);
    }
}

async::Task<Status> SliceHost::stop() {
    retire({Code::kUnavailable, "the server is stopping"});
    shared_.peers.stop();
    Status first;
    for (const auto& [id, slice] : slices_) {
        const Status stopped = co_await slice->stop();
        first = first.ok() ? stopped : first;
    }
    co_return first;
}

}  // namespace kvstore::replication::slices
