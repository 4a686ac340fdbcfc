// The writes of a prepare or of an all-or-nothing command, before they are stored. Only its later
// operations see them.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "mvcc/ledger/parts.h"

namespace kvstore::mvcc::internal {

// Lifetime  Within its command, whose keys it views.
class KeptRecords {
public:
    // `stored` is a record; empty: the key is deleted.
    void add(ByteView key, Bytes stored, Change::Cause cause) {
        bytes_ += key.size() + stored.size();
        if (!is_too_large()) {
            const ByteView kept = records_.emplace_back(std::move(stored));
            writes_.push_back({.key = key, .stored = kept, .cause = cause});
            newest_.insert_or_assign(key, kept);
        }
    }
    // From now on find() shows these keys as deleted, but writes() does not. Empty `to`: to the last.
    void forget_range(ByteView from, ByteView to) {
        if (to.empty() || from < to) {
            newest_.erase(newest_.lower_bound(from),
                          to.empty() ? newest_.end() : newest_.lower_bound(to));
            forgotten_.emplace_back(from, to);
        }
    }

    // Nullopt: the key was not written.
    [[nodiscard]] std::optional<ByteView> find(ByteView key) const {
        if (const auto found = newest_.find(key); found != newest_.end()) {
            return found->second;
        }
        for (const auto& [from, to] : forgotten_) {
            if (key >= from && (to.empty() || key < to)) {
                return ByteView();
            }
        }
        return std::nullopt;
    }
    // Writes are missing then.
    [[nodiscard]] bool is_too_large() const { return bytes_ > Parts::kKeptBytesMax; }
    [[nodiscard]] const std::vector<KeptWrite>& writes() const { return writes_; }

private:
    std::deque<Bytes> records_;
    std::vector<KeptWrite> writes_;
    std::map<ByteView, ByteView> newest_;
    std::vector<std::pair<ByteView, ByteView>> forgotten_;
    std::size_t bytes_ = 0;
};

}  // namespace kvstore::mvcc::internal
