#include "mvcc/link/link_stamp.h"

#include <algorithm>

#include "base/fields.h"
#include "collection/header.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc {

bool is_stamp_key(ByteView key) {
    constexpr std::size_t kAddressBytes = 2 * sizeof(std::uint64_t);
    if (!is_page_key(key) || key.size() < kPagePrefix.size() + kAddressBytes) {
        return false;
    }
    const collection::PageAddress page = address_of(key);
    return page.id == kStampPage.id && page.number == kStampPage.number;
}

std::optional<StoredStamp> decode_stamp(ByteView value, Revision revision) {
    Decoder from(value);
    StoredStamp stored{.stamp = {}, .revision = revision, .row_revision = revision};
    take_field(from, stored.stamp);
    if (stored.stamp.is_deleted && !from.at_end()) {
        stored.revision = std::min(revision, Revision(from.varint()));
    }
    return from.at_end() ? std::optional(std::move(stored)) : std::nullopt;
}

std::optional<LinkStamp> stamp_of(const Record* record,
                                  const std::optional<StoredStamp>& stored,
                                  const std::string& site) {
    if (record == nullptr || is_lease(record->lease)) {
        return stored && stored->stamp.is_deleted ? std::optional(stored->stamp) : std::nullopt;
    }
    if (stored && !stored->stamp.is_deleted && stored->revision == record->mod_revision) {
        return stored->stamp;
    }
    const std::uint64_t above = stored ? stored->stamp.id.time + 1 : 0;
    return LinkStamp{.id = {.time = std::max(record->version.raw(), above), .site = site}};
}

void add_stamp_keys(const LinkRules& rules, std::size_t first, std::vector<Bytes>& keys) {
    for (std::size_t i = first, end = rules.empty() ? first : keys.size(); i < end; ++i) {
        if (keys[i].size() <= kCollectionKeyBytesMax && rules.find(keys[i]) != nullptr) {
            Bytes row;
            make_page_key(keys[i], kStampPage, row);
            keys.push_back(std::move(row));
        }
    }
}

Operation merge_operation(const LinkMerge& merge) {
    return {.kind = OperationKind::kLinkMerge,
            .expiry_mode = merge.expires_at_ms != 0 ? ExpiryMode::kAt : ExpiryMode::kClear,
            .key = merge.key,
            .argument = merge.value,
            .condition = {.revision = Revision(merge.replaced_time), .value = merge.stamp},
            .delta = static_cast<std::int64_t>(merge.kind),
            .expires_at_ms = merge.expires_at_ms};
}

std::optional<ByteView> WholePages::read(collection::PageAddress page, unsigned /*slot*/) {
    const auto found = std::ranges::lower_bound(
        whole_.pages, page.number, {}, &std::pair<std::uint64_t, Bytes>::first);
    return found != whole_.pages.end() && found->first == page.number
               ? std::optional<ByteView>(found->second)
               : std::nullopt;
}

}  // namespace kvstore::mvcc
