#include "kv/watch/watch.h"

#include <utility>

#include "base/landmark.h"
#include "kv/planted_bugs.h"
#include "kv/shard/replica_requests.h"
#include "kv/types/lineage.h"
#include "kv/watch/internal/tail.h"
#include "txn/mark.h"

namespace kvstore::kv {
namespace {

using Changes = std::span<const mvcc::Change>;
using ChangeKind = mvcc::Change::Kind;

// Changes that one take() looks at without finding anything.
constexpr std::size_t kWatchWorkMax = 4096;
// A feed reads a larger command from the keys, in pieces, so that many feeds do not each copy it.
constexpr std::size_t kFeedChangesMax = 100'000;
constexpr Duration kMapPause = std::chrono::milliseconds(20);

std::optional<mvcc::Record> record_at(Revision revision) {
    mvcc::Record record;
    record.mod_revision = revision;
    return record;
}

// 0 if the history does not have it, as for a very large command.
Version version_of(Changes revision) {
    for (const mvcc::Change& change : revision) {
        if (change.kind != ChangeKind::kMark && change.kind != ChangeKind::kTooMany &&
            change.kind != ChangeKind::kStampsOmitted) {
            return mvcc::decode_record(change.stored_record).value_or(mvcc::Record()).version;
        }
    }
    return {};
}

// A watch's way through one shard.
struct Cursor;

// Another part of the transaction at which a cursor stands.
struct OtherPart {
    Cursor* cursor = nullptr;
    Revision before;
    PagePtr page{};  // null: not found yet
    Revision revision{};
};

struct Gathering {
    Bytes mark;
    std::vector<OtherPart> others;
    std::optional<TailReader> seeker;  // for the first that is not found
};

struct Cursor {
    Cursor(std::shared_ptr<Tail> tail, Interest& interest, const Position::Place& place)
        : reader(std::move(tail), interest, place.revision),
          early(place.early.begin(), place.early.end()) {}

    [[nodiscard]] const KeyspaceShard& shard() const { return reader.tail()->shard(); }
    // Its shard is a closed parent, and all its changes are passed.
    [[nodiscard]] bool is_finished() const {
        const std::optional<Revision>& last = shard().resharding().closed_at;
        return last && (reader.passed() >= *last || planted_bug(bugs::kSplitWatchSkipsParent));
    }
    void pass(Revision revision) {
        reader.pass(revision);
        early.erase(early.begin(), early.upper_bound(revision));
        gathering.reset();
        next_version.reset();
    }

    TailReader reader;
    std::optional<Version> next_version;  // of the revision that it is to send next, if known
    std::set<Revision> early;
    std::unique_ptr<Gathering> gathering;
};

// A transaction over shards is sent when one cursor comes to a part of it. The other parts are
// looked up ahead of their cursors, and sent once those have passed the earlier changes of the same
// keys. Whatever a cursor waits for was decided before its own transaction, so waits form no circle.
class MergedWatch final : public Watch {
public:
    MergedWatch(Watches& watches, CoreContext& core, KeyspaceHandle keyspace, Interest interest)
        : watches_(watches),
          clock_(core.env().clock),
          keyspace_(std::move(keyspace)),
          blank_(Position::in(*keyspace_, core.options())),
          interest_(std::move(interest)),
          timer_(clock_) {}

    // `newest` is a revision that the shard is known to have.
    void add_cursor(const ShardHandle& shard, Revision newest, const Position::Place& place) {
        std::shared_ptr<Tail> tail = watches_.tail_of(shard, newest, interest_);
        cursors_.push_back(std::make_unique<Cursor>(std::move(tail), interest_, place));
    }

