// The parts of transactions that are prepared in a shard, and their locks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include "base/id.h"
#include "mvcc/change.h"
#include "mvcc/ledger/rows.h"
#include "mvcc/lock_filter.h"
#include "txn/lock_table.h"

namespace kvstore::mvcc {

// A change that a part makes when it settles.
struct KeptWrite {
    ByteView key;
    ByteView stored;  // a record; empty: the key is deleted
    Change::Cause cause = Change::Cause::kNone;
};

struct PartHead {
    ShardId deciding;             // 0: a read lock
    std::uint32_t seniority = 0;  // of its txn::Rank
    std::uint64_t due_ms = 0;     // from then on its leader looks after it
    // When the first of the records that it has seen expires; 0: none does. Nobody may see that
    // happen before the part is ended, or the transaction could commit on what was shown as gone.
    std::uint64_t lapses_ms = 0;
};

// Never moves, since its claims and writes view its bytes.
struct PreparedPart {
    PartHead head;
    std::vector<txn::Claim> claims;
    std::vector<KeptWrite> writes;
    Bytes bytes;
    std::vector<DeferredRow> rows;  // that hold `bytes`
};

class Parts {
public:
    static constexpr std::size_t kCountMax = 1024;
    static constexpr std::size_t kBytesMax = 256U << 20U;
    static constexpr std::size_t kKeptBytesMax = 40U << 20U;  // of one part

    explicit Parts(LedgerRows& rows) : rows_(rows) {}

    [[nodiscard]] const std::map<txn::Id, PreparedPart>& all() const { return parts_; }
    [[nodiscard]] const PreparedPart* find(txn::Id id) const;
    [[nodiscard]] const txn::LockTable& locks() const { return locks_; }
    [[nodiscard]] bool is_full() const { return parts_.size() >= kCountMax || bytes_ >= kBytesMax; }
    // Null while no key is locked for writing.
    [[nodiscard]] const LockFilter* filter() const {
        return locks_.has_writes() ? &filter_->bits() : nullptr;
    }
    [[nodiscard]] bool is_written(ByteView key) const {
        return locks_.has_writes() && filter_->bits().may_have(key) &&
               locks_.is_in_the_way(txn::Claim{.key = key});
    }

    // Requires: it is not there, and claims no range for writing.
    void add(txn::Id id,
             PartHead head,
             std::span<const txn::Claim> claims,
             std::span<const KeptWrite> writes);
    void remove(txn::Id id);
    void store_deferred();

    // Both return false for rows that are malformed.
    bool load(ByteView name, ByteView value);
    bool end_loading();

private:
    bool take_in(txn::Id id, PreparedPart& part);

    LedgerRows& rows_;
    std::map<txn::Id, PreparedPart> parts_;
    txn::LockTable locks_;
    std::unique_ptr<CountedLockFilter> filter_;  // made with the first part
    std::size_t bytes_ = 0;
    bool has_due_rows_ = false;
};

}  // namespace kvstore::mvcc
