#include "kv/past/read_point.h"

#include <ranges>

#include "base/parse.h"
#include "base/upgrade/feature.h"
#include "env/retry.h"
#include "kv/shard/history_requests.h"
#include "kv/types/lineage.h"
#include "mvcc/page_key.h"
#include "txn/mark.h"

namespace kvstore::kv {
namespace {

// Marks are looked for so far around the time: beyond the difference of clocks, and the second
// after which an abandoned transaction is settled.
constexpr std::uint64_t kMarkSpanMs = 3000;
constexpr env::RetryPolicy kSettleRetry{.pause_first = std::chrono::milliseconds(50),
                                        .pause_max = std::chrono::seconds(2),
                                        .attempts_max = 7};

// The shards at one time, and the transactions around it.
class Crossing {
public:
    [[nodiscard]] bool has(ShardId shard) const { return sides_.contains(shard); }
    [[nodiscard]] bool is_named(ShardId shard) const { return named_.contains(shard); }
    [[nodiscard]] const Position::Place& place(ShardId shard) const {
        return sides_.at(shard).place;
    }

    void add(ShardId shard, const FindRevisionAt::Response& response) {
        sides_[shard] = {.place = {.shard = shard, .revision = response.revision},
                         .marks_after = response.marks_after};
        for (const mvcc::Change& change : response.marks) {
            const txn::Mark mark = txn::decode_mark(change.stored_record).value_or(txn::Mark());
            for (const txn::Mark::Part& part : mark.parts) {
                if (part.changes) {
                    add_part(mark.id, part, part.shard == shard ? change.revision : Revision());
                }
            }
        }
    }

    // Returns: false: a part of a transaction that counts was not found.
    bool make_whole() {
        for (bool has_moved = true; has_moved;) {
            has_moved = false;
            for (const auto& [id, parts] : transactions_) {
                has_moved = (counts(parts) && take_causes(parts)) || has_moved;
            }
        }
        return std::ranges::all_of(transactions_, [this](const auto& entry) {
            return !counts(entry.second) || take_early(entry.second);
        });
    }

    // The shards in which a transaction that counts has a part.
    [[nodiscard]] std::set<ShardId> shards_of_counted() const {
        std::set<ShardId> shards;
        for (const auto& [id, parts] : transactions_) {
            if (counts(parts)) {
                std::ranges::copy(parts | std::views::keys, std::inserter(shards, shards.end()));
            }
        }
        return shards;
    }

private:
    struct Side {
        Position::Place place;
        Revision marks_after;
    };
    struct Share {
        Revision cause;     // the shard had come so far when the transaction was decided
        Revision revision;  // 0: not found
    };
    using Shares = std::map<ShardId, Share>;

    void add_part(txn::Id id, const txn::Mark::Part& part, Revision found_at) {
        named_.insert(part.shard);
        Share& share = transactions_[id][part.shard];
        share.cause = part.is_prepared ? part.before : part.before.next();
        share.revision = part.is_prepared ? std::max(share.revision, found_at) : share.cause;
    }

    [[nodiscard]] bool counts(const Shares& parts) const {
        return std::ranges::any_of(parts, [this](const auto& entry) {
            const auto& [shard, share] = entry;
            return has(shard) && share.revision != Revision() &&
                   share.revision <= place(shard).revision;
        });
    }

    // A shard whose clock is ahead has stamped the causes later than their effect.
    bool take_causes(const Shares& parts) {
        bool has_moved = false;
        for (const auto& [shard, share] : parts) {
            if (has(shard) && place(shard).revision < share.cause) {
                sides_[shard].place.revision = share.cause;
                has_moved = true;
            }
        }
        return has_moved;
    }

    bool take_early(const Shares& parts) {
        bool is_whole = true;
        for (const auto& [shard, share] : parts) {
            if (!has(shard)) {
                continue;
            }
            Side& side = sides_[shard];
            is_whole = is_whole && (share.revision != Revision() || share.cause < side.marks_after);
            if (share.revision > side.place.revision) {
                std::vector<Revision>& early = side.place.early;
                early.insert(std::ranges::upper_bound(early, share.revision), share.revision);
            }
        }
        return is_whole;
    }