    Result<bool> take(WatchBatch& batch) override {
        batch.clear();
        KVSTORE_TRY_OK(failure_);
        work_ = 0;
        for (bool has_moved = true; has_moved;) {
            failure_ = enter_children();
            KVSTORE_TRY_OK(failure_);
            if (take_mark(batch)) {
                return true;
            }
            const Result<bool> moved =
                interest_.shows_pages ? advance_oldest(batch) : advance_in_turn(batch);
            failure_ = moved.status();
            KVSTORE_TRY_OK(failure_);
            if (!batch.events.empty()) {
                return true;
            }
            has_moved = *moved;
            if (work_ >= kWatchWorkMax) {
                interest_.on_ready();
                break;
            }
        }
        return false;
    }

    [[nodiscard]] Position position() const override {
        Position position = blank_;
        for (const auto& cursor : cursors_) {
            const Revision passed = cursor->reader.passed();
            position.places.push_back({.shard = cursor->shard().id(), .revision = passed});
            if (!planted_bug(bugs::kWatchDropsEarlyNote)) {
                position.places.back().early.assign(cursor->early.upper_bound(passed),
                                                    cursor->early.end());
            }
        }
        return position;
    }

    void add_mark(Position goal, std::uint64_t number) override {
        goals_.emplace_back(std::move(goal), number);
        for (const auto& cursor : cursors_) {
            cursor->reader.stop_waiting();  // a sleeper would pass the goal unawares
        }
    }

private:
    bool take_mark(WatchBatch& batch) {
        if (goals_.empty()) {
            return false;
        }
        for (const Position::Place& place : goals_.front().first.places) {
            const Cursor* const cursor = find_cursor(place.shard);
            if ((cursor != nullptr ? cursor->reader.passed() < place.revision
                                   : is_ahead(place.shard)) &&
                !planted_bug(bugs::kWatchMarkOvertakesEvent)) {
                return false;
            }
        }
        batch.mark = goals_.front().second;
        goals_.erase(goals_.begin());
        return true;
    }

    [[nodiscard]] Cursor* find_cursor(ShardId shard) const {
        const auto found = std::ranges::find(
            cursors_, shard, [](const auto& cursor) { return cursor->shard().id(); });
        return found != cursors_.end() ? found->get() : nullptr;
    }

    [[nodiscard]] bool is_in_range(ByteView from, ByteView to) const {
        return overlaps(interest_.from, interest_.to, from, to);
    }

    // Whether a shard without a cursor may get one. Of two shards with a key in common, the one with
    // the higher id is the descendant.
    [[nodiscard]] bool is_ahead(ShardId id) const {
        if (!keyspace_->may_have_split() || keyspace_->is_too_new(id)) {
            return keyspace_->may_have_split();
        }
        const auto open = std::ranges::find(keyspace_->shards(), id, &KeyspaceShard::id);
        const ShardHandle shard =
            open != keyspace_->shards().end() ? *open : keyspace_->find_closed(id);
        return shard != nullptr && std::ranges::any_of(cursors_, [&](const auto& cursor) {
                   return cursor->shard().id() < id &&
                          overlaps(cursor->shard().first_of(interest_.from),
                                   cursor->shard().end_of(interest_.to),
                                   shard->range_start(),
                                   shard->range_end());
               });
    }

    // Replaces finished cursors by those of their children, once all parents of these are finished.
    Status enter_children() {
        for (std::size_t at = 0; keyspace_->may_have_split() && at < cursors_.size();) {
            KVSTORE_TRY(
                const bool has_entered,
                cursors_[at]->is_finished() ? enter_children_of(cursors_[at]->shard()) : false);
            at = has_entered ? 0 : at + 1;
        }
        return {};
    }

