#include "feeds/link/merger.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "base/parse.h"
#include "feeds/link/link_rows.h"
#include "feeds/link/ordered_copy.h"
#include "feeds/link/sender.h"
#include "feeds/link/two_way_rejoin.h"
#include "feeds/planted_bugs.h"
#include "feeds/read/key_states.h"

namespace kvstore::feeds {
namespace {

// Other writes of the shard wait behind one command.
constexpr std::size_t kCommandOperationsMax = 20'000;
constexpr std::size_t kCommandBytesMax = 8U << 20U;

Status check_chunk(const LinkRecord& link, const Chunk& chunk, std::uint64_t now_ms) {
    const security::KeyRange range = link.definition.range();
    const bool is_inside = chunk.from >= range.from &&
                           (range.to.empty() || (!chunk.to.empty() && chunk.to <= range.to));
    std::uint64_t latest_ms = 0;
    for (const LinkRow& row : chunk.rows) {
        latest_ms = std::max(latest_ms, Version(row.stamp.id.time).milliseconds());
        if (!row.key.starts_with(link.definition.prefix) ||
            (row.kind != mvcc::ValueKind::kString && link.definition.sends())) {
            return {Code::kInvalidArgument, "the other site has sent a key that the link excludes"};
        }
    }
    const bool stages_outside = chunk.order && !chunk.order->staged_pages.empty() &&
                                !chunk.order->cursor.staged.key.starts_with(link.definition.prefix);
    if (!link.definition.receives() || (chunk.is_copy && !is_inside) || stages_outside ||
        (chunk.order && link.definition.sends())) {
        return {Code::kInvalidArgument, "the other site has sent a range that the link excludes"};
    }
    // In a one-way link, only the source's stamps meet.
    const std::chrono::seconds ahead((std::max(latest_ms, now_ms) - now_ms) / 1000);
    if (link.definition.sends() && ahead > link.definition.clock_skew_max) {
        return {Code::kOutOfRange,
                "changes from site '" + link.peer + "' are stamped " + format_duration(ahead) +
                    " ahead of the receiver's clock, and wait; correct the clocks, or accept them "
                    "with `kvstore link resume NAME --clock-skew-max TIME`"};
    }
    return {};
}

// Gathers merges, and writes them with one command for each shard.
class MergeBatch {
public:
    MergeBatch(Shared& shared, const LinkRecord& link, kv::KeyspaceHandle keyspace)
        : shared_(shared), link_(link), keyspace_(std::move(keyspace)) {}

    // `row` lasts until the next flush().
    void add(const LinkRow& row, const std::string& via, std::uint64_t replaced_time) {
        mvcc::LinkStamp stamp = row.stamp;
        stamp.via = via;
        stamp.is_unranked |= !via.empty() && link_.definition.sends() &&
                             link_.peer_level < mvcc::kStampRankLevel &&
                             shared_.kv.level() >= mvcc::kStampRankLevel;
        operations_.push_back(
            mvcc::merge_operation({.key = row.key,
                                   .stamp = stamps_.emplace_back(encode_fields(stamp)),
                                   .kind = row.kind,
                                   .value = row.value,
                                   .expires_at_ms = row.expires_at_ms,
                                   .replaced_time = replaced_time}));
        bytes_ += row.key.size() + row.value.size();
    }
    void add_own(LinkRow row, const std::string& via, std::uint64_t replaced_time) {
        add(rows_.emplace_back(std::move(row)), via, replaced_time);
    }
    [[nodiscard]] bool has_room_for(const LinkRow& row) const {
        return operations_.size() < kCommandOperationsMax &&
               bytes_ + row.value.size() <= kCommandBytesMax;
    }

    async::Task<Status> flush() {
        if (operations_.empty()) {
            co_return Status();
        }
        const kv::CallContext context{.deadline = shared_.kv.deadline_after(kCallTimeout)};
        KVSTORE_CO_TRY(
            const kv::BatchOutcome batch,
            co_await shared_.kv.writes().execute_batch(context, keyspace_, &operations_));
        for (std::size_t i = 0; i < operations_.size(); ++i) {
            KVSTORE_CO_TRY_OK(batch.operations[i].status());
            KVSTORE_CO_TRY_OK(note(operations_[i].key, *batch.operations[i]));
        }
        operations_.clear();
        stamps_.clear();
        rows_.clear();
        bytes_ = 0;
        co_return Status();
    }

    std::vector<LinkRow> answers;

private:
    Status note(ByteView key, const kv::OperationOutcome& outcome) {
        if (outcome.code != Code::kOk) {
            return {Code::kUnavailable,
                    "a shard has refused a merge; the link may have been dropped"};
        }
        if ((outcome.number & mvcc::kMergeConflictFlag) != 0) {
            ++*Shared::count_of(shared_.conflicts, link_.name);
        }
        if (!outcome.text.empty() && link_.definition.sends() &&
            !planted_bug(bugs::kLinkOmitsAnswer)) {
            KVSTORE_TRY(auto tombstone,
                        decode_fields<mvcc::LinkStamp>(outcome.text, "a tombstone"));
            tombstone.via.clear();
            tombstone.limit_to(link_.peer_level);
            answers.push_back({.key = Bytes(key), .stamp = std::move(tombstone)});
        }
        return {};
    }