    std::map<ShardId, Side> sides_;
    std::map<txn::Id, Shares> transactions_;
    std::set<ShardId> named_;
};

// Asks the wanted shards, and then those of `others` that share transactions with them.
async::Task<Result<Crossing>> ask_for_crossing(ShardClient* reader,
                                               std::vector<ShardHandle> wanted,
                                               std::vector<ShardHandle> others,
                                               FindRevisionAt request,
                                               async::Deadline deadline) {
    Crossing crossing;
    KVSTORE_CO_TRY(const auto responses,
                   co_await reader->read_all(internal_call(deadline), wanted, request));
    for (std::size_t i = 0; i < wanted.size(); ++i) {
        crossing.add(wanted[i]->id(), responses[i]);
    }
    for (;;) {
        const auto next = std::ranges::find_if(others, [&](const ShardHandle& other) {
            return crossing.is_named(other->id()) && !crossing.has(other->id());
        });
        if (next == others.end()) {
            co_return crossing;
        }
        const ShardHandle shard = std::move(*next);
        others.erase(next);
        const auto response = co_await reader->read(internal_call(deadline), shard, request);
        if (response.ok()) {
            crossing.add(shard->id(), *response);
        } else if (response.status().code() != Code::kCompacted) {
            co_return response.status();
        }
    }
}

// With clocks that differ, a transaction may count although one of its shards seems to be younger.
// Returns: the date at which all such shards of the range were open; at least `date_ms`.
std::uint64_t date_of_parts(const Crossing& crossing,
                            const std::vector<ShardHandle>& all,
                            ByteView from,
                            ByteView to,
                            std::uint64_t date_ms) {
    const std::set<ShardId> counted = crossing.shards_of_counted();
    for (const ShardHandle& shard : all) {
        if (counted.contains(shard->id()) &&
            overlaps(from, to, shard->range_start(), shard->range_end())) {
            date_ms = std::max(date_ms, shard->resharding().born_ms);
        }
    }
    return date_ms;
}

Status add_early_write(const mvcc::Change& change, EarlyWrites& writes) {
    using Kind = mvcc::Change::Kind;
    if (mvcc::is_page_key(change.key)) {
        return {};
    }
    if (change.kind == Kind::kDelete || change.kind == Kind::kExpire) {
        writes[change.key] = std::nullopt;
    } else if (change.kind != Kind::kMark) {
        const auto record = mvcc::decode_record(change.stored_record);
        if (change.kind != Kind::kPut || !record) {
            return {Code::kTooLarge,
                    "a very large transaction was in progress at that time; choose another time"};
        }
        writes[change.key] = OwnedRecord::copy_of(*record);
    }
    return {};
}

async::Task<Status> read_early_of(ShardClient* reader,
                                  ShardHandle shard,
                                  std::set<Revision> early,
                                  async::Deadline deadline,
                                  EarlyWrites* writes) {
    while (!early.empty()) {
        const ReadChanges request{.after = Revision(early.begin()->value() - 1)};
        KVSTORE_CO_TRY(const auto changes,
                       co_await reader->read(internal_call(deadline), shard, request));
        if (changes.empty()) {
            co_return Status(Code::kFutureRevision, "the cursor names a future revision");
        }
        for (const mvcc::Change& change : changes) {
            KVSTORE_CO_TRY_OK(early.contains(change.revision) ? add_early_write(change, *writes)
                                                              : Status());
        }
        early.erase(early.begin(), early.upper_bound(changes.back().revision));
    }
    co_return Status();
}

}  // namespace

Result<ReadPoint> ReadPoint::parse(std::string_view text) {
    const std::size_t dot = text.find('.');
    const std::optional<std::uint64_t> time = parse_uint64(text.substr(0, dot));
    auto parsed = Position::parse(text.substr(dot + 1));
    if (!time || !parsed.ok()) {
        return Status(Code::kInvalidArgument, "the cursor must come from an earlier response");
    }
    return ReadPoint{.time_ms = *time, .position = *std::move(parsed)};
}

std::string ReadPoint::text() const {
    return std::to_string(time_ms) + "." + position.text();
}

async::Task<Result<ReadPoint>> Past::find_read_point(
    CallContext context, KeyspaceHandle keyspace, Bytes from, Bytes to, std::uint64_t time_ms) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(keyspace->require(Capability::kHistory, "a read by time"));
    KVSTORE_CO_TRY_OK(check_feature(features::kReadsByTime, core_.level()));
    KVSTORE_CO_TRY(keyspace,
                   co_await core_.keyspaces().begin(&context, keyspace, Capability::kHistory));
    if (!to.empty() && to <= from) {
        to = from + '\0';
    }
    const auto attempt = [&] {
        return find_read_point_once(&context, keyspace, from, to, time_ms);
    };
    co_return co_await core_.keyspaces().follow_moves(&context, keyspace, attempt);
}

