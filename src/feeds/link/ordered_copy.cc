#include "feeds/link/ordered_copy.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "base/hash.h"
#include "base/log.h"
#include "feeds/link/link_rows.h"
#include "feeds/planted_bugs.h"
#include "feeds/read/key_states.h"
#include "kv/shard/key_requests.h"
#include "mvcc/link/copy_writer.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

// Less than the sender waits for a response.
constexpr Duration kTurnTimeout = std::chrono::seconds(20);
// Nothing reports a chunk that another node has applied.
constexpr Duration kTurnPoll = std::chrono::milliseconds(50);

bool is_of_same_sender(std::uint64_t chunk, std::uint64_t other) {
    return chunk >> 32U == other >> 32U;
}

// One transaction of the copy. It keeps the bytes that its rows lack.
class CopyTransaction {
public:
    CopyTransaction(const LinkRecord& link, std::uint64_t after, const CopyCursor& cursor)
        : link_(link) {
        add(mvcc::copy_cursor(
            link.definition.prefix, after, kept_.emplace_back(encode_fields(cursor))));
    }

    void add(const mvcc::Operation& operation) { command_.operations.push_back(operation); }
    // The key and the value last until commit() has returned.
    void add_row(ByteView key, const LinkRow& row) {
        mvcc::LinkStamp stamp = row.stamp;
        stamp.via = link_.peer;
        add(mvcc::copy_key({.key = key,
                            .stamp = kept_.emplace_back(encode_fields(stamp)),
                            .kind = row.kind,
                            .value = row.value,
                            .expires_at_ms = row.expires_at_ms}));
    }
    [[nodiscard]] bool has_rows() const { return command_.operations.size() > 1; }

    // Returns: false: the cursor is not the expected one, and nothing was done.
    async::Task<Result<bool>> commit(kv::Kv* kv, kv::KeyspaceHandle keyspace) {
        kv::CallContext context{.deadline = kv->deadline_after(kCallTimeout)};
        context.is_all_or_nothing = true;
        while (planted_bug(bugs::kLinkTearsMove) && command_.operations.size() > 2) {
            const mvcc::Command one{.operations = {command_.operations[1]}};
            const auto torn = co_await kv->writes().execute(context, keyspace, &one);
            KVSTORE_CO_TRY_OK(torn.status());
            command_.operations.erase(command_.operations.begin() + 1);
        }
        KVSTORE_CO_TRY(const kv::CommandOutcome outcome,
                       co_await kv->writes().execute(context, keyspace, &command_));
        const Code code = outcome.is_aborted ? outcome.operations.back().code : Code::kOk;
        if (code == Code::kOk || code == Code::kConflict) {
            co_return code == Code::kOk;
        }
        if (code == Code::kNotFound) {
            co_return Status(Code::kUnavailable,
                             "a shard of the copy does not know the link yet, or it was dropped");
        }
        log_warning("a change does not fit the copy of a link; rejoining", {{"link", link_.name}});
        co_return Status(Code::kCompacted, "the copy lacks a part of a collection");
    }

private:
    const LinkRecord& link_;
    mvcc::Command command_;
    std::deque<Bytes> kept_;
};

class ChunkWriter {
public:
    ChunkWriter(Shared& shared,
                const LinkRecord& link,
                kv::KeyspaceHandle keyspace,
                const Chunk& chunk,
                const ChunkOrder& order)
        : shared_(shared),
          link_(link),
          keyspace_(std::move(keyspace)),
          chunk_(chunk),
          order_(order) {}

