// A shard's logged state beside its records: transactions, request ids and leases. All of it is in
// memory, and becomes rows of the engine in the batch of the command that changes it.
#pragma once

#include <cstdint>
#include <optional>

#include "base/hlc.h"
#include "base/status.h"
#include "mvcc/control.h"
#include "mvcc/ledger/commit_decisions.h"
#include "mvcc/ledger/deleted_keys.h"
#include "mvcc/ledger/deletions.h"
#include "mvcc/ledger/leases.h"
#include "mvcc/ledger/missing_keys.h"
#include "mvcc/ledger/parts.h"
#include "mvcc/ledger/requests.h"
#include "mvcc/ledger/rows.h"
#include "mvcc/link/link_rules.h"
#include "mvcc/programs/recorded_ranges.h"
#include "mvcc/table/change_recorder.h"
#include "mvcc/table/index_states.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// Lifetime  Owned by its shard, which alone changes it.
// Runs on   The core of its group.
struct Ledger {
    // A part or decision that is older has lost its coordinator, most likely.
    static constexpr std::uint32_t kTimeoutMs = 1'000;

    Ledger(storage::Engine& engine, std::uint64_t& digest) : rows(engine, digest) {}
    Ledger(const Ledger&) = delete;
    Ledger& operator=(const Ledger&) = delete;

    // Errors: kCorruption.
    Status load(storage::Engine& engine);

    // Writes the rows of transactions to the engine. This must precede each commit.
    void store_deferred() {
        parts.store_deferred();
        decisions.store_deferred();
    }

    // The stored outcome, if the command is a retry. Its views last until the next call on the engine.
    [[nodiscard]] std::optional<Remembered> find_outcome(const Control& control) const;
    // Makes room for the outcome of a command that has a request id and is no retry.
    // Errors: those of Requests::check_new() and Requests::make_room().
    Status admit_request(const Control& control, CommandTime time);
    void store_outcome(const Control& control, ByteView outcome, CommandTime time);

    // Whether something may become due within a second.
    [[nodiscard]] bool is_lively() const {
        return !parts.all().empty() || !decisions.unsettled().empty() || !leases.all().empty();
    }
    // Whether a kForget would find something old.
    [[nodiscard]] bool has_old(std::uint64_t now_ms) const {
        return requests.has_old(now_ms) || node_requests.has_old(now_ms) ||
               missing_keys.has_old(now_ms) || !decisions.find_old(now_ms).empty();
    }

    // Whether no lock, link or schema can refuse one.
    [[nodiscard]] bool takes_any_write() const {
        return parts.locks().empty() && links.empty() && !tables.has_schemas;
    }
    [[nodiscard]] bool is_loading() const { return loading_since != Version(); }

    Version loading_since;  // from kBeginLoad to kEndLoad
    Revision read_floor;    // etcd clients may not read below it; others ignore it
    LinkRules links;
    RecordedRanges recorded;
    TableDefinitions tables;
    IndexStates indexes;  // stored outside the ledger's rows, so that views show them
    ChangeRecorders recorders;
    LedgerRows rows;
    Parts parts{rows};
    CommitDecisions decisions{rows};
    Requests requests{rows};  // of clients
    Leases leases{rows};
    DeletedKeys deleted_keys;
    Deletions deletions;
    Requests node_requests{rows};
    MissingKeys missing_keys{rows};
};

}  // namespace kvstore::mvcc
