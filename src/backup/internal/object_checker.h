// Notices when the repository changes behind the archiver's back.
//
// Each round looks for the marker, and for indexes of another writer. An object check looks for
// every object that the newest restore point needs. After damage, new full backups and lists make
// later restore points independent of it.
#pragma once

#include <map>
#include <string>

#include "backup/internal/change_copier.h"

namespace kvstore::backup {

// Lifetime  Within its archive, queue and copier.
// Runs on   The main core.
// Never     Checks a single file.
class ObjectChecker : ArchivePart {
public:
    ObjectChecker(Archive& archive, RestorePointQueue& queue, ChangeCopier& copier)
        : ArchivePart(archive), queue_(queue), copier_(copier) {}

    // Requires: the archive's lock.
    async::Task<Status> check_before_round();
    [[nodiscard]] bool is_due() const { return !archive_.is_file() && clock_.now() >= check_at_; }
    // Requires: no sweep or rewrite runs meanwhile.
    async::Task<Status> check_objects();
    // Errors: `found`, unless it is kCorruption.
    async::Task<Status> note_damage(Status found);

private:
    async::Task<Status> find_needed_objects();
    async::Task<Status> find_objects(std::map<std::string, ObjectRef> wanted);

    RestorePointQueue& queue_;
    ChangeCopier& copier_;
    MonotonicTime check_at_{};
};

}  // namespace kvstore::backup