    async::Task<Status> run() {
        const async::Deadline deadline = shared_.kv.deadline_after(kTurnTimeout);
        // The first chunk of a sender follows none that is still under way.
        const bool may_wait = is_of_same_sender(order_.after, order_.cursor.chunk);
        for (bool seems_due = is_last_applied_here();;) {
            CopyCursor cursor{.chunk = order_.after};
            if (!seems_due || chunk_.is_copy) {
                KVSTORE_CO_TRY(
                    cursor,
                    co_await read_cursor(&shared_.kv, &link_, kv::Consistency::kLinearizable));
            }
            if (is_of_same_sender(cursor.chunk, order_.cursor.chunk) &&
                cursor.chunk >= order_.cursor.chunk) {
                co_return Status();
            }
            if (cursor.chunk == order_.after) {
                KVSTORE_CO_TRY(const bool is_applied, co_await write(cursor));
                note_applied(is_applied ? order_.cursor.chunk : 0);
                if (is_applied) {
                    co_return Status();
                }
            }
            if ((cursor.chunk != order_.after && !may_wait) ||
                deadline.has_passed(shared_.env().clock.now())) {
                co_return Status(Code::kUnavailable,
                                 "the copy is not at the position that the changes follow");
            }
            seems_due = co_await wait_for_turn();
        }
    }

private:
    [[nodiscard]] bool is_last_applied_here() const {
        const auto copy = shared_.copies.find(link_.name);
        return copy != shared_.copies.end() && copy->second.applied_chunk == order_.after &&
               order_.after != 0;
    }

    // Returns: whether this node has applied the chunk before meanwhile.
    async::Task<bool> wait_for_turn() {
        if (!is_last_applied_here()) {
            env::Signal signal(shared_.env());
            const auto waiter = shared_.chunk_waiters.emplace(order_.after, &signal);
            co_await signal.wait(kTurnPoll);
            shared_.chunk_waiters.erase(waiter);
        }
        co_return is_last_applied_here();
    }

    void note_applied(std::uint64_t chunk) {
        shared_.copies[link_.name].applied_chunk = chunk;
        const auto [first, end] = shared_.chunk_waiters.equal_range(chunk);
        for (auto waiter = first; waiter != end; ++waiter) {
            waiter->second->notify();
        }
    }

    // Returns: as CopyTransaction::commit().
    async::Task<Result<bool>> write(CopyCursor before) {
        if (chunk_.is_copy) {
            KVSTORE_CO_TRY(const bool has_deleted, co_await delete_other_keys(std::move(before)));
            if (!has_deleted) {
                co_return false;
            }
        }
        CopyCursor cursor = order_.cursor;
        // The source's clock may be ahead.
        cursor.source_ms = std::min(cursor.source_ms, shared_.kv.now_ms());
        CopyTransaction transaction(link_, order_.after, cursor);
        if (!order_.staged_pages.empty()) {
            using enum mvcc::StagedPart;
            transaction.add(mvcc::copy_pages(
                cursor.staged.key, order_.staged_pages, order_.begins_staging ? kFirst : kLater));
        }
        for (const LinkRow& row : chunk_.rows) {
            transaction.add_row(row.key, row);
        }
        co_return co_await transaction.commit(&shared_.kv, keyspace_);
    }

    // The source may never have had their stamps, so each tombstone loses against any write.
    async::Task<Result<bool>> delete_other_keys(CopyCursor cursor) {
        kv::Kv& kv = shared_.kv;
        cursor.is_consistent = false;
        // This waits for the parts of earlier chunks that are committed but not settled.
        const kv::CallContext context{.deadline = kv.deadline_after(kCallTimeout)};
        const Bytes to = chunk_.to;
        const auto settled = co_await kv.snapshots().take(context, keyspace_, chunk_.from, to);
        KVSTORE_CO_TRY_OK(settled.status());
        const LinkRow tombstone{.stamp = {.id = {.site = link_.peer}, .is_deleted = true}};
        KeyQuery query{.to = to, .records = KeyQuery::Records::kWithoutValues, .has_stamps = true};
        for (std::optional<Bytes> from = chunk_.from; from;) {
            query.from = *std::move(from);
            KVSTORE_CO_TRY(KeyPage page, co_await read_newest_keys(&kv, keyspace_, query));
            CopyTransaction transaction(link_, order_.after, cursor);
            for (const KeyState& state : page.keys) {
                if ((state.record || (state.stored && state.stored->stamp.id.time != 0)) &&
                    !std::ranges::binary_search(chunk_.rows, state.key, {}, &LinkRow::key) &&
                    state.key.size() <= mvcc::kCollectionKeyBytesMax) {
                    transaction.add_row(state.key, tombstone);
                }
            }
            if (transaction.has_rows()) {
                KVSTORE_CO_TRY(const bool is_applied, co_await transaction.commit(&kv, keyspace_));
                if (!is_applied) {
                    co_return false;
                }
            }
            from = std::move(page.next);
        }
        co_return true;
    }