    Result<bool> enter_children_of(const KeyspaceShard& parent) {
        KVSTORE_TRY_OK(keyspace_->check_not_dropped());
        std::vector<ShardHandle> children = keyspace_->all_shards();
        std::erase_if(children, [&](const ShardHandle& shard) {
            const auto& parents = shard->resharding().parents;
            return !is_in_range(shard->range_start(), shard->range_end()) ||
                   std::ranges::find(parents, parent.id(), &cluster::ShardParent::id) ==
                       parents.end();
        });
        std::ranges::sort(children, {}, &KeyspaceShard::id);
        const ByteView end = parent.end_of(interest_.to);
        if (children.empty() || !children.front()->is_in_range(parent.first_of(interest_.from)) ||
            children.back()->end_of(end) != end) {
            return parent_removed_status();
        }
        std::set<ShardId> finished;
        for (const cluster::ShardParent& each : children.front()->resharding().parents) {
            const Cursor* const cursor = find_cursor(each.id);
            if (is_in_range(each.range_start, each.range_end) &&
                (cursor == nullptr || !cursor->is_finished()) &&
                !planted_bug(bugs::kMergeWatchEntersEarly)) {
                return false;
            }
            finished.insert(each.id);
        }
        for (const auto& cursor : cursors_) {
            cursor->gathering.reset();  // it may point to a parent's cursor
        }
        std::erase_if(cursors_,
                      [&](const auto& cursor) { return finished.contains(cursor->shard().id()); });
        for (const ShardHandle& child : children) {
            const Revision first = child->resharding().first_revision();
            add_cursor(child, first, {.shard = child->id(), .revision = first});
        }
        return true;
    }

    [[nodiscard]] bool is_wanted(const mvcc::Change& change) const {
        if (change.cause == mvcc::Change::Cause::kDeletedPages && !interest_.shows_deleted_pages) {
            return false;
        }
        switch (change.kind) {
            case ChangeKind::kMark: return false;
            case ChangeKind::kClear: return true;
            case ChangeKind::kStamp: return interest_.is_for_feed && interest_.has(change.key);
            case ChangeKind::kElements:
                return interest_.shows_elements && interest_.has(change.key);
            case ChangeKind::kStampsOmitted: return interest_.is_for_feed;
            case ChangeKind::kTooMany:
                return change.stored_record >= interest_.from &&
                       (interest_.to.empty() || change.key < interest_.to);
            default: return interest_.has(change.key);
        }
    }
    [[nodiscard]] bool is_to_send(const Cursor& cursor, Changes revision) const {
        return !cursor.early.contains(revision.front().revision) &&
               std::ranges::any_of(revision,
                                   [this](const auto& change) { return is_wanted(change); });
    }

    // The revision of the next mark, if the cursor has not reached it.
    [[nodiscard]] std::optional<Revision> goal_of(const Cursor& cursor) const {
        if (goals_.empty()) {
            return std::nullopt;
        }
        const auto& places = goals_.front().first.places;
        const auto place = std::ranges::find(places, cursor.shard().id(), &Position::Place::shard);
        return place != places.end() && place->revision > cursor.reader.passed()
                   ? std::optional(place->revision)
                   : std::nullopt;
    }

    // Both stop once `batch` has events. Returns: whether a cursor has moved.
    Result<bool> advance_in_turn(WatchBatch& batch) {
        bool has_moved = false;
        for (std::size_t left = cursors_.size(); left > 0 && batch.events.empty(); --left) {
            Cursor& cursor = *cursors_[turn_++ % cursors_.size()];
            const Revision before = cursor.reader.passed();
            KVSTORE_TRY_OK(advance(cursor, batch));
            has_moved = has_moved || cursor.reader.passed() != before;
        }
        return has_moved;
    }

