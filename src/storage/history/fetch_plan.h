// Where the records are that a read of the past has chosen.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "base/id.h"
#include "storage/history/change_file.h"
#include "storage/history/selection.h"

namespace kvstore::storage::history {

// Lifetime  Within its files.
class FetchPlan {
public:
    using Part = std::pair<ChangeFile*, std::vector<Span>>;

    // For the chosen records that are not filled in.
    explicit FetchPlan(Selection& selection);

    [[nodiscard]] bool may_need(const ChangeFile& file) const;
    // Adds the spans of the file that have such a record. Requires: its spans are known.
    void add(ChangeFile& file);
    // Fills in the record, if the entry has one that was chosen, and has it whole.
    void take_record(const Entry& entry, Selection& selection) const;

    [[nodiscard]] const std::vector<Part>& parts() const { return parts_; }
    [[nodiscard]] std::uint64_t span_bytes() const { return span_bytes_; }
    [[nodiscard]] std::uint64_t record_bytes() const { return record_bytes_; }  // with their keys

private:
    // Of records that their end holds: the offsets of those pieces by file, and the revisions.
    std::map<std::uint64_t, std::vector<std::uint64_t>> offsets_;
    std::vector<Revision> ends_;
    std::vector<Revision> births_;  // of the other records
    std::vector<Part> parts_;
    std::uint64_t span_bytes_ = 0;
    std::uint64_t record_bytes_ = 0;
};

}  // namespace kvstore::storage::history
