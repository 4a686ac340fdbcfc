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
#include "mvcc/cost/deferred_values.h"
#include "mvcc/ledger/parts.h"

namespace kvstore::mvcc::internal {

// Lifetime  Within its command, whose keys it views. It copies those of pages, which an operation
//           may have made itself.
class KeptRecords {
public:
    // From now on a put of a string may replace the write before it.
    void begin_merging() { is_merging_ = true; }
    // `record` is null if the key is deleted.
    void add(ByteView key, const Record* record, Change::Cause cause);
    // From now on find() shows these keys as deleted, but take_writes() does not. Empty `to`: to
    // the last.
    void forget_range(ByteView from, ByteView to);

    // Returns: whether the key was written. `record` is set then; nullopt: it was deleted.
    bool find(ByteView key, std::optional<Record>& record) const;
    // As RecordStore::find_buffer().
    [[nodiscard]] Bytes* find_buffer(ByteView key);
    // Writes are missing then.
    [[nodiscard]] bool is_too_large() const { return bytes_ > Parts::kKeptBytesMax; }
    // They view this object, on which nothing else may be called afterwards.
    [[nodiscard]] std::vector<KeptWrite> take_writes();

private:
    struct Write {
        ByteView key;
        Bytes page_key;  // which `key` views, if it is of a page
        BufferedRecord buffered;
        bool is_delete = false;
        std::size_t bytes = 0;  // its share of `bytes_`
    };

    // The write that the next put of `key` replaces. Null: that put is a write of its own.
    [[nodiscard]] Write* find_mergeable(ByteView key);

    bool is_merging_ = false;
    std::deque<Write> writes_;
    std::map<ByteView, Write*> newest_;
    std::vector<std::pair<ByteView, ByteView>> forgotten_;
    std::size_t bytes_ = 0;
};

}  // namespace kvstore::mvcc::internal