    Shared& shared_;
    const LinkRecord& link_;
    const kv::KeyspaceHandle keyspace_;
    std::vector<mvcc::Operation> operations_;
    std::deque<Bytes> stamps_;
    std::deque<LinkRow> rows_;
    std::size_t bytes_ = 0;
};

// Plans what a copy does to a key of this site.
// Returns: as mvcc::LinkMerge::replaced_time, for the copy's row; nullopt: it is left out.
std::optional<std::uint64_t> reconcile(const LinkRecord& link,
                                       const RejoinedKey& key,
                                       MergeBatch& batch) {
    if (planted_bug(bugs::kLinkRejoinKeepsRecords)) {
        return 0;
    }
    if (link.definition.sends()) {
        std::optional<LinkRow> write = plan_two_way_rejoin(link, key);
        if (!write) {
            return 0;
        }
        batch.add_own(*std::move(write), /*via=*/"", /*replaced_time=*/0);
        return std::nullopt;
    }
    const std::optional<mvcc::LinkStamp> own = key.state.stamp(key.site);
    // An expiry during the copy is no new write.
    if (!own || (key.state.changed_at() > link.exchanged.at(key.state.key) && !own->has_expired)) {
        return 0;
    }
    if (key.row != nullptr) {
        return own->beats(key.row->stamp) ? own->id.time : 0;
    }
    // The source may never have had this stamp, so the tombstone must lose against any other.
    LinkRow tombstone{.key = key.state.key,
                      .stamp = {.id = {.site = own->id.site}, .is_deleted = true}};
    batch.add_own(std::move(tombstone), link.peer, own->id.time);
    return 0;
}

// Returns: for each row, as reconcile().
async::Task<Result<std::vector<std::optional<std::uint64_t>>>> reconcile_range(
    Shared* shared, const LinkRecord* link, const Chunk* chunk, MergeBatch* batch) {
    std::vector<std::optional<std::uint64_t>> replaced(chunk->rows.size(), 0);
    const std::string site = load_site(shared->rows.known()).name;
    const kv::KeyspaceHandle keyspace = shared->kv.keyspaces().find(link->definition.keyspace);
    using enum KeyQuery::Records;
    KeyQuery query{.to = chunk->to,
                   .records = link->takes_local ? kWhole : kWithoutValues,
                   .has_stamps = true};
    std::size_t next_row = 0;
    const auto has_row = [&] {
        return next_row < chunk->rows.size();
    };
    const auto plan = [&](const KeyState& state) {
        const bool is_sent = has_row() && chunk->rows[next_row].key == state.key;
        const RejoinedKey key{.state = state,
                              .row = is_sent ? &chunk->rows[next_row] : nullptr,
                              .site = site,
                              .now_ms = shared->kv.now_ms()};
        const std::optional<std::uint64_t> replaces = reconcile(*link, key, *batch);
        if (is_sent) {
            replaced[next_row++] = replaces;
        }
    };
    for (std::optional<Bytes> from = chunk->from; chunk->is_copy && from;) {
        query.from = *std::move(from);
        KVSTORE_CO_TRY(KeyPage page, co_await read_newest_keys(&shared->kv, keyspace, query));
        for (const KeyState& state : page.keys) {
            if (link->takes_local && state.record && mvcc::is_collection(state.record->kind)) {
                co_return cannot_cross(
                    Code::kWrongType,
                    state.key,
                    "holds a collection, which a two-way link cannot copy; delete it");
            }
            while (has_row() && chunk->rows[next_row].key < state.key) {
                plan({.key = chunk->rows[next_row].key});
            }
            plan(state);
        }
        while (has_row() && (!page.next || chunk->rows[next_row].key < *page.next)) {
            plan({.key = chunk->rows[next_row].key});
        }
        KVSTORE_CO_TRY_OK(co_await batch->flush());
        from = std::move(page.next);
    }
    co_return replaced;
}

}  // namespace

async::Task<Result<std::vector<LinkRow>>> merge_chunk(Shared* shared,
                                                      const LinkRecord* link,
                                                      const Chunk* chunk) {
    KVSTORE_CO_TRY_OK(check_chunk(*link, *chunk, shared->kv.now_ms()));
    const kv::KeyspaceHandle keyspace = shared->kv.keyspaces().find(link->definition.keyspace);
    if (keyspace == nullptr || origin_of(shared->kv, *keyspace) != link->origin) {
        co_return Status(Code::kUnavailable, "the keyspace of the link was dropped or restored");
    }
    if (chunk->order) {
        KVSTORE_CO_TRY_OK(co_await apply_in_order(shared, link, keyspace, chunk));
        co_return std::vector<LinkRow>();
    }
    if (link->is_ordered) {
        co_return Status(Code::kUnavailable, "the link now takes only changes in their order");
    }
    MergeBatch batch(*shared, *link, keyspace);
    KVSTORE_CO_TRY(const std::vector<std::optional<std::uint64_t>> replaced,
                   co_await reconcile_range(shared, link, chunk, &batch));
    for (std::size_t i = 0; i < chunk->rows.size(); ++i) {
        if (!batch.has_room_for(chunk->rows[i])) {
            KVSTORE_CO_TRY_OK(co_await batch.flush());
        }
        if (const std::optional<std::uint64_t> replaces = replaced[i]) {
            batch.add(chunk->rows[i], link->peer, *replaces);
        }
    }
    KVSTORE_CO_TRY_OK(co_await batch.flush());
    co_return std::move(batch.answers);
}

}  // namespace kvstore::feeds
