#include "mvcc/ledger/ledger.h"

#include "mvcc/internal/entries.h"

namespace kvstore::mvcc {
namespace {

// By each request.
constexpr std::size_t kForgottenInPassing = 4;
// A program across shards has its reply, and needs to know only whether its conditions held. If they
// did not, the outcome is smaller than this.
constexpr std::size_t kCommitOutcomeBytesMax = 128;

std::optional<Remembered> find_outcome_in(const Requests& requests, const Control& control) {
    const std::optional<Remembered> found = requests.find(control.request);
    return found && control.is_numbered && found->fingerprint < control.fingerprint ? std::nullopt
                                                                                    : found;
}

bool load_ledger_row(Ledger& ledger, ByteView key, ByteView value) {
    Decoder from(key.substr(storage::kLedgerPrefix.size()));
    const auto kind = from.fixed<RowKind>();
    const ByteView name = from.rest();
    switch (kind) {
        case RowKind::kReadFloor:
            ledger.read_floor = Revision(Decoder(value).varint());
            return ledger.read_floor != Revision();
        case RowKind::kFloor: return ledger.decisions.load_floor(name, value);
        case RowKind::kHorizon:
            return (name == kNodeHorizonName ? ledger.node_requests : ledger.requests)
                .load_horizon(value);
        case RowKind::kLoading:
            ledger.loading_since = Version(Decoder(value).varint());
            return ledger.is_loading();
        case RowKind::kLease: return ledger.leases.load(name, value);
        case RowKind::kLeasedKey: return ledger.leases.load_key(name);
        case RowKind::kLeaseRestart: ledger.leases.load_restart(); return name.empty();
        case RowKind::kOption: {
            if (name == kTablesOption) {
                Result<TableDefinitions> tables = TableDefinitions::decode(value);
                ledger.tables = tables.ok() ? *std::move(tables) : TableDefinitions();
                return ledger.tables.version != 0;
            }
            if (name == kRecordedOption) {
                Result<RecordedRanges> ranges = RecordedRanges::decode(value);
                ledger.recorded = ranges.ok() ? *std::move(ranges) : RecordedRanges();
                return ledger.recorded.version != 0;
            }
            Result<LinkRules> rules = LinkRules::decode(value);
            ledger.links = rules.ok() ? *std::move(rules) : LinkRules();
            return name == kLinksOption && ledger.links.version != 0;
        }
        case RowKind::kPart: return ledger.parts.load(name, value);
        case RowKind::kRequest: {
            const bool is_of_node = is_node_request({.high = Decoder(name).big_endian64()});
            return (is_of_node ? ledger.node_requests : ledger.requests).load(name, value);
        }
        case RowKind::kDecision: return ledger.decisions.load(name, value);
        case RowKind::kMissingKey: return ledger.missing_keys.load(name, value);
    }
    return false;
}

}  // namespace

Status Ledger::load(storage::Engine& engine) {
    KVSTORE_TRY_OK(engine.visit_ledger([this](ByteView key, ByteView value) {
        rows.count(key, value);
        return load_ledger_row(*this, key, value)
                   ? Status()
                   : internal::corruption("unreadable row of transaction or request state", key);
    }));
    if (!parts.end_loading()) {
        return {Code::kCorruption, "a prepared transaction is unreadable"};
    }
    return {};
}

std::optional<Remembered> Ledger::find_outcome(const Control& control) const {
    if (control.has_sender()) {
        std::optional<Remembered> found = node_requests.find(node_request_of(control)->request);
        if (found && found->fingerprint == control.id.number) {
            found->fingerprint = control.fingerprint;
            return found;
        }
    }
    return find_outcome_in(is_node_request(control.request) ? node_requests : requests, control);
}

Status Ledger::admit_request(const Control& control, CommandTime time) {
    if (const std::optional<Control> retried = node_request_of(control)) {
        const std::size_t reply_bytes = control.is_of_programs ? control.note.size() : 0;
        node_requests.forget_some(time.now_ms, kForgottenInPassing);
        KVSTORE_TRY_OK(node_requests.check_new(retried->request, time));
        KVSTORE_TRY_OK(node_requests.make_room(retried->request, reply_bytes, time.now_ms));
    }
    if (is_node_request(control.request)) {
        return {};
    }
    requests.forget_some(time.now_ms, kForgottenInPassing);
    return requests.check_new(control.request, time);
}

void Ledger::store_outcome(const Control& control, ByteView outcome, CommandTime time) {
    Remembered stored{.fingerprint = control.fingerprint, .note = control.note, .outcome = outcome};
    if (!is_node_request(control.request)) {
        requests.add(control.request, time, stored);
    }
    const std::optional<Control> retried = node_request_of(control);
    // A batch that its sender has given up on must not replace the replies of a later one.
    if (!retried || (control.has_sender() && find_outcome_in(node_requests, *retried))) {
        return;
    }
    if (!control.is_of_programs && stored.note.size() + outcome.size() > kCommitOutcomeBytesMax) {
        stored = {};
    }
    stored.fingerprint = retried->fingerprint;
    node_requests.add(retried->request, time, stored);
}

}  // namespace kvstore::mvcc
