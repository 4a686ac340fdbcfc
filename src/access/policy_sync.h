// Keeps the access rules of a node: follows the system shard, installs the rules in every
// core's Access, confirms that they are the newest, and changes them. docs/internals/security.md has the
// protocol.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "access/access.h"
#include "access/auditor.h"
#include "async/sync.h"
#include "async/task.h"
#include "env/worker.h"
#include "kv/kv.h"
#include "security/logins.h"
#include "security/settings.h"

namespace kvstore::access {

// Two lines: an HTTP address of the node, and a key that is good on this machine until the node stops.
inline constexpr std::string_view kOwnerKeyFile = "admin.key";

// Changes a copy of the newest rules. It runs on the main core, again if another change came first.
using RulesEdit = Callback<Status(security::Policy& policy)>;

// How far a change has spread.
struct RulesSpread {
    std::size_t node_count = 0;
    std::vector<std::string> silent_nodes;  // that have not acknowledged it
    // Every node has it, or has been silent for so long that it refuses authenticated clients.
    bool is_in_force = false;
};

struct SecurityStatus {
    struct Node {
        std::string name;
        std::string http_address;
        bool has_newest_rules = false;
    };

    std::string node;             // that reports it
    security::StageRecord stage;  // of a try that has ended: kEnabled
    std::vector<Node> nodes;
    security::Stragglers stragglers;  // of this node
    Status audit;
};

struct PolicySyncOptions {
    security::Settings settings{};
    security::TokenOptions tokens{};
    security::LdapOptions ldap{};
    security::Policy saved{};  // from the data directory
    // The directory is secured, and `saved` is gone. Unconfirmed rules must not take its place.
    bool has_lost_rules = false;
    env::Address owner_address{};  // where a program on this machine finds the HTTP port
    bool has_proxies = false;
    // Asked before logins become required. Errors: kConflict. Empty: nothing is asked.
    Callback<async::Task<Status>()> may_require{};
};

// While the cluster is open it has no timer and writes no file.
//
// Lifetime  Owned by the node. start() before any front end serves; stop() after all have stopped
//           and before the Kv does. Outlives the Kv's stop().
// Runs on   The main core.
class PolicySync {
public:
    // `cores` outlives it.
    PolicySync(kv::Kv& kv, const AccessByCore& cores, PolicySyncOptions options);

    // Suspends: until the rules are confirmed, for two seconds at most.
    async::Task<void> start();
    // Ends the waiting of logins and changes.
    void begin_stop();
    async::Task<void> stop();

    // Errors: kUnavailable: authenticated clients are refused.
    [[nodiscard]] Status readiness() const;
    [[nodiscard]] Status audit_health() const { return auditor_.health(); }
    [[nodiscard]] security::Stage stage() const { return rules_->stage; }
    // Logins are required, and not just for a try.
    [[nodiscard]] bool is_secured() const {
        return policy_->stage == security::StageRecord{.stage = security::Stage::kRequired};
    }

    // ---- the caller has been authorized ----

    async::Task<Result<security::Credential>> prove(security::Arrival arrival);
    void note(security::AuditEvent event);
    // Suspends: until every node has the change. A silent node is waited for 1.5 s; if the change
    //           takes anything away, for security.policy_max_age and half a second.
    // Errors:   those of `edit`, of check_policy() and of a write. kConflict: the cluster is open,
    //           or the change would lock out its caller or a node.
    async::Task<Result<RulesSpread>> change(security::Caller caller, RulesEdit edit);
    // At least as new as the last change, if the cluster can be reached.
    async::Task<std::shared_ptr<const security::Policy>> newest_policy();
    async::Task<SecurityStatus> status();
    [[nodiscard]] security::Logins& logins() { return logins_; }
    [[nodiscard]] Auditor& auditor() { return auditor_; }

private:
    struct Written {
        std::uint64_t version = 0;
        bool takes_away = false;
    };

    // ---- following (policy_sync.cc) ----
    void follow(const metadata::SystemRows& rows);
    void adopt(const metadata::SystemRows& rows);
    void publish();
    [[nodiscard]] bool is_confirmed() const { return kv_.env().clock.now() < confirmed_until_; }
    [[nodiscard]] std::uint64_t wall_ms() const { return to_unix_ms(kv_.env().clock.wall_now()); }
    async::Task<Status> refresh();
    async::Task<Status> confirm();
    async::Task<void> confirm_loop();
    async::Task<void> save_loop();
    async::Task<Status> save_once();
    async::Task<void> audit_loop();
    async::Task<void> anchor_loop();
    async::Task<void> note_dropped_refusals();
    async::Task<void> slow_loop();
    async::Task<void> ldap_loop();
    [[nodiscard]] static Bytes seen_key(NodeId node);
    [[nodiscard]] std::vector<cluster::NodeRecord> members() const;

    // ---- changing (policy_changes.cc) ----
    async::Task<Result<Written>> write_change(const security::Caller* caller, RulesEdit* edit);
    async::Task<Status> plan_change(metadata::Transaction* transaction,
                                    const security::Caller* caller,
                                    RulesEdit* edit,
                                    Written* written);
    async::Task<void> record_end_of_try();
    async::Task<Status> check_may_require(const security::Caller* caller, std::uint64_t version);
    // Errors: those of a read.
    async::Task<Result<RulesSpread>> load_spread(std::uint64_t version);
    async::Task<RulesSpread> wait_for_spread(Written written);

    kv::Kv& kv_;
    const AccessByCore& cores_;
    PolicySyncOptions options_;
    security::Logins logins_;
    Auditor auditor_;

    std::shared_ptr<const security::Policy> policy_;
    std::shared_ptr<const security::Rules> rules_ = std::make_shared<const security::Rules>();
    MonotonicTime confirmed_until_{};
    std::uint64_t confirmed_ms_ = 0;  // the date at which the last confirmation began
    std::uint64_t login_second_ = 0;
    std::set<std::string> logged_in_;  // in that second
    bool was_confirmed_ = false;       // when `rules_` were installed
    bool is_provisional_ = true;       // no confirmation has come in this run
    bool is_unreadable_ = false;       // the system shard has rules that this node cannot read
    std::shared_ptr<const security::Policy> saved_;
    std::uint64_t acknowledged_ = 0;  // the version
    Bytes owner_key_;                 // empty: its file is not written yet

    bool is_running_ = false;  // the loops
    async::Semaphore changing_;
    env::Worker worker_;
};

}  // namespace kvstore::access