    Result<bool> advance_oldest(WatchBatch& batch) {
        bool has_moved = false;
        bool has_skipped = false;
        bool is_lagging = false;
        std::vector<Cursor*> ready;
        for (const auto& cursor : cursors_) {
            const Revision before = cursor->reader.passed();
            if (!cursor->next_version) {
                KVSTORE_TRY(const PagePtr page, pass_unwanted(*cursor));
                if (page == nullptr) {
                    has_moved = has_moved || cursor->reader.passed() != before;
                    // A new tail, as that of a child, has not learned yet how far its shard is.
                    is_lagging =
                        is_lagging || cursor->reader.is_lagging() || goal_of(*cursor).has_value();
                    continue;
                }
                cursor->next_version = version_of(page->of(cursor->reader.passed().next()));
                has_skipped = has_skipped || cursor->reader.passed() != before;
            }
            ready.push_back(cursor.get());
        }
        // A transaction may need the others to move first, unless it only seeks its parts.
        for (bool goes_on = !has_moved && !is_lagging; goes_on && !ready.empty();) {
            const auto oldest = std::ranges::min_element(ready, {}, &Cursor::next_version);
            Cursor& cursor = **oldest;
            ready.erase(oldest);
            KVSTORE_TRY_OK(advance(cursor, batch));
            has_moved = !cursor.next_version;
            goes_on = !has_moved && !cursor.reader.is_lagging() &&
                      (cursor.gathering == nullptr || !cursor.gathering->seeker);
        }
        return has_moved || has_skipped;
    }

    // Fills `batch` with the cursor's next revision that is wanted, if it has one at hand.
    Status advance(Cursor& cursor, WatchBatch& batch) {
        KVSTORE_TRY(const PagePtr page, pass_unwanted(cursor));
        return page != nullptr ? send(cursor, page, page->of(cursor.reader.passed().next()), batch)
                               : Status();
    }

    // Stops at the end of a page or at a mark.
    // Returns: the page with the next revision, if that is to be sent; else null.
    Result<PagePtr> pass_unwanted(Cursor& cursor) {
        using enum TailReader::Wakes;
        if (cursor.is_finished()) {
            return PagePtr();
        }
        KVSTORE_TRY(PagePtr page,
                    cursor.reader.next_page(goals_.empty() ? kForItsKeys : kForAnything));
        if (page == nullptr) {
            return page;
        }
        const std::optional<Revision> goal = cursors_.size() == 1 ? goal_of(cursor) : std::nullopt;
        for (Changes rest = page->from(cursor.reader.passed().next()); !rest.empty();) {
            if (goal && rest.front().revision > *goal) {
                cursor.pass(*goal);
                break;
            }
            const Changes revision = page->of(rest.front().revision);
            if (is_to_send(cursor, revision)) {
                return page;
            }
            cursor.pass(revision.front().revision);
            rest = rest.subspan(revision.size());
            work_ += revision.size();
        }
        return PagePtr();
    }

    Status send(Cursor& cursor, const PagePtr& page, Changes revision, WatchBatch& batch) {
        std::vector<OtherPart> others;
        if (revision.front().kind == ChangeKind::kMark && cursors_.size() > 1 &&
            !planted_bug(bugs::kWatchSplitsTransaction)) {
            KVSTORE_TRY(const bool is_whole, gather(cursor, revision.front().stored_record));
            if (!is_whole) {
                return {};
            }
            others = std::move(cursor.gathering->others);
        }
        KVSTORE_TRY_OK(add_events(cursor, page, revision, batch));
        for (const OtherPart& other : others) {
            KVSTORE_TRY_OK(
                add_events(*other.cursor, other.page, other.page->of(other.revision), batch));
        }
        cursor.pass(revision.front().revision);
        for (const OtherPart& other : others) {
            if (other.cursor->reader.passed().next() == other.revision) {
                other.cursor->pass(other.revision);
            } else {
                reach(Landmark::kPartSentEarly);
                other.cursor->early.insert(other.revision);
            }
        }
        return {};
    }