async::Task<Result<ReadPoint>> Past::find_read_point_once(const CallContext* context,
                                                          KeyspaceHandle keyspace,
                                                          ByteView from,
                                                          ByteView to,
                                                          std::uint64_t time_ms) {
    // A closed shard would answer for any later time, so this node must know of its children.
    if (keyspace->may_have_split()) {
        KVSTORE_CO_TRY_OK(co_await core_.keyspaces().refresh(context->deadline));
        KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    }
    const std::vector<ShardHandle> all = keyspace->all_shards();
    KVSTORE_CO_TRY(std::vector<ShardHandle> wanted, shards_at_time(*keyspace, from, to, time_ms));
    env::Retry retry(core_.env(), kSettleRetry);
    for (unsigned tries = 0;; ++tries) {
        const FindRevisionAt request{.date_ms = time_ms,
                                     .span_ms = all.size() > 1 ? kMarkSpanMs << tries : 0};
        KVSTORE_CO_TRY(
            Crossing crossing,
            co_await ask_for_crossing(&reader_, wanted, all, request, context->deadline));
        KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
        const bool is_whole = crossing.make_whole();
        const std::uint64_t open_ms = date_of_parts(crossing, all, from, to, time_ms);
        KVSTORE_CO_TRY(std::vector<ShardHandle> needed,
                       shards_at_time(*keyspace, from, to, open_ms));
        const auto is_asked = [&crossing](const ShardHandle& shard) {
            return crossing.has(shard->id());
        };
        wanted = std::move(needed);
        if (is_whole && std::ranges::all_of(wanted, is_asked)) {
            Position position = Position::in(*keyspace, core_.options());
            for (const ShardHandle& shard : wanted) {
                position.places.push_back(crossing.place(shard->id()));
            }
            co_return ReadPoint{.time_ms = time_ms, .position = std::move(position)};
        }
        const bool tries_again = co_await retry.wait_if(/*is_temporary=*/true);
        if (!tries_again) {
            co_return Status(Code::kLocked,
                             "a transaction from that time is not resolved yet; try again");
        }
    }
}

async::Task<Result<EarlyWrites>> Past::read_early_writes(KeyspaceHandle keyspace,
                                                         const Position* position,
                                                         async::Deadline deadline) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    EarlyWrites writes;
    // A position comes from a client, so only the keyspace's own shards are asked.
    for (const ShardHandle& shard : keyspace->all_shards()) {
        const auto place = position->place_of(*keyspace, shard->id(), core_.options());
        if (place.ok()) {
            std::set<Revision> early((*place)->early.begin(), (*place)->early.end());
            KVSTORE_CO_TRY_OK(
                co_await read_early_of(&reader_, shard, std::move(early), deadline, &writes));
        }
    }
    co_return writes;
}

}  // namespace kvstore::kv
