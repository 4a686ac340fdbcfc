// The end of an upgrade: the cluster rises to a level that all of its members understand.
//
// First every member marks its data directory, so that no older program opens it; then one write
// raises the level, on the condition that the records of all nodes are as they were then. So
// wherever a shard has what the level brings, no older program can meet it. Whatever is cut short
// may be asked again.
#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/log.h"
#include "cluster/administration.h"
#include "cluster/directory.h"

namespace kvstore::cluster {
namespace {

// How long writing the level down is tried.
constexpr Duration kTimeout = std::chrono::seconds(5);
constexpr Duration kCallTimeout = std::chrono::seconds(2);
constexpr Duration kPause = std::chrono::milliseconds(100);

std::string called(const NodeRecord& node) {
    return node.name + " (node " + std::to_string(node.id.value()) + ")";
}

std::string hindrance_of(const MemberProgram& member, Level next) {
    if (!member.trouble.ok()) {
        return called(member.record) + " does not respond (" +
               std::string(member.trouble.message()) + "); start it, or remove it";
    }
    if (member.program.newest < next) {
        const std::string version =
            member.program.version.empty() ? "" : " (version " + member.program.version + ")";
        return called(member.record) + " runs a program that is too old" + version +
               ": it supports cluster versions up to " +
               std::to_string(member.program.newest.value());
    }
    return {};
}

// A shard has risen once any replica shows it. Leaders would not do: one may move between two
// questions, and a shard may have none. One whose replicas all are silent is not known to have risen.
std::uint64_t count_shards_below(const std::vector<MemberProgram>& members,
                                 const ClusterView& view) {
    std::map<ShardId, Level> highest;
    for (const MemberProgram& member : members) {
        for (const ReplicaLevel& replica : member.program.replicas) {
            highest[replica.shard] = std::max(highest[replica.shard], replica.level);
        }
    }
    const auto is_below = [&](const ShardRecord& shard) {
        return std::max(highest[shard.id], kFirstLevel) < view.level();
    };
    return static_cast<std::uint64_t>(std::ranges::count_if(view.map->shards(), is_below));
}

// Whether it may be otherwise in a moment.
bool is_passing(const Status& failed) {
    return failed.code() == Code::kConflict || failed.code() == Code::kUnavailable ||
           failed.code() == Code::kDeadlineExceeded;
}

std::string joined(const std::vector<std::string>& texts) {
    std::string all;
    for (const std::string& text : texts) {
        all += (all.empty() ? "" : "; ") + text;
    }
    return all;
}

}  // namespace

// The members as they are now, and the records on which that rests.
//
// Lifetime  In the frame of a call.
class ClusterAdministration::Look {
public:
    explicit Look(Parts& parts) : parts_(parts) {}

    // Errors: the records cannot be read.
    async::Task<Status> look() {
        const async::Deadline deadline = in(kCallTimeout);
        KVSTORE_CO_TRY(metadata::SystemRows rows, co_await parts_.store.read(deadline));
        KVSTORE_CO_TRY(view_, ClusterView::build(std::move(rows)));
        found_ = Upgrade();
        found_.level = view_->level();
        found_.next = found_.level;
        for (const NodeRecord& record : view_->metadata.nodes) {
            if (is_member(record.state)) {
                MemberProgram member = co_await ask(record);
                found_.next = std::max(found_.next, member.program.newest);
                found_.members.push_back(std::move(member));
            }
        }
        found_.shards_below = count_shards_below(found_.members, *view_);
        std::ranges::sort(
            found_.members, {}, [](const MemberProgram& member) { return member.record.id; });
        for (const MemberProgram& member : found_.members) {
            std::string hindrance = hindrance_of(member, found_.next);
            if (found_.level < found_.next && !hindrance.empty()) {
                found_.hindrances.push_back(std::move(hindrance));
            }
        }
        co_return Status();
    }

