#include "feeds/read/reader.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/parse.h"
#include "base/reason.h"
#include "base/upgrade/feature.h"
#include "feeds/base/shared.h"
#include "feeds/planted_bugs.h"
#include "feeds/read/copy_versions.h"
#include "feeds/read/element_events.h"
#include "feeds/read/element_states.h"
#include "feeds/read/page_changes.h"
#include "kv/shard/replica_requests.h"
#include "kv/types/lineage.h"

namespace kvstore::feeds {
namespace {

using ChangeKind = mvcc::Change::Kind;

// The collections of one transaction have no items beyond it.
constexpr std::size_t kDeliveryBytesMax = 32U << 20U;
// With whole collections, so many make a page of the copy.
constexpr std::size_t kWholeKeysMax = 24;
// Each read from before a large command passes over all its changes, so such reads are few and large.
constexpr DeliverySize kEarlierPageSize{.events = 50'000, .bytes = 4U << 20U};

void add_event(Event event, Delivery& to) {
    to.bytes += event.key.size() + event.record.value.size() + event.items.size();
    to.events.push_back(std::move(event));
}

void end_batch(Delivery& delivery) {
    if (!delivery.events.empty()) {
        delivery.events.back().is_last_of_batch = true;
    }
}

void keep_bytes(const kv::WatchBatch& batch, Delivery& delivery) {
    for (const std::shared_ptr<const void>& kept : batch.kept) {
        if (delivery.kept.empty() || delivery.kept.back() != kept) {
            delivery.kept.push_back(kept);
        }
    }
}

Event::Type type_of(ChangeKind kind) {
    switch (kind) {
        case ChangeKind::kDelete: return Event::Type::kDelete;
        case ChangeKind::kExpire: return Event::Type::kExpire;
        case ChangeKind::kClear: return Event::Type::kClear;
        default: return Event::Type::kPut;
    }
}

bool is_collection_put(const Event& event) {
    return event.has_value() && mvcc::is_collection(event.record.kind);
}

struct KeySlice {
    std::span<const KeyState> keys{};
    std::optional<Bytes> next{};
};

// One delivery's keys of `page`, from `from` on.
KeySlice slice_of(const KeyPage& page, const Bytes& from, DeliverySize size) {
    const auto first = std::ranges::lower_bound(page.keys, from, {}, &KeyState::key);
    auto end = first;
    for (std::size_t bytes = 0;
         end != page.keys.end() && bytes < size.bytes && std::cmp_less(end - first, size.events);
         ++end) {
        bytes += end->key.size();
    }
    return {.keys = {first, end}, .next = end != page.keys.end() ? end->key : page.next};
}

}  // namespace

async::Task<Result<kv::KeyspaceHandle>> find_feed_keyspace(kv::Kv* kv, std::string name) {
    KVSTORE_CO_TRY_OK(check_feature(features::kFeeds, kv->level()));
    const kv::CallContext context{.deadline = kv->deadline_after(kCallTimeout)};
    KVSTORE_CO_TRY(kv::KeyspaceHandle keyspace,
                   co_await kv->keyspaces().find_newest(context, name));
    KVSTORE_CO_TRY_OK(keyspace->require(kv::Capability::kWatches, "a feed or link"));
    if (keyspace->info().options.history == Duration()) {
        co_return Status(Code::kInvalidArgument,
                         "keyspace '" + name +
                             "' keeps no history, which feeds and links need; run `kvstore "
                             "keyspace change " +
                             name + " --history 10m`");
    }
    co_return keyspace;
}

async::Task<Result<FeedPosition>> start_position(kv::Kv* kv,
                                                 FeedDefinition definition,
                                                 Start start) {
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_feed_keyspace(kv, definition.keyspace));
    const security::KeyRange range = definition.range();
    const kv::CallContext context{.deadline = kv->deadline_after(kCallTimeout)};
    FeedPosition position{.generation = kv->env().entropy.next() | 1U,
                          .owes_clear = start == Start::kClearAndCopy};
    if (start != Start::kNow) {
        position.copy_from = range.from;
        position.copy_began_ms = kv->now_ms();
    }
    KVSTORE_CO_TRY(position.changes,
                   co_await kv->snapshots().take(context, keyspace, range.from, range.to));
    co_return position;
}

Reader::Reader(kv::Kv& kv,
               FeedDefinition definition,
               FeedPosition position,
               std::string site,
               Callback<void()> on_ready)
    : kv_(kv),
      definition_(std::move(definition)),
      range_(definition_.range()),
      position_(std::move(position)),
      site_(std::move(site)),
      on_ready_(std::move(on_ready)) {}

FeedPosition Reader::position() const {
    FeedPosition position = position_;
    if (watch_ != nullptr) {
        position.changes = watch_->position();
    }
    return position;
}

// The advice of a watch, to read the keys again, does not suit a feed.
Status Reader::explain(const Status& why) const {
    const auto lost = [](const std::string& cause) {
        return Status(Code::kCompacted, cause);
    };
    const std::string named = "keyspace '" + definition_.keyspace + "' ";
    const kv::Position& changes = position_.changes;
    if (keyspace_ == nullptr || keyspace_->is_dropped()) {
        return why.code() == Code::kNotFound || why.code() == Code::kCompacted
                   ? lost(named + "was dropped or replaced")
                   : without_move(why);
    }
    if (keyspace_->info().options.history == Duration()) {
        return lost(named + "keeps no history");
    }
    if (why.code() != Code::kCompacted && why.code() != Code::kFutureRevision) {
        return without_move(why);
    }
    // A lost feed stays lost until it is reset. A link copies the keys again by itself.
    if (why.reason() == Reason::kReplicaSilent && !is_for_link()) {
        return Status(Code::kUnavailable,
                      "only a replica that does not respond may still have the history after the "
                      "feed's position; bring its node back, or run `kvstore feed reset`")
            .with_reason(Reason::kReplicaSilent);
    }
    if (changes.keyspace != keyspace_->info().shard) {
        return lost(named + "was restored, or dropped and created again");
    }
    if (changes.run != kv_.options().run) {
        return lost("the node was restarted with durability `memory`");
    }
    if (changes.cluster != kv_.options().cluster_id || why.code() == Code::kFutureRevision) {
        return lost("the cluster was recovered or set back to an earlier state");
    }
    return lost("the history after its position is gone: a shard's history grew beyond " +
                format_size(definition_.hold_bytes) +
                " or its disk budget, or was dropped by `kvstore erase`");
}

async::Task<Status> Reader::open_watch() {
    const kv::CallContext context{.deadline = kv_.deadline_after(kCallTimeout)};
    kv::WatchRequest request{
        .from = range_.from, .to = range_.to, .position = position_.changes, .is_for_feed = true};
    request.shows_pages = reads_pages_;
    request.shows_elements = definition_.has_element_changes;
    request.shows_deleted_pages = is_for_link();
    Callback<void()> on_ready = [this] {
        on_ready_();
    };
    KVSTORE_CO_TRY(
        watch_,
        co_await kv_.watches().open(context, keyspace_, std::move(request), std::move(on_ready)));
    watch_->add_mark(goal_, /*number=*/1);
    co_return Status();
}

async::Task<Status> Reader::start() {
    const kv::CallContext context{.deadline = kv_.deadline_after(kCallTimeout)};
    Result<kv::KeyspaceHandle> found =
        co_await kv_.keyspaces().find_newest(context, definition_.keyspace);
    if (!found.ok()) {
        co_return explain(found.status());
    }
    keyspace_ = *std::move(found);
    if (!keyspace_->has(kv::Capability::kWatches)) {
        co_return explain({Code::kCompacted, "it is another keyspace"});
    }
    goal_ms_ = kv_.now_ms();
    Result<kv::Position> now =
        co_await kv_.snapshots().take(context, keyspace_, range_.from, range_.to);
    if (!now.ok()) {
        co_return explain(now.status());
    }
    goal_ = *std::move(now);
    const Status opened = co_await open_watch();
    if (position_.copy_from) {
        watch_.reset();
    }
    co_return opened.ok() ? opened : explain(opened);
}

// Unlike a snapshot, this never makes a writer wait.
async::Task<void> Reader::note_present() {
    constexpr Duration kTimeout = std::chrono::seconds(1);
    const kv::Inside inside = kv_.enter();
    if (goal_ms_ != 0 || watch_ == nullptr || !inside.status().ok() || keyspace_->is_dropped()) {
        co_return;
    }
    const std::uint64_t now_ms = kv_.now_ms();
    const auto overlapping = keyspace_->overlapping(range_.from, range_.to);
    const std::vector<kv::ShardHandle> shards(overlapping.begin(), overlapping.end());
    const kv::CallContext context = kv::internal_call(kv_.deadline_after(kTimeout));
    const auto now = co_await kv_.shard_client().read_all(context, shards, kv::GetRevisions());
    if (now.ok()) {
        goal_.places.clear();
        for (std::size_t i = 0; i < shards.size(); ++i) {
            goal_.places.push_back({.shard = shards[i]->id(), .revision = (*now)[i].revision});
        }
        goal_ms_ = now_ms;
        watch_->add_mark(goal_, /*number=*/1);
    }
}

async::Task<Result<bool>> Reader::next(Delivery* delivery, DeliverySize size) {
    *delivery = {};
    const std::uint64_t copy_began_ms = position_.copy_from ? position_.copy_began_ms : 0;
    const bool is_copy = position_.owes_clear || position_.copy_from;
    const Result<bool> has_read = co_await read(delivery, size);
    if (!has_read.ok() || keyspace_->is_dropped()) {
        co_return explain(has_read.ok() ? keyspace_->check_not_dropped() : has_read.status());
    }
    raise_versions(position_, is_copy, delivery->events);
    // The other site may have forgotten the deletes that beat such old changes (rule 6).
    if (is_for_link() && !planted_bug(bugs::kLinkSkipsRejoin)) {
        const auto is_too_old = [this](std::uint64_t age_ms) {
            return std::chrono::milliseconds(age_ms) > definition_.hold;
        };
        const auto is_old_change = [&](const Event& event) {
            return event.is_last_of_batch &&
                   is_too_old(kv_.age_ms(*keyspace_, event.key, event.record.version));
        };
        if (copy_began_ms != 0 ? is_too_old(std::max(kv_.now_ms(), copy_began_ms) - copy_began_ms)
                               : std::ranges::any_of(delivery->events, is_old_change)) {
            co_return Status(Code::kCompacted,
                             "it is more than " + format_duration(definition_.hold) + " behind");
        }
    }
    co_return has_read;
}

async::Task<Result<bool>> Reader::read(Delivery* delivery, DeliverySize size) {
    if (std::exchange(position_.owes_clear, false)) {
        add_event({.type = Event::Type::kClear,
                   .is_last_of_batch = true,
                   .key = range_.from,
                   .end = range_.to},
                  *delivery);
        if (definition_.has_element_changes) {
            delivery->events.back().part = 0;
        }
        co_return true;
    }
    if (position_.copy_from || !position_.differences.empty()) {
        size.events =
            definition_.has_whole_collections ? std::min(size.events, kWholeKeysMax) : size.events;
        size.events = position_.element_rank != 0 ? 1 : size.events;
        auto reading =
            position_.copy_from ? read_copy(delivery, size) : read_difference(delivery, size);
        KVSTORE_CO_TRY_OK(co_await std::move(reading));
        end_batch(*delivery);
        co_return true;
    }
    if (watch_ == nullptr) {
        KVSTORE_CO_TRY_OK(co_await open_watch());
    }
    KVSTORE_CO_TRY(const bool has_read, read_changes(*delivery, size));
    for (Event& event : delivery->events) {
        if (definition_.has_whole_collections && is_collection_put(event)) {
            KVSTORE_CO_TRY_OK(co_await add_items(&event, event.record.mod_revision, delivery));
        }
    }
    co_return has_read;
}

// ---- ranges ----

void Reader::add_state(const KeyState& state, Event::Type type, ShardId shard, Delivery& to) const {
    Event event{.type = type, .shard = shard, .key = state.key, .stamp = state.stamp(site_)};
    if (!is_for_link() && (!state.stored || state.stored->revision != state.changed_at())) {
        event.stamp.reset();
    }
    if (is_for_link() ? !event.stamp : !state.record) {
        return;
    }
    if (is_for_link() && event.stamp->is_deleted) {
        event.type = Event::Type::kDelete;
        event.record.version = state.stored_at;
    } else {
        event.record = *state.record;
        event.record.value = state.value;
    }
    event.record.mod_revision = state.changed_at();
    add_event(std::move(event), to);
}

async::Task<Status> Reader::read_copy(Delivery* delivery, DeliverySize size) {
    const Bytes from = std::max(position_.copy_from.value_or(Bytes()), range_.from);
    KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
    KVSTORE_CO_TRY(const std::vector<kv::ShardAt> shards,
                   kv::shards_at(*keyspace_, position_.changes, from, from + '\0', kv_.options()));
    if (shards.size() != 1 || (!range_.to.empty() && from >= range_.to)) {
        co_return Status(Code::kInvalidArgument, "the position is not of this feed");
    }
    KVSTORE_CO_TRY(const kv::Position::Place place, Result(shards.front().place));
    KeyQuery query{.from = from,
                   .to = range_.to,
                   .has_stamps = is_for_link(),
                   .limit = size.events,
                   .bytes_max = size.bytes};
    KVSTORE_CO_TRY(
        KeyPage read,
        co_await read_keys(&kv_, shards.front().shard, place.revision, std::move(query)));
    const auto page = std::make_shared<const KeyPage>(std::move(read));
    delivery->kept.push_back(page);
    for (const KeyState& state : page->keys) {
        add_state(state, Event::Type::kCopy, page->shard, *delivery);
        if (definition_.has_whole_collections && is_collection_put(delivery->events.back())) {
            KVSTORE_CO_TRY_OK(
                co_await add_items(&delivery->events.back(), page->revision, delivery));
        }
    }
    KVSTORE_CO_TRY(position_.copy_from,
                   co_await add_elements(page->revision, page->next, delivery, size));
    delivery->copied = {.from = from, .to = position_.copy_from.value_or(range_.to)};
    delivery->copied_at = page->revision;
    if (!position_.copy_from) {
        position_.copy_began_ms = 0;
        end_batch(*delivery);
        add_event({.type = Event::Type::kCopied}, *delivery);
    }
    co_return Status();
}

async::Task<Status> Reader::read_difference(Delivery* delivery, DeliverySize size) {
    const Difference difference = position_.differences.front();
    KVSTORE_CO_TRY(const kv::ShardHandle shard, find_shard(kv_, difference.shard));
    // A reader may bring any position, but has the permission only for the feed's range.
    if (shard->keyspace_name() != definition_.keyspace || !shard->is_in_range(difference.from) ||
        !difference.from.starts_with(definition_.prefix) ||
        difference.to != shard->end_of(range_.to)) {
        co_return Status(Code::kInvalidArgument, "the position is not of this feed");
    }
    if (std::ranges::count(position_.replaced_in, difference.shard) != 0) {
        co_return co_await read_replacements(shard, delivery, size);
    }
    KeyQuery query{.from = difference.from,
                   .to = difference.to,
                   .records = KeyQuery::Records::kWithoutValues,
                   .limit = kEarlierPageSize.events,
                   .bytes_max = kEarlierPageSize.bytes};
    KeySlice before;
    // For a link, the tombstones name the deleted keys.
    if (!is_for_link()) {
        if (earlier_ == nullptr || earlier_->next == difference.from) {
            const Revision earlier(difference.revision.value() - 1);
            KVSTORE_CO_TRY(KeyPage page, co_await read_keys(&kv_, shard, earlier, query));
            earlier_ = std::make_shared<const KeyPage>(std::move(page));
        }
        before = slice_of(*earlier_, difference.from, size);
    }
    query = {.from = difference.from,
             .to = before.next.value_or(difference.to),
             .has_stamps = is_for_link(),
             .limit = size.events,
             .bytes_max = size.bytes};
    const auto after = std::make_shared<KeyPage>();
    KVSTORE_CO_TRY(*after, co_await read_keys(&kv_, shard, difference.revision, query));
    delivery->kept = {earlier_, after};
    for (const KeyState& old : before.keys) {
        if ((!after->next || old.key < *after->next) &&
            !std::ranges::binary_search(after->keys, old.key, {}, &KeyState::key)) {
            Event gone{.type = Event::Type::kDelete, .shard = shard->id(), .key = old.key};
            gone.record.mod_revision = difference.revision;
            const Version last = old.record.value_or(mvcc::Record()).version;
            gone.record.version = Version(std::max(difference.version, last.raw() + 1));
            add_event(std::move(gone), *delivery);
        }
    }
    for (const KeyState& state : after->keys) {
        if (state.changed_at() == difference.revision) {
            add_state(state, Event::Type::kPut, shard->id(), *delivery);
            if (definition_.has_whole_collections && is_collection_put(delivery->events.back())) {
                KVSTORE_CO_TRY_OK(
                    co_await add_items(&delivery->events.back(), after->revision, delivery));
            }
        }
    }
    std::optional<Bytes> next = after->next ? after->next : before.next;
    KVSTORE_CO_TRY(next, co_await add_elements(after->revision, next, delivery, size));
    advance_difference(next);
    co_return Status();
}

async::Task<Status> Reader::read_replacements(kv::ShardHandle shard,
                                              Delivery* delivery,
                                              DeliverySize size) {
    const Difference difference = position_.differences.front();
    if (replaced_ == nullptr) {
        KVSTORE_CO_TRY(replaced_,
                       co_await read_replaced(&kv_, std::move(shard), &difference, range_));
    }
    delivery->kept.push_back(replaced_);
    auto put =
        std::ranges::lower_bound(replaced_->events, ByteView(difference.from), {}, &Event::key);
    for (; put != replaced_->events.end() && delivery->events.size() < size.events; ++put) {
        add_event(*put, *delivery);
    }
    std::optional<Bytes> next;
    if (put != replaced_->events.end()) {
        next = put->key;
    }
    KVSTORE_CO_TRY(next, co_await add_elements(difference.revision, next, delivery, size));
    advance_difference(next);
    co_return Status();
}

void Reader::advance_difference(const std::optional<Bytes>& next) {
    if (next) {
        position_.differences.front().from = *next;
        return;
    }
    std::erase(position_.replaced_in, position_.differences.front().shard);
    position_.differences.erase(position_.differences.begin());
    earlier_ = nullptr;
    replaced_ = nullptr;
}

async::Task<Result<std::optional<Bytes>>> Reader::add_elements(Revision revision,
                                                               std::optional<Bytes> next,
                                                               Delivery* delivery,
                                                               DeliverySize size) {
    if (!definition_.has_element_changes) {
        co_return next;
    }
    KVSTORE_CO_TRY(std::optional<Bytes> stop,
                   co_await expand_states(&kv_, revision, delivery, size, &position_.element_rank));
    co_return stop ? std::move(stop) : std::move(next);
}

async::Task<Status> Reader::add_items(Event* event, Revision revision, Delivery* delivery) {
    if (delivery->bytes < kDeliveryBytesMax) {
        KVSTORE_CO_TRY(event->items, co_await read_items(&kv_, event, revision));
    }
    event->are_items_omitted = event->items.empty();
    delivery->bytes += event->items.size();
    co_return Status();
}

// ---- changes ----

void Reader::find_differences(const kv::WatchBatch& batch) {
    for (const kv::WatchEvent& event : batch.events) {
        const bool is_needed =
            event.kind == ChangeKind::kTooMany ||
            (event.kind == ChangeKind::kClear && (definition_.expands_clear || is_for_link())) ||
            (event.kind == ChangeKind::kStampsOmitted && is_for_link());
        if (is_needed &&
            std::ranges::count(position_.differences, event.shard, &Difference::shard) == 0) {
            position_.differences.push_back({.shard = event.shard,
                                             .revision = event.record.mod_revision,
                                             .from = Bytes(event.key),
                                             .to = Bytes(event.end),
                                             .version = event.record.version.raw()});
        }
    }
}

// A stamp row follows the change of its key, unless it is a tombstone that has replaced nothing.
void Reader::add_stamp(const kv::WatchEvent& row, Delivery& delivery) const {
    std::optional<mvcc::StoredStamp> stored =
        mvcc::decode_stamp(row.record.value, row.record.mod_revision);
    Event* const last = delivery.events.empty() ? nullptr : &delivery.events.back();
    const bool follows =
        last != nullptr && !last->is_last_of_batch && !last->stamp && last->key == row.key;
    if (!stored || stored->is_renewed()) {
        return;
    }
    if (follows) {
        last->stamp = std::move(stored->stamp);
    } else if (is_for_link() && stored->stamp.is_deleted) {
        Event tombstone{.type = Event::Type::kDelete, .shard = row.shard, .key = row.key};
        tombstone.record.version = row.record.version;
        tombstone.record.mod_revision = row.record.mod_revision;
        tombstone.stamp = std::move(stored->stamp);
        add_event(std::move(tombstone), delivery);
    }
}

void Reader::add_batch(const kv::WatchBatch& batch, Delivery& delivery) const {
    const std::size_t first = delivery.events.size();
    for (const kv::WatchEvent& event : batch.events) {
        if (event.kind == ChangeKind::kStampsOmitted || event.page.id != 0 ||
            std::ranges::count(position_.differences, event.shard, &Difference::shard) != 0) {
            continue;
        }
        if (event.kind == ChangeKind::kStamp) {
            add_stamp(event, delivery);
            continue;
        }
        add_event({.type = type_of(event.kind),
                   .shard = event.shard,
                   .key = event.key,
                   .end = event.end,
                   .record = event.record},
                  delivery);
    }
    if (is_for_link()) {
        const auto begin = delivery.events.begin() + static_cast<std::ptrdiff_t>(first);
        const auto stays_here = [](const Event& event) {
            return !event.stamp;
        };
        delivery.events.erase(std::remove_if(begin, delivery.events.end(), stays_here),
                              delivery.events.end());
    }
    end_batch(delivery);
    keep_bytes(batch, delivery);
}

Status Reader::add_element_changes(const kv::WatchBatch& batch, Delivery& delivery) {
    for (auto first = batch.events.begin(); first != batch.events.end();) {
        const ShardId id = first->shard;
        const auto end = std::find_if(
            first, batch.events.end(), [id](const auto& each) { return each.shard != id; });
        const std::span<const kv::WatchEvent> changes(std::exchange(first, end), end);
        if (std::ranges::count(position_.differences, id, &Difference::shard) != 0) {
            continue;
        }
        KVSTORE_TRY(RevisionEvents made, to_element_events(changes, kv_.now_ms()));
        for (Event& event : made.events) {
            add_event(std::move(event), delivery);
        }
        if (!made.replaced.empty()) {
            KVSTORE_TRY(const kv::ShardHandle shard, find_shard(kv_, id));
            const Event& put = made.replaced.front();
            position_.replaced_in.push_back(id);
            position_.differences.push_back({.shard = id,
                                             .revision = put.record.mod_revision,
                                             .from = Bytes(put.key),
                                             .to = Bytes(shard->end_of(range_.to)),
                                             .version = put.record.version.raw()});
        }
    }
    end_batch(delivery);
    keep_bytes(batch, delivery);
    return {};
}

Result<bool> Reader::read_changes(Delivery& delivery, DeliverySize size) {
    // A page is held whole, however few of its changes are in the range.
    constexpr std::size_t kKeptPagesMax = 16;
    kv::WatchBatch batch;
    std::size_t collections = 0;
    std::size_t batches = 0;
    for (; batches < size.events && delivery.events.size() < size.events &&
           delivery.bytes < size.bytes && delivery.kept.size() < kKeptPagesMax &&
           collections < kWholeKeysMax && position_.differences.empty();
         ++batches) {
        const Result<bool> taken = watch_->take(batch);
        // An error is final, so the next call reports it again.
        if (batches == 0) {
            KVSTORE_TRY_OK(taken.status());
        }
        if (!taken.ok() || !*taken) {
            break;
        }
        const std::size_t first = delivery.events.size();
        // The loop ends with a difference, so a mark never overtakes one.
        delivery.has_caught_up = delivery.has_caught_up || batch.mark.has_value();
        delivery.complete_ms = batch.mark ? std::exchange(goal_ms_, 0) : delivery.complete_ms;
        find_differences(batch);
        if (definition_.has_element_changes) {
            KVSTORE_TRY_OK(add_element_changes(batch, delivery));
        } else {
            add_batch(batch, delivery);
        }
        // Staged pages are read at this batch, also when it is delivered again.
        if (reads_pages_ && add_page_changes(batch, first, delivery)) {
            return true;
        }
        for (std::size_t i = first; definition_.has_whole_collections && i < delivery.events.size();
             ++i) {
            collections += is_collection_put(delivery.events[i]) ? 1U : 0U;
        }
    }
    return batches > 0;
}

}  // namespace kvstore::feeds