    Shared& shared_;
    const LinkRecord& link_;
    const kv::KeyspaceHandle keyspace_;
    const Chunk& chunk_;
    const ChunkOrder& order_;
};

// A chunk locks the prefix and not its hidden row, so only a read of the prefix waits for it.
async::Task<Result<mvcc::ScanPage>> scan_cursor(kv::Kv* kv,
                                                const kv::CallContext* context,
                                                kv::KeyspaceHandle keyspace,
                                                Bytes prefix) {
    const kv::ShardHandle shard = keyspace->shard_of(prefix);
    const kv::ScanRange owner{{.from = prefix, .to = prefix + '\0', .keys_only = true}};
    const auto settled = co_await kv->shard_client().read(*context, shard, owner);
    KVSTORE_CO_TRY_OK(settled.status());
    kv::ScanRange row{{.shows_pages = true}};
    mvcc::make_page_key(prefix, mvcc::kCursorPage, row.range.from);
    row.range.to = row.range.from + '\0';
    co_return co_await kv->shard_client().read(*context, shard, row);
}

}  // namespace

async::Task<Result<CopyCursor>> read_cursor(kv::Kv* kv,
                                            const LinkRecord* link,
                                            kv::Consistency consistency) {
    const kv::Inside inside = kv->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    const kv::KeyspaceHandle keyspace = kv->keyspaces().find(link->definition.keyspace);
    if (keyspace == nullptr || !keyspace->has(kv::Capability::kShardLog)) {
        co_return Status(Code::kUnavailable, "the keyspace of the link was dropped or restored");
    }
    const kv::CallContext context =
        kv::internal_call(kv->deadline_after(kCallTimeout), consistency);
    const auto attempt = [&] {
        return scan_cursor(kv, &context, keyspace, link->definition.prefix);
    };
    const Result<mvcc::ScanPage> page =
        co_await kv->keyspaces().follow_moves(&context, keyspace, attempt);
    KVSTORE_CO_TRY_OK(without_move(page.status()));
    co_return page->rows.empty()
        ? CopyCursor()
        : decode_fields<CopyCursor>(page->rows.front().value, "the cursor of a link");
}

async::Task<std::optional<CopyStatus>> read_copy_status(kv::Kv* kv,
                                                        const LinkRecord* link,
                                                        kv::Consistency consistency) {
    if (!link->is_ordered_copy()) {
        co_return std::nullopt;
    }
    const Result<CopyCursor> cursor = co_await read_cursor(kv, link, consistency);
    if (!cursor.ok()) {
        co_return std::nullopt;
    }
    co_return cursor->link_id == link->id
        ? CopyStatus{.is_consistent = cursor->is_consistent, .source_ms = cursor->source_ms}
        : CopyStatus();
}

async::Task<Result<Upstream>> read_upstream(kv::Kv* kv, const LinkDefinition* link) {
    Upstream upstream;
    const std::vector<LinkRecord> links =
        links_in(metadata::Transaction(kv->view()->rows), link->keyspace);
    for (const LinkRecord& other : links) {
        if (other.is_ordered_copy() && link->overlaps(other.definition)) {
            KVSTORE_CO_TRY(const CopyCursor cursor,
                           co_await read_cursor(kv, &other, kv::Consistency::kLinearizable));
            const bool is_consistent =
                upstream.id != 0 && cursor.link_id == other.id && cursor.is_consistent;
            const Bytes state = encode_fields(std::pair(cursor.generation, cursor.lapse_count));
            upstream = {.id = is_consistent ? hash64(state, upstream.id) | 1U : 0,
                        .source_ms = std::min(upstream.source_ms, cursor.source_ms)};
        }
    }
    co_return upstream;
}

async::Task<Status> apply_in_order(Shared* shared,
                                   const LinkRecord* link,
                                   kv::KeyspaceHandle keyspace,
                                   const Chunk* chunk) {
    KVSTORE_ASSERT(chunk->order.has_value());
    ChunkWriter writer(*shared, *link, std::move(keyspace), *chunk, *chunk->order);
    co_return co_await writer.run();
}

}  // namespace kvstore::feeds