    // Errors: the first that could not mark its data directory.
    async::Task<Status> mark_directories() {
        for (const MemberProgram& member : found_.members) {
            const async::Deadline deadline = in(kCallTimeout);
            const auto marked =
                co_await parts_.members.program(member.record.id, found_.next, deadline);
            if (!marked.ok()) {
                co_return marked.status().with_context(called(member.record));
            }
        }
        co_return Status();
    }

    // Errors: kConflict: a member has changed since. Those of a write.
    async::Task<Status> raise() {
        ClusterRecord cluster = *view_->metadata.cluster;
        cluster.format_version = found_.next.value();
        metadata::Transaction transaction(view_->rows);
        store_record(transaction, cluster);
        // Also those who are no members: one that is expected, or was replaced, may be taken in
        // meanwhile, and that changes no other row.
        for (const NodeRecord& node : view_->metadata.nodes) {
            transaction.require_unchanged(node_key(node.id));
        }
        const async::Deadline deadline = in(kCallTimeout);
        Status written = co_await parts_.store.commit(std::move(transaction), deadline);
        co_return written;
    }

    [[nodiscard]] const Upgrade& found() const { return found_; }

private:
    // One that was started a moment ago may still refuse connections: it is asked again for a
    // while.
    async::Task<Result<Program>> ask_patiently(NodeId node) {
        const async::Deadline deadline = in(kCallTimeout);
        for (;;) {
            auto program = co_await parts_.members.program(node, Level(), deadline);
            if (program.status().code() != Code::kUnavailable ||
                deadline.has_passed(parts_.env.clock.now())) {
                co_return program;
            }
            co_await parts_.env.clock.sleep(kPause);
        }
    }

    async::Task<MemberProgram> ask(NodeRecord record) {
        MemberProgram member;
        member.record = std::move(record);
        member.program.newest = Level(member.record.protocol_version);
        const auto program = co_await ask_patiently(member.record.id);
        if (program.ok()) {
            member.program = *program;
        } else if (program.status().code() == Code::kInvalidArgument) {
            member.program.newest = kFirstLevel;  // it does not know the question
        } else {
            member.trouble = program.status();
        }
        co_return member;
    }

    [[nodiscard]] async::Deadline in(Duration span) const {
        return async::Deadline::after(parts_.env.clock.now(), span);
    }

    Parts& parts_;
    std::shared_ptr<const ClusterView> view_;
    Upgrade found_;
};

async::Task<Result<Upgrade>> ClusterAdministration::upgrade() {
    Look look(parts_);
    const Status looked = co_await look.look();
    KVSTORE_CO_TRY_OK(looked);
    co_return look.found();
}

async::Task<Result<Upgrade>> ClusterAdministration::end_upgrade(Duration wait) {
    const MonotonicTime begun = parts_.env.clock.now();
    bool may_have_risen = false;
    const auto with_effect = [&may_have_risen](const Status& failed) {
        return may_have_risen && !failed.ok() ? failed.with_unknown_effect() : failed;
    };
    for (;;) {
        Look look(parts_);
        const Status looked = co_await look.look();
        KVSTORE_CO_TRY_OK(with_effect(looked));
        const Upgrade& found = look.found();
        if (!found.hindrances.empty()) {
            co_return with_effect(
                {Code::kConflict,
                 "the upgrade cannot be finalized yet: " + joined(found.hindrances)});
        }
        const Duration spent = parts_.env.clock.now() - begun;
        if (found.is_ended() || (found.level == found.next && (spent >= wait || !is_waiting_))) {
            co_return found;
        }
        if (found.level < found.next) {
            const Status marked = co_await look.mark_directories();
            KVSTORE_CO_TRY_OK(with_effect(marked));
            const Status raised = co_await look.raise();
            may_have_risen = may_have_risen || raised.ok() || raised.effect() == Effect::kUnknown;
            if (raised.ok()) {
                log_info("the cluster version was raised",
                         {{"level", found.next.value()}, {"help", "older programs are refused"}});
            } else if (!is_passing(raised) || spent > kTimeout) {
                co_return with_effect(raised);
            }
        }
        co_await parts_.env.clock.sleep(kPause);
    }
}

}  // namespace kvstore::cluster
