#include "mvcc/ledger/ledger.h"

#include "mvcc/internal/entries.h"

namespace kvstore::mvcc {
namespace {

bool load_ledger_row(Ledger& ledger, ByteView key, ByteView value) {
    Decoder from(key.substr(storage::kLedgerPrefix.size()));
    const auto kind = from.fixed<RowKind>();
    const ByteView name = from.rest();
    switch (kind) {
        case RowKind::kReadFloor:
            ledger.read_floor = Revision(Decoder(value).varint());
            return ledger.read_floor != Revision();
        case RowKind::kFloor: return ledger.verdicts.load_floor(name, value);
        case RowKind::kHorizon: return ledger.requests.load_horizon(value);
        case RowKind::kLoading:
            ledger.loading_since = Version(Decoder(value).varint());
            return ledger.is_loading();
        case RowKind::kLease: return ledger.leases.load(name, value);
        case RowKind::kLeasedKey: return ledger.leases.load_key(name);
        case RowKind::kOption: {
            if (name == kTablesOption) {
                Result<TableDefinitions> tables = TableDefinitions::decode(value);
                ledger.tables = tables.ok() ? *std::move(tables) : TableDefinitions();
                return ledger.tables.version != 0;
            }
            Result<LinkRules> rules = LinkRules::decode(value);
            ledger.links = rules.ok() ? *std::move(rules) : LinkRules();
            return name == kLinksOption && ledger.links.version != 0;
        }
        case RowKind::kPart: return ledger.parts.load(name, value);
        case RowKind::kRequest: return ledger.requests.load(name, value);
        case RowKind::kVerdict: return ledger.verdicts.load(name, value);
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

}  // namespace kvstore::mvcc
