#include "frontend/resp/internal/tracking/tracker.h"

#include <algorithm>
#include <utility>

#include "frontend/resp/internal/blocking/waiter.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "redis/command_table.h"

namespace kvstore::resp {
namespace {

// More become one invalidation of all keys.
constexpr std::size_t kPendingInvalidationBytesMax = 1U << 20U;
// The change of an older write is reported in spite of NOLOOP.
constexpr std::size_t kOwnWritesMax = 256;
constexpr std::string_view kInvalidationChannel = "__redis__:invalidate";

// Requires: it speaks RESP3, or takes only messages.
void write_invalidation(Session& to, const std::optional<std::vector<Bytes>>& keys) {
    const std::size_t before = to.connection().output_size();
    ReplyWriter message = to.writer(to.connection().output());
    if (message.protocol() == redis::Protocol::kResp3) {
        message.push(2);
        message.bulk("invalidate");
    } else {
        message.push(3);
        message.bulk("message");
        message.bulk(kInvalidationChannel);
    }
    if (keys) {
        message.array(keys->size());
        for (const Bytes& key : *keys) {
            message.bulk(key);
        }
    } else {
        message.null();
    }
    to.subscriber().note_sent(before);
}

bool may_have_written(const Slot& slot) {
    return slot.transaction != nullptr ? slot.transaction->has_written()
                                       : slot.spec->has(kFlagWrite | kFlagMayWrite);
}

bool has_later_reads(const Slot& slot) {
    const Slot* later = slot.next;
    while (later != nullptr && !later->spec->has(kFlagReadonly | kFlagScript | kFlagEndsMulti)) {
        later = later->next;
    }
    return later != nullptr;
}

// The tracker and the session may end meanwhile.
async::Task<void> finish_when_invalidated(Hub* hub, TrackingTable::TrackerId id, Slot* slot) {
    co_await hub->tracking().catch_up(id, *slot->session->reads().session);
    if (slot->session != nullptr) {
        slot->session->pipeline().on_slot_done(*slot);
    } else {
        hub->release(*slot);
    }
}

}  // namespace

Tracker::Tracker(Session& session)
    : session_(session), table_(session.hub().tracking()), id_(table_.add(*this)) {
    join_selected_database();
}

Tracker::~Tracker() {
    table_.remove(id_);
}

void Tracker::use_mode(TrackingMode mode, const Prefixes& prefixes) {
    mode_ = std::move(mode);
    has_broken_redirect_ = false;
    for (const Bytes& prefix : prefixes) {
        if (prefixes_.insert(prefix).second) {
            table_.add_prefix(id_, prefix);
            prefix_bytes_ += Subscriber::bytes_of(prefix);
        }
    }
}

void Tracker::join_selected_database() {
    table_.join(id_, session_.client().database, *session_.keyspace());
}

// ---- reads ----

bool Tracker::tracks_reads() const {
    return mode_.is_opt_in ? has_exception_ : !(mode_.is_opt_out && has_exception_);
}

bool Tracker::before_command(const CommandSpec* spec, Arguments arguments) {
    send_if_due();
    if (has_pending()) {
        return false;
    }
    if (spec == nullptr || !redis::arity_suits(spec->arity, arguments.size()) || !tracks_reads()) {
        return true;
    }
    if (!session_.transaction().is_open()) {
        track_keys(*spec, arguments);
    } else if (spec->has(kFlagEndsMulti) && spec->kind == CommandKind::kWrite) {
        for (const TransactionStep& step : session_.transaction().steps()) {
            track_keys(*step.spec, step.arguments.views());
        }
    }
    return true;
}

void Tracker::after_command(const CommandSpec* spec) {
    const bool only_prepares = spec != nullptr && spec->has(kFlagNoSpan);
    has_exception_ = has_exception_ && (only_prepares || session_.transaction().is_open());
    send_if_due();
}

void Tracker::track_keys(const CommandSpec& spec, Arguments arguments) {
    if (!spec.has(kFlagReadonly) || spec.has(kFlagScript)) {
        return;
    }
    const redis::KeyPositions positions(spec, arguments);
    for (std::size_t i = 0; i < positions.count(); ++i) {
        track(arguments[positions.at(i)]);
    }
}

void Tracker::track(ByteView key) {
    access::Access& access = session_.hub().access();
    const std::string& keyspace = session_.keyspace()->info().name;
    // An invalidation would tell the client when the key changes.
    if (key.size() > mvcc::kKeyBytesMax ||
        !access.authorizer().may(session_.reads(), security::Verb::kList, keyspace, key)) {
        return;
    }
    const unsigned database = session_.client().database;
    if (!table_.is_following(database) || session_.allows_stale_reads()) {
        // The feed might not show the change that follows this value, so it must not be cached.
        join_selected_database();
        invalidate({.key = key});
    } else if (!mode_.is_broadcast) {
        table_.add_key(id_, database, key);
    }
}

void Tracker::track_after_read(ByteView key, std::uint64_t count) {
    if (!mode_.is_broadcast && table_.may_have_changed(session_.client().database, key, count)) {
        invalidate({.key = key});
    } else {
        track(key);
    }
}

// ---- writes ----

bool Tracker::delay_reply(Slot& slot) {
    if (!may_have_written(slot)) {
        return false;
    }
    session_.pipeline().postpone(slot);
    async::spawn(finish_when_invalidated(&session_.hub(), id_, &slot));
    return true;
}

void Tracker::after_reply(const Slot& slot) {
    // NOLOOP can recognize the connection's own changes only when all its writes are answered.
    const bool has_unsent =
        is_all_invalid_ || (!mode_.is_no_loop && sent_early_count_ < pending_.size());
    if (!has_unsent || !may_have_written(slot)) {
        return;
    }
    // A read under way may return an older value. Then they are sent again after its reply.
    if (!has_later_reads(slot)) {
        send_pending();
    } else if (is_all_invalid_) {
        send(std::nullopt);
    } else {
        send_in_groups(
            std::span(pending_).subspan(std::exchange(sent_early_count_, pending_.size())));
    }
}

// ---- invalidations ----

void Tracker::note_own_write(ShardId shard, Revision revision) {
    if (!mode_.is_no_loop) {
        return;
    }
    own_writes_.emplace_back(shard, revision);
    if (own_writes_.size() > kOwnWritesMax) {
        own_writes_.pop_front();
    }
}

void Tracker::invalidate(const kv::WatchEvent& event, std::optional<unsigned> tracked_in) {
    add_invalidation(event, /*prefix_size=*/std::nullopt, tracked_in);
}

void Tracker::invalidate_by_prefix(const kv::WatchEvent& event,
                                   std::size_t prefix_size,
                                   std::string_view keyspace) {
    access::Authorizer& authorizer = session_.hub().access().authorizer();
    if (authorizer.may(session_.reads(), security::Verb::kList, keyspace, event.key)) {
        add_invalidation(event, prefix_size, /*tracked_in=*/std::nullopt);
    }
}

void Tracker::add_invalidation(const kv::WatchEvent& event,
                               std::optional<std::size_t> prefix_size,
                               std::optional<unsigned> tracked_in) {
    pending_bytes_ += event.key.size() + sizeof(Invalidation);
    if (is_all_invalid_ || pending_bytes_ > kPendingInvalidationBytesMax) {
        invalidate_all();
        return;
    }
    const bool is_expiry = event.kind == mvcc::Change::Kind::kExpire;
    pending_.push_back(
        {.key = Bytes(event.key),
         .prefix_size = prefix_size,
         .cause = is_expiry ? Write() : Write(event.shard, event.record.mod_revision),
         .tracked_in = tracked_in,
         .change_count = table_.change_count()});
}

// The event of a write can come after the client has read the key again, and cached its value.
bool Tracker::drop_if_own(const Invalidation& invalidation) {
    if (std::ranges::find(own_writes_, invalidation.cause) == own_writes_.end()) {
        return false;
    }
    if (const std::optional<unsigned> database = invalidation.tracked_in) {
        if (!table_.is_following(*database) ||
            table_.may_have_changed(*database, invalidation.key, invalidation.change_count)) {
            return false;
        }
        table_.add_key(id_, *database, invalidation.key);
    }
    return true;
}

void Tracker::invalidate_all() {
    is_all_invalid_ = true;
    pending_.clear();
    pending_bytes_ = 0;
    sent_early_count_ = 0;
}

// A command that only waits is alone in the pipeline, and may wait for ever.
bool Tracker::must_wait_for_replies() const {
    const Slot* const last = session_.pipeline().last();
    if (last == nullptr || session_.waiter() != nullptr) {
        return last != nullptr && session_.waiter()->is_trying();
    }
    return !last->spec->has(kFlagBlocks) || last->spec->kind != CommandKind::kInstant;
}

void Tracker::send_if_due() {
    if (has_pending() && !must_wait_for_replies()) {
        send_pending();
    }
}

void Tracker::send_pending() {
    std::vector<Invalidation> due = std::exchange(pending_, {});
    pending_bytes_ = 0;
    sent_early_count_ = 0;
    if (std::exchange(is_all_invalid_, false)) {
        send(std::nullopt);
    }
    std::erase_if(due, [this](const Invalidation& one) { return drop_if_own(one); });
    send_in_groups(due);
}

void Tracker::send_in_groups(std::span<const Invalidation> due) {
    for (auto next = due.begin(); next != due.end();) {
        const std::optional<std::size_t> size = next->prefix_size;
        const Bytes prefix = next->key.substr(0, size.value_or(0));
        std::vector<Bytes> keys;
        do {
            keys.push_back((next++)->key);
        } while (size && next != due.end() && next->prefix_size == size &&
                 next->key.starts_with(prefix));
        send(std::move(keys));
    }
}

void Tracker::send(InvalidKeys keys) {
    const bool takes_pushes =
        session_.client().protocol == redis::Protocol::kResp3 && !session_.is_closing();
    if (mode_.target == nullptr) {
        if (takes_pushes) {
            write_invalidation(session_, keys);
        }
    } else if (mode_.target->session != nullptr) {
        // It is posted also on one core, where a handler of the target may be running.
        session_.hub().env().cores.post(
            mode_.target->core, [target = mode_.target, invalid = std::move(keys)] {
                Session* const to = target->session;
                if (to != nullptr &&
                    (to->client().protocol == redis::Protocol::kResp3 || to->is_subscribed())) {
                    write_invalidation(*to, invalid);
                }
            });
    } else {
        has_broken_redirect_ = true;
        if (takes_pushes) {
            const std::size_t before = session_.connection().output_size();
            ReplyWriter message = session_.writer(session_.connection().output());
            message.push(2);
            message.bulk("tracking-redir-broken");
            message.integer(static_cast<std::int64_t>(mode_.target->id));
            session_.subscriber().note_sent(before);
        }
    }
}

}  // namespace kvstore::resp
