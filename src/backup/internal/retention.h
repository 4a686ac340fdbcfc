// Expires old full backups, and removes the objects that a committed index does not name.
//
// Only objects that were begun before that index can go. No later index names them again, also not
// one of another archiver, so a sweep does no harm when it is late or its listing is old.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "backup/internal/change_copier.h"

namespace kvstore::backup {

// Lifetime    Within its archive and copier.
// Runs on     The main core, one sweep at a time.
// Invariants  a sweep removes nothing that one of the last two committed indexes needs
class Retention : ArchivePart {
public:
    // Objects that the store refused to remove, not counting indexes.
    struct Unremoved {
        std::uint64_t count = 0;
        std::vector<std::pair<std::string, Status>> first{};  // names, with the store's refusal
    };

    Retention(Archive& archive, const ChangeCopier& copier)
        : ArchivePart(archive), copier_(copier) {}

    // Drops expired full backups from the index, unless a job may read them.
    // Requires: the archive's lock.
    void expire();
    // Sweeps at the start, after an expiry, and when the store allows removals again.
    async::Task<void> sweep_if_due();
    // Takes the archive's lock.
    // Requires: no full backup is written and no index segment rewritten meanwhile.
    async::Task<Status> sweep();
    // Those of the last sweep.
    [[nodiscard]] const Unremoved& unremoved() const { return unremoved_; }

private:
    struct Serials {
        Serial from{};
        Serial until{};  // exclusive
    };

    async::Task<Status> remove_others(ObjectKind kind,
                                      const std::set<Serial>* kept,
                                      Serials swept,
                                      Unremoved* left);

    const ChangeCopier& copier_;
    bool wants_sweep_ = true;
    Unremoved unremoved_;
    MonotonicTime retry_removal_at_{};
};

}  // namespace kvstore::backup
