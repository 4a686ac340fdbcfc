#include "replication/replica/pending_changes.h"

#include <utility>

#include "base/landmark.h"
#include "replication/planted_bugs.h"

namespace kvstore::replication {

void PendingChanges::on_applied(Index index, Term term, bool is_joint) {
    for (Change* const change : std::exchange(changes_, {})) {
        const raft::Proposed& place = change->place;
        const bool takes_any = planted_bug(bugs::kGroupTakesAnyChangeForItsOwn);
        change->is_applied = change->is_applied || (takes_any && index > place.first) ||
                             (index == place.first && term == place.term);
        // NOLINTNEXTLINE(bugprone-branch-clone): a change waits on for several reasons
        if ((change->is_applied && is_joint) || (!change->is_applied && takes_any)) {
            changes_.push_back(change);
        } else if (change->is_applied) {
            change->told.set(Status());
        } else if (index > place.first) {
            // A state was received that may hold it.
            change->told.set(
                Status(Code::kUnavailable, "leadership was lost").with_unknown_effect());
        } else if (index == place.first || term > place.term) {
            reach(Landmark::kMembershipChangeLost);
            change->told.set(
                Status(Code::kUnavailable, "leadership was lost; the change was not made"));
        } else {
            changes_.push_back(change);
        }
    }
}

void PendingChanges::give_up(const Status& why) {
    for (Change* const change : std::exchange(changes_, {})) {
        change->told.set(why);
    }
}

}  // namespace kvstore::replication