    // Returns: whether the cursor's gathering has all other parts that are to be sent, and it is
    //          their turn.
    Result<bool> gather(Cursor& cursor, const Bytes& encoded) {
        if (cursor.gathering == nullptr) {
            const std::optional<txn::Mark> mark = txn::decode_mark(encoded);
            if (!mark) {
                return Status(Code::kCorruption,
                              "the history has an unreadable transaction marker");
            }
            const auto is_to_come = [this](const txn::Mark::Part& part) {
                const Cursor* const other = find_cursor(part.shard);
                if (other == nullptr) {
                    return (part.changes || interest_.shows_pages) && is_ahead(part.shard);
                }
                return !part.changes && interest_.shows_pages &&
                       other->reader.passed() < part.before;
            };
            if (std::ranges::any_of(mark->parts, is_to_come) &&
                !planted_bug(bugs::kSplitWatchIgnoresChild)) {
                // No tail reports that a new map has shown the shard to be outside the range, or
                // that it has passed changes of other keys.
                timer_.start(clock_.now() + kMapPause, [this] { interest_.on_ready(); });
                return false;
            }
            cursor.gathering = std::make_unique<Gathering>();
            txn::put_id(cursor.gathering->mark, mark->id);
            for (const txn::Mark::Part& part : mark->parts) {
                Cursor* const other = part.changes ? find_cursor(part.shard) : nullptr;
                if (other != nullptr && other != &cursor) {
                    cursor.gathering->others.push_back({.cursor = other, .before = part.before});
                }
            }
        }
        Gathering& gathering = *cursor.gathering;
        for (OtherPart& other : gathering.others) {
            KVSTORE_TRY(const bool is_found, other.page != nullptr ? true : seek(gathering, other));
            if (!is_found) {
                return false;
            }
        }
        std::erase_if(gathering.others, [this](const OtherPart& other) {
            return other.revision <= other.cursor->reader.passed() ||
                   !is_to_send(*other.cursor, other.page->of(other.revision));
        });
        return std::ranges::all_of(gathering.others, [](const OtherPart& other) {
            return other.cursor->reader.passed() >= other.before;
        });
    }

    // The part is there, or will be: its transaction is committed.
    Result<bool> seek(Gathering& gathering, OtherPart& other) {
        if (!gathering.seeker) {
            gathering.seeker.emplace(other.cursor->reader.tail(), interest_, other.before);
        }
        TailReader& seeker = *gathering.seeker;
        while (work_ < kWatchWorkMax) {
            KVSTORE_TRY(const PagePtr page, seeker.next_page(TailReader::Wakes::kForAnything));
            if (page == nullptr) {
                break;
            }
            for (const mvcc::Change& change : page->from(seeker.passed().next())) {
                ++work_;
                if (change.kind == ChangeKind::kMark &&
                    change.stored_record.starts_with(gathering.mark)) {
                    other.page = page;
                    other.revision = change.revision;
                    gathering.seeker.reset();
                    return true;
                }
            }
            seeker.pass(page->last());
        }
        return false;
    }

    Status add_events(const Cursor& cursor,
                      const PagePtr& page,
                      Changes revision,
                      WatchBatch& batch) {
        const KeyspaceShard& shard = cursor.shard();
        batch.kept.push_back(page);
        const auto counts = [this](const mvcc::Change& change) {
            return is_wanted(change) && change.kind != ChangeKind::kElements;
        };
        mvcc::Change summary{.kind = ChangeKind::kTooMany,
                             .revision = revision.front().revision,
                             .key = {},
                             .stored_record = {}};
        if (interest_.is_for_feed && revision.size() > kFeedChangesMax &&
            std::cmp_greater(std::ranges::count_if(revision, counts), kFeedChangesMax)) {
            summary.stored_record = interest_.from;
            revision = {&summary, 1};
        }
        for (const mvcc::Change& change : revision) {
            if (!is_wanted(change)) {
                continue;
            }
            const bool is_too_large =
                change.kind == ChangeKind::kTooMany || change.kind == ChangeKind::kStampsOmitted;
            if (is_too_large && !interest_.is_for_feed) {
                return {Code::kCompacted,
                        "one command changed more than a watch can send; read the keys again"};
            }
            const std::optional<mvcc::Record> record =
                is_too_large ? record_at(change.revision)
                             : mvcc::decode_record(change.stored_record);
            const auto previous = mvcc::decode_record(change.previous);
            if (!record || (!previous && !change.previous.empty())) {
                return {Code::kCorruption, "the history has an unreadable record"};
            }
            WatchEvent& event = batch.events.emplace_back(WatchEvent{.kind = change.kind,
                                                                     .cause = change.cause,
                                                                     .shard = shard.id(),
                                                                     .key = change.key,
                                                                     .record = *record,
                                                                     .previous = previous,
                                                                     .page = change.page});
            if (change.kind == ChangeKind::kClear || is_too_large) {
                const auto bounds = std::make_shared<const std::pair<Bytes, Bytes>>(
                    shard.first_of(interest_.from), shard.end_of(interest_.to));
                event.key = bounds->first;
                event.end = bounds->second;
                batch.kept.push_back(bounds);
            }
        }
        return {};
    }

