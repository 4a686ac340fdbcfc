#include "feeds/link/merger.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "base/parse.h"
#include "feeds/link/link_rows.h"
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
    if (!link.definition.receives() || (chunk.is_copy && !is_inside)) {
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

// Plans what a copy does to a key of this site. `row` is the copy's row for the key, or null.
// Returns: as mvcc::LinkMerge::replaced_time, for `row`; nullopt: it is left out.
std::optional<std::uint64_t> reconcile(const LinkRecord& link,
                                       const KeyState& state,
                                       const std::optional<mvcc::LinkStamp>& own,
                                       const LinkRow* row,
                                       MergeBatch& batch) {
    const bool is_read_only = !link.definition.sends();
    const bool gives_way = is_read_only || (link.owner && link.owner->takes_remote);
    // An expiry during the copy is no new write.
    const bool is_old = own && (state.changed_at() <= link.exchanged.at(state.key) ||
                                (gives_way && own->has_expired));
    if (!is_old || (row != nullptr && !own->beats(row->stamp)) ||
        planted_bug(bugs::kLinkRejoinKeepsRecords)) {
        return 0;
    }
    if (is_read_only && row != nullptr) {
        return own->id.time;
    }
    if (gives_way && row != nullptr) {
        // A third site may have this site's record too, so the remote's value needs a higher stamp.
        LinkRow raised = *row;
        raised.stamp.id.time = own->id.time + 1;
        batch.add_own(std::move(raised), /*via=*/"", /*replaced_time=*/0);
        return std::nullopt;
    }
    LinkRow tombstone{.key = state.key, .stamp = {.id = own->id, .is_deleted = true}};
    if (is_read_only) {
        // The source may never have had this stamp, so the tombstone must lose against any other.
        tombstone.stamp.id.time = 0;
        batch.add_own(std::move(tombstone), link.peer, own->id.time);
    } else if (!own->is_deleted) {
        batch.add_own(std::move(tombstone), /*via=*/"", /*replaced_time=*/0);
        return std::nullopt;
    }
    return 0;
}

// Returns: for each row, as reconcile().
async::Task<Result<std::vector<std::optional<std::uint64_t>>>> reconcile_range(
    Shared* shared, const LinkRecord* link, const Chunk* chunk, MergeBatch* batch) {
    std::vector<std::optional<std::uint64_t>> replaced(chunk->rows.size(), 0);
    const std::string site = shared->rows.known().site().name;
    const kv::KeyspaceHandle keyspace = shared->kv.keyspaces().find(link->definition.keyspace);
    KeyQuery query{
        .to = chunk->to, .records = KeyQuery::Records::kWithoutValues, .has_stamps = true};
    for (std::optional<Bytes> from = chunk->from; chunk->is_copy && from;) {
        query.from = *std::move(from);
        KVSTORE_CO_TRY(KeyPage page, co_await read_newest_keys(&shared->kv, keyspace, query));
        for (const KeyState& state : page.keys) {
            const auto row = std::ranges::lower_bound(chunk->rows, state.key, {}, &LinkRow::key);
            const bool has_row = row != chunk->rows.end() && row->key == state.key;
            const std::optional<std::uint64_t> replaces =
                reconcile(*link, state, state.stamp(site), has_row ? &*row : nullptr, *batch);
            if (has_row) {
                replaced[static_cast<std::size_t>(row - chunk->rows.begin())] = replaces;
            }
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
