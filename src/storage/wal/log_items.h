// Items of the log on their way to another core.
//
// Both ends are one program, so a struct travels as its bytes. Nothing here is stored.
#pragma once

#include <cstddef>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "storage/wal/wal.h"

namespace kvstore::storage {

// Keeps a copy of what it is shown, to show it to another visitor later. Adding never fails.
class LogItems final : public WalVisitor {
public:
    Status on_entry(const LogEntry& entry) override;
    Status on_state(const LogState& state) override;
    Status on_start(GroupId group, Term term, Index index) override;
    Status on_released(GroupId group, Index last) override;
    Status on_drop(GroupId group) override;

    // Errors: the visitor's first; the items behind it are not shown.
    Status show(WalVisitor& visitor) const;

    [[nodiscard]] std::size_t size() const { return bytes_.size(); }
    // Keeps the memory.
    void clear() { bytes_.clear(); }

private:
    Bytes bytes_;
};

}  // namespace kvstore::storage