    Watches& watches_;
    env::Clock& clock_;
    const KeyspaceHandle keyspace_;
    const Position blank_;  // without places
    Interest interest_;
    env::Timer timer_;
    std::vector<std::unique_ptr<Cursor>> cursors_;
    std::vector<std::pair<Position, std::uint64_t>> goals_;
    std::size_t turn_ = 0;
    std::size_t work_ = 0;
    Status failure_;
};

Status check_watch(const Keyspace& keyspace, const WatchRequest& request) {
    if (keyspace.info().options.history == Duration()) {
        return {Code::kInvalidArgument,
                "keyspace '" + keyspace.info().name +
                    "' keeps no history, which a watch needs; set `history` with `kvstore keyspace "
                    "change`"};
    }
    if (!request.to.empty() && request.from >= request.to) {
        return {Code::kInvalidArgument, "the range of the watch is empty"};
    }
    if (request.position && request.after) {
        return {Code::kInvalidArgument, "give a position or a revision, not both"};
    }
    if (request.after && keyspace.may_have_split() && request.to != request.from + '\0') {
        return {Code::kInvalidArgument,
                "keyspace '" + keyspace.info().name +
                    "' may split into several shards, each with its own revisions; start the watch "
                    "of a range from a position"};
    }
    if (request.after && keyspace.overlapping(request.from, request.to).size() > 1) {
        return {
            Code::kInvalidArgument,
            "the range is in several shards, each with its own revisions; start from a position"};
    }
    return {};
}

Status check_place(const Position::Place& place, const ShardRevisions& shard) {
    const std::string named = "revision " + std::to_string(place.revision.value());
    if (place.revision > shard.revision) {
        return {
            Code::kFutureRevision,
            named + " does not exist yet; the latest is " + std::to_string(shard.revision.value())};
    }
    if (place.revision < shard.compacted) {
        return {Code::kCompacted,
                "the changes after " + named + " are no longer retained, only those after " +
                    std::to_string(shard.compacted.value()) + "; read the keys again"};
    }
    return {};
}

}  // namespace

std::shared_ptr<Tail> Watches::tail_of(const ShardHandle& shard,
                                       Revision revision,
                                       const Interest& interest) {
    std::erase_if(tails_, [](const auto& each) { return each.second.expired(); });
    std::weak_ptr<Tail>& known = tails_[{shard->id(), interest.previous, interest.shows_pages}];
    std::shared_ptr<Tail> tail = known.lock();
    if (tail == nullptr || !tail->is_wanted()) {
        tail = std::make_shared<Tail>(reader_, shard, revision, interest);
        known = tail;
    }
    return tail;
}

// Where one cursor begins.
struct Watches::Start {
    ShardHandle shard;
    Position::Place place;
    Revision newest;  // that the shard is known to have
};

async::Task<Result<std::vector<Watches::Start>>> Watches::find_starts(const CallContext* context,
                                                                      KeyspaceHandle keyspace,
                                                                      const WatchRequest* request) {
    if (request->known && request->after && !keyspace->may_have_several_shards()) {
        const ShardHandle& only = keyspace->shards().front();
        const Start start{.shard = only,
                          .place = {.shard = only->id(), .revision = *request->after},
                          .newest = *request->known};
        co_return std::vector<Start>(1, start);
    }
    Position start = request->position.value_or(Position::in(*keyspace, core_.options()));
    if (request->after) {
        // Revision 0 is not "the newest" here.
        Revision after = std::max(*request->after, Revision(1));
        KVSTORE_CO_TRY(const ShardHandle shard,
                       shard_at_revision(*keyspace, request->from, &after));
        const bool is_first =
            *request->after == Revision() && shard->resharding().first_revision() == Revision();
        start.places.push_back({.shard = shard->id(), .revision = is_first ? Revision() : after});
    } else if (!request->position) {
        KVSTORE_CO_TRY(start,
                       co_await snapshots_.take(*context, keyspace, request->from, request->to));
        KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    }
    KVSTORE_CO_TRY(const auto shards,
                   shards_at(*keyspace, start, request->from, request->to, core_.options()));
    std::vector<ShardRevisions> now;
    if (request->position || request->after) {
        std::vector<ShardHandle> asked;
        std::ranges::transform(shards, std::back_inserter(asked), &ShardAt::shard);
        const auto retained = GetRevisions::even_if_closed(*asked.at(0));
        KVSTORE_CO_TRY(
            now, co_await reader_.read_all(internal_call(context->deadline), asked, retained));
    }
    std::vector<Start> starts;
    for (std::size_t i = 0; i < shards.size(); ++i) {
        KVSTORE_CO_TRY(Position::Place place, Result<Position::Place>(shards[i].place));
        // This core may not know yet that the revision is of a child.
        if (!now.empty() && place.revision > now[i].revision && keyspace->may_have_split()) {
            const auto present = co_await reader_.read(
                internal_call(context->deadline), shards[i].shard, GetRevisions());
            KVSTORE_CO_TRY_OK(shards[i].shard->resharding().is_closed() && !request->after
                                  ? Status()
                                  : present.status());
        }
        KVSTORE_CO_TRY_OK(now.empty() ? Status() : check_place(place, now[i]));
        if (request->position && planted_bug(bugs::kWatchSkipsFirstAfterResume)) {
            place.revision = std::min(place.revision.next(), now[i].revision);
        }
        const Revision newest = now.empty() ? place.revision : now[i].revision;
        starts.push_back({.shard = shards[i].shard, .place = std::move(place), .newest = newest});
    }
    co_return starts;
}

async::Task<Result<std::unique_ptr<Watch>>> Watches::open(CallContext context,
                                                          KeyspaceHandle keyspace,
                                                          WatchRequest request,
                                                          Callback<void()> on_ready) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY(keyspace,
                   co_await core_.keyspaces().begin(&context, keyspace, Capability::kWatches));
    KVSTORE_CO_TRY_OK(check_watch(*keyspace, request));
    const auto attempt = [&] {
        return find_starts(&context, keyspace, &request);
    };
    KVSTORE_CO_TRY(const auto starts,
                   co_await core_.keyspaces().follow_moves(&context, keyspace, attempt));
    Interest interest{.from = std::move(request.from),
                      .to = std::move(request.to),
                      .on_ready = std::move(on_ready),
                      .previous = request.previous,
                      .is_for_feed = request.is_for_feed,
                      .shows_pages = request.shows_pages,
                      .shows_elements = request.shows_elements,
                      .shows_deleted_pages = request.shows_deleted_pages,
                      .needs_strings = request.needs_strings};
    auto watch = std::make_unique<MergedWatch>(*this, core_, keyspace, std::move(interest));
    for (const Start& start : starts) {
        watch->add_cursor(start.shard, start.newest, start.place);
    }
    co_return std::unique_ptr<Watch>(std::move(watch));
}

}  // namespace kvstore::kv
