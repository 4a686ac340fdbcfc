// A replica's records as they were at one moment, while writes go on.
//
// It reads the newest records, and keeps those that writes have replaced since.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "mvcc/table/change_recorder.h"
#include "replication/programs/fiber_reader.h"

namespace kvstore::replication {

// A reader's failure when it has to begin again.
[[nodiscard]] inline Status outdated_status() {
    return {Code::kConflict, "the keys have changed"};
}

// Runs on  The replica's core.
// Never    Shows a record of another moment: a read that cannot tell fails with outdated_status().
class StableView {
public:
    // Of the replaced records. Beyond it, only records that have not changed can be read.
    static constexpr std::size_t kKeptBytesMax = 16U << 20U;

    // Only `keys` and their pages may be read, unless it is empty.
    // Requires: the replica is on this core, and not in the middle of a command.
    explicit StableView(LocalReplica& replica, std::vector<Bytes> keys = {});

    [[nodiscard]] Revision revision() const { return revision_; }
    // To be called after each wait.
    void collect();

    // As those of FiberReader. A scan goes forward, and shows no values.
    storage::Lookup find(FiberReader& reader, ByteView key, mvcc::Record& record);
    std::optional<mvcc::ScanPage> scan(FiberReader& reader, const mvcc::ScanRequest& request);

private:
    [[nodiscard]] bool find_replaced(ByteView key, mvcc::Record& record) const;
    // Makes a page of the newest state one of this view.
    void restore(const mvcc::ScanRequest& request, mvcc::ScanPage& page) const;
    std::optional<mvcc::ScanPage> count(FiberReader& reader, mvcc::ScanRequest request);

    const Revision revision_;
    std::vector<Bytes> keys_;  // sorted
    std::shared_ptr<mvcc::ChangeRecorder> recorder_;
    std::map<Bytes, Bytes, std::less<>> replaced_;  // as they were stored
    std::size_t bytes_ = 0;
    bool is_complete_ = true;  // it has every replaced record
};

}  // namespace kvstore::replication
