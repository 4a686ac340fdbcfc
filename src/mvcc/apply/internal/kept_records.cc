#include "mvcc/apply/internal/kept_records.h"

#include <algorithm>

#include "base/assert.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc::internal {

// The write that creates a key stays, because later versions are counted from it.
KeptRecords::Write* KeptRecords::find_mergeable(ByteView key) {
    if (!is_merging_) {
        return nullptr;
    }
    const auto found = newest_.find(key);
    if (found == newest_.end() || found->second->is_delete) {
        return nullptr;
    }
    const Record& head = found->second->buffered.head;
    return head.kind == ValueKind::kString && head.version_count > 1 ? found->second : nullptr;
}

void KeptRecords::add(ByteView key, const Record* record, Change::Cause cause) {
    if (is_too_large()) {
        return;
    }
    Write* write = record != nullptr ? find_mergeable(key) : nullptr;
    if (write == nullptr) {
        write = &writes_.emplace_back();
        write->key = is_page_key(key) ? ByteView(write->page_key = key) : key;
        newest_.insert_or_assign(write->key, write);
    }
    write->is_delete = record == nullptr;
    write->buffered.assign(record != nullptr ? *record : Record(), cause);
    const std::size_t stored =
        record != nullptr ? RecordHead(*record).bytes().size() + record->value.size() : 0;
    bytes_ -= std::exchange(write->bytes, key.size() + stored);
    bytes_ += write->bytes;
}

void KeptRecords::forget_range(ByteView from, ByteView to) {
    if (to.empty() || from < to) {
        newest_.erase(newest_.lower_bound(from),
                      to.empty() ? newest_.end() : newest_.lower_bound(to));
        forgotten_.emplace_back(from, to);
    }
}

bool KeptRecords::find(ByteView key, std::optional<Record>& record) const {
    record.reset();
    if (const auto found = newest_.find(key); found != newest_.end()) {
        if (!found->second->is_delete) {
            record = found->second->buffered.record();
        }
        return true;
    }
    return std::ranges::any_of(forgotten_, [key](const auto& range) {
        return key >= range.first && (range.second.empty() || key < range.second);
    });
}

Bytes* KeptRecords::find_buffer(ByteView key) {
    Write* const write = find_mergeable(key);
    return write != nullptr ? &write->buffered.value : nullptr;
}

std::vector<KeptWrite> KeptRecords::take_writes() {
    KVSTORE_ASSERT(!is_too_large());
    std::vector<KeptWrite> all;
    all.reserve(writes_.size());
    for (Write& write : writes_) {
        Bytes& stored = write.buffered.value;
        if (!write.is_delete) {
            stored.insert(0, RecordHead(write.buffered.head).bytes());
        }
        all.push_back({.key = write.key, .stored = stored, .cause = write.buffered.cause});
    }
    return all;
}

}  // namespace kvstore::mvcc::internal
