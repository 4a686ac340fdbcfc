// The operations of links between sites.
#include "mvcc/apply/internal/applier.h"
#include "mvcc/link/copy_writer.h"

namespace kvstore::mvcc::internal {

Status Applier::set_option(const Operation& operation) {
    if (operation.key == kTablesOption) {
        return set_tables(operation);
    }
    if (operation.key == kRecordedOption && state_.level >= kElementRecordLevel) {
        Result<RecordedRanges> ranges = RecordedRanges::decode(operation.argument);
        if (!ranges.ok()) {
            refuse(Code::kInvalidArgument);
        } else if (ranges->version > ledger_.recorded.version) {
            ledger_.recorded = *std::move(ranges);
            ledger_.rows.put(RowKind::kOption, operation.key, operation.argument);
        }
        return {};
    }
    Result<LinkRules> rules = LinkRules::decode(operation.argument);
    if (operation.key != kLinksOption || !rules.ok()) {
        refuse(Code::kInvalidArgument);
    } else if (rules->version > ledger_.links.version) {
        ledger_.links = *std::move(rules);
        ledger_.rows.put(RowKind::kOption, operation.key, operation.argument);
    }
    return {};
}

Status Applier::merge_linked(const Operation& operation) {
    return writer_.stamps().merge(operation, result_);
}

Status Applier::write_copy(const Operation& operation) {
    return apply_to_copy(writer_, ledger_.links, operation, result_);
}

Result<std::optional<Status>> Applier::find_link_refusal(const std::vector<Operation>& operations) {
    for (const Operation& operation : operations) {
        Status allowed = ledger_.links.check(operation);
        // A key keeps its type when it is moved or copied, and its lease when it is moved.
        if (allowed.ok() && traits_of(operation.kind).target == Target::kTwoKeys) {
            KVSTORE_TRY_OK(writer_.look_up(operation.key, found_));
            Record moved = found_.present ? found_.record : Record();
            moved.lease = operation.kind == OperationKind::kMove ? moved.lease : 0;
            allowed = ledger_.links.check_write(operation.argument, &moved);
        }
        if (!allowed.ok()) {
            return std::optional(allowed);
        }
    }
    return std::optional<Status>();
}

}  // namespace kvstore::mvcc::internal
