#include "mvcc/link/link_rules.h"

#include <algorithm>
#include <iterator>

#include "base/fields.h"
#include "mvcc/edit.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc {
namespace {

Status read_only_status(const LinkedRange& range) {
    return {Code::kReadOnly,
            "the key is a read-only copy from site '" + range.source +
                "'; write it there, or end the copy with `kvstore link drop`"};
}

// The leader moves an expiry date to the shard's time after the wall clock has jumped.
bool is_date_correction(const Operation& operation) {
    return operation.kind == OperationKind::kSetExpiry &&
           operation.condition.kind == ConditionKind::kModRevision &&
           wall_time_of(operation.lease) != 0;
}

}  // namespace

Status linked_flush_status() {
    return {Code::kInvalidArgument,
            "the keyspace is linked to another site, so a delete of all keys is refused; delete "
            "them by name, or run `kvstore link drop` first"};
}

std::vector<LinkedRange> LinkRules::combine(const std::vector<LinkedRange>& ranges) {
    std::vector<Bytes> starts;
    for (const LinkedRange& range : ranges) {
        starts.push_back(range.from);
        if (!range.to.empty()) {
            starts.push_back(range.to);
        }
    }
    std::ranges::sort(starts);
    starts.erase(std::ranges::unique(starts).begin(), starts.end());
    std::vector<std::optional<LinkedRange>> parts(starts.size());
    for (const LinkedRange& range : ranges) {
        auto at =
            static_cast<std::size_t>(std::ranges::lower_bound(starts, range.from) - starts.begin());
        for (; at < starts.size() && (range.to.empty() || starts[at] < range.to); ++at) {
            if (!parts[at]) {
                parts[at] = {.from = starts[at],
                             .to = at + 1 < starts.size() ? starts[at + 1] : Bytes()};
            }
            parts[at]->is_two_way |= range.is_two_way;
            if (!range.source.empty()) {
                parts[at]->source = range.source;
            }
        }
    }
    std::vector<LinkedRange> combined;
    for (std::optional<LinkedRange>& part : parts) {
        if (part) {
            combined.push_back(*std::move(part));
        }
    }
    return combined;
}

Result<LinkRules> LinkRules::decode(ByteView encoded) {
    KVSTORE_TRY(LinkRules rules, decode_fields<LinkRules>(encoded, "the list of linked ranges"));
    const auto is_misplaced = [](const LinkedRange& first, const LinkedRange& second) {
        return first.to.empty() || first.to > second.from || first.from >= second.from;
    };
    if (std::ranges::adjacent_find(rules.ranges, is_misplaced) != rules.ranges.end() ||
        !std::ranges::is_sorted(rules.ordered_copies)) {
        return Status(Code::kCorruption, "the linked ranges overlap");
    }
    return rules;
}

const LinkedRange* LinkRules::search(ByteView key) const {
    const auto behind = std::ranges::upper_bound(
        ranges, key, {}, [](const LinkedRange& range) { return ByteView(range.from); });
    if (behind == ranges.begin() || is_page_key(key)) {
        return nullptr;
    }
    const LinkedRange& range = *std::prev(behind);
    return range.to.empty() || key < range.to ? &range : nullptr;
}

bool LinkRules::is_ordered_copy(ByteView key) const {
    const auto behind = std::ranges::upper_bound(
        ordered_copies, key, {}, [](const Bytes& prefix) { return ByteView(prefix); });
    return behind != ordered_copies.begin() && key.starts_with(*std::prev(behind)) &&
           !is_page_key(key);
}

Status LinkRules::check_write(ByteView key, const Record* record) const {
    const LinkedRange* const range = find(key);
    if (range == nullptr) {
        return {};
    }
    if (!range->source.empty()) {
        return read_only_status(*range);
    }
    if (record == nullptr) {
        return {};
    }
    if (key.size() > kCollectionKeyBytesMax) {
        return {Code::kTooLarge,
                "a key that is linked to another site has at most " +
                    std::to_string(kCollectionKeyBytesMax) + " bytes"};
    }
    if (range->is_two_way && is_collection(record->kind)) {
        return {
            Code::kInvalidArgument,
            "the key is in a two-way link, which copies only strings; store each field of the " +
                std::string(kind_name(record->kind)) + " as a key, or use another prefix"};
    }
    if (range->is_two_way && is_lease(record->lease)) {
        return {Code::kInvalidArgument,
                "the key is in a two-way link, and a lease exists only in one site; use a TTL, or "
                "another prefix"};
    }
    return {};
}

Status LinkRules::check_delete(ByteView from, ByteView to) const {
    if (!empty() && from.empty() && to.empty()) {
        return linked_flush_status();
    }
    const auto copy = std::ranges::find_if(ranges, [&](const LinkedRange& range) {
        return !range.source.empty() && (to.empty() || range.from < to) &&
               (range.to.empty() || from < range.to);
    });
    return copy != ranges.end() ? read_only_status(*copy) : Status();
}

Status LinkRules::check(const Operation& operation) const {
    const OperationTraits& traits = traits_of(operation.kind);
    if (!is_for_clients(operation) || is_of_link(operation) || is_date_correction(operation)) {
        return {};
    }
    if (traits.target == Target::kRange) {
        return check_delete(operation.key, operation.argument);
    }
    Record written;
    written.lease = operation.lease;
    bool erases = operation.kind == OperationKind::kDelete;
    if (operation.kind == OperationKind::kEdit) {
        const Edit edit = Edit::unpack(operation.delta);
        written.kind = edit.kind;
        erases = edit.is_erase;
    }
    if (traits.target == Target::kTwoKeys) {
        KVSTORE_TRY_OK(check_write(operation.argument, &written));
        erases = true;
    }
    return traits.writes() ? check_write(operation.key, erases ? nullptr : &written) : Status();
}

}  // namespace kvstore::mvcc
