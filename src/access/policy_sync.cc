#include "access/policy_sync.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/assert.h"
#include "base/log.h"
#include "base/text/ascii.h"
#include "crypto/digest.h"
#include "env/on_core.h"
#include "security/policy_file.h"
#include "security/secrets.h"

namespace kvstore::access {
namespace {

constexpr Duration kSyncTick = std::chrono::milliseconds(50);
constexpr Duration kSyncPause = std::chrono::seconds(1);

}  // namespace

PolicySync::PolicySync(kv::Kv& kv, const AccessByCore& cores, PolicySyncOptions options)
    : kv_(kv),
      cores_(cores),
      options_(std::move(options)),
      logins_(kv.env(), std::move(options_.tokens), std::move(options_.ldap)),
      auditor_(kv, options_.settings.audit_bytes_max),
      policy_(std::make_shared<const security::Policy>(std::move(options_.saved))),
      saved_(policy_),
      changing_(kv.env().scheduler, 1),
      worker_(kv.env()) {
    KVSTORE_ASSERT(kv.is_home());
    KVSTORE_ASSERT(cores.size() == kv.env().cores.count());
}

async::Task<void> PolicySync::start() {
    kv_.directory().add_listener([this](const cluster::ClusterView& view) { follow(view.rows); });
    follow(kv_.view()->rows);
    publish();
    const MonotonicTime timeout = kv_.env().clock.now() + (2 * kSyncPause);
    while (is_running_ && !is_confirmed() && kv_.env().clock.now() < timeout) {
        co_await kv_.env().clock.sleep(kSyncTick / 10);
    }
}

void PolicySync::begin_stop() {
    worker_.request_stop();
    logins_.begin_stop();
}

async::Task<void> PolicySync::stop() {
    begin_stop();
    co_await worker_.stop();
    co_await env::wait_for_all_cores(&kv_.env());  // publish() posts to them also without security
    if (is_running_) {
        co_await note_dropped_refusals();
        static_cast<void>(co_await auditor_.anchor());
    }
}

Status PolicySync::readiness() const {
    if (rules_->stage != security::Stage::kRequired) {
        return {};
    }
    if (!is_confirmed()) {
        return {Code::kUnavailable, "this node cannot confirm its access rules with the cluster"};
    }
    return rules_->for_all;
}

// ---- following ----

void PolicySync::follow(const metadata::SystemRows& rows) {
    const std::optional<Bytes> stored = rows.find(security::kVersionKey);
    const std::uint64_t version = stored ? security::version_of_row(*stored) : 0;
    if (!worker_.is_stopping() && stored && (version == 0 || version > policy_->version)) {
        adopt(rows);
    }
}

void PolicySync::adopt(const metadata::SystemRows& rows) {
    Result<security::Policy> policy = security::Policy::of_rows(rows.rows);
    is_unreadable_ = !policy.ok();
    if (is_unreadable_) {
        log_error("the access rules cannot be read", {{"reason", policy.status().message()}});
    } else if (policy->version != 0 && *policy != *policy_) {
        policy_ = std::make_shared<const security::Policy>(*std::move(policy));
    }
    publish();
}

void PolicySync::publish() {
    const security::Settings& settings = options_.settings;
    auto rules = std::make_shared<security::Rules>();
    rules->policy = policy_;
    // A try ends only once the cluster has said that nobody confirmed it.
    rules->stage = is_unreadable_ ? security::Stage::kRequired : policy_->stage.at(confirmed_ms_);
    rules->confirmed_until = confirmed_until_;
    rules->allows_plain = settings.allows_plain;
    rules->takes_spiffe_ids = settings.takes_spiffe_ids;
    rules->salt = rules_->salt;
    rules->withdrawn_signers = logins_.withdrawn_signers();
    rules->ldap_users = logins_.ldap() != nullptr ? logins_.ldap()->users(policy_) : nullptr;
    if (const Status health = auditor_.health(); !health.ok()) {
        rules->for_administration = {
            Code::kUnavailable,
            "the audit log cannot be written (audit.on_failure): " + std::string(health.message())};
        const bool refuses_all = settings.on_audit_failure == security::AuditFailure::kRefuse;
        rules->for_all = refuses_all ? rules->for_administration : Status();
    }
    const bool has_changed = rules->policy != rules_->policy || rules->stage != rules_->stage ||
                             rules->for_administration.ok() != rules_->for_administration.ok() ||
                             rules->withdrawn_signers != rules_->withdrawn_signers ||
                             rules->ldap_users != rules_->ldap_users ||
                             was_confirmed_ != is_confirmed();
    if (!has_changed && rules->confirmed_until == rules_->confirmed_until) {
        return;
    }
    if (rules->stage != rules_->stage) {
        log_info("the security stage has changed", {{"stage", security::stage_name(rules->stage)}});
    }
    const bool begins = rules->stage != security::Stage::kOpen && !std::exchange(is_running_, true);
    if (begins) {
        rules->salt = security::draw_bytes(kv_.env().entropy, crypto::kDigestSize);
    }
    rules->serial = rules_->serial + (has_changed ? 1 : 0);
    was_confirmed_ = is_confirmed();
    rules_ = std::move(rules);
    for (std::uint32_t number = 1; number < cores_.size(); ++number) {
        kv_.env().cores.post(env::CoreId(number), [this, number, newest = rules_] {
            cores_[number]->authenticator().install(*this, newest);
        });
    }
    cores_.front()->authenticator().install(*this, rules_);
    if (begins) {
        auditor_.note({.event = "start", .at_ms = wall_ms()});
        worker_.spawn(confirm_loop());
        worker_.spawn(save_loop());
        worker_.spawn(audit_loop());
        worker_.spawn(anchor_loop());
        worker_.spawn(slow_loop());
        worker_.spawn(ldap_loop());
    }
}

std::vector<cluster::NodeRecord> PolicySync::members() const {
    std::vector<cluster::NodeRecord> nodes = kv_.view()->metadata.nodes;
    std::erase_if(nodes, [](const auto& node) { return !cluster::is_member(node.state); });
    return nodes;
}

async::Task<Status> PolicySync::refresh() {
    return kv_.metadata().refresh(kv_.deadline_after(2 * kSyncPause));
}

// The rules were the newest when the read began, so their age counts from then.
async::Task<Status> PolicySync::confirm() {
    const MonotonicTime begun = kv_.env().clock.now();
    const std::uint64_t begun_ms = wall_ms();
    KVSTORE_CO_TRY(const std::optional<Bytes> stored,
                   co_await kv_.metadata().load_row(Bytes(security::kVersionKey)));
    const std::uint64_t version = stored ? security::version_of_row(*stored) : 0;
    if (is_provisional_ || version > policy_->version) {
        KVSTORE_CO_TRY_OK(co_await refresh());
    }
    // After a recovery the cluster's rules may be older than the saved ones.
    if (std::exchange(is_provisional_, false)) {
        adopt(kv_.view()->rows);
    }
    if (version == 0 || version > policy_->version) {
        co_return Status(Code::kCorruption,
                         "the cluster's access rules are missing or unreadable; if they were lost "
                         "in a recovery, "
                         "run `kvstore security enable --data-dir DIR`");
    }
    const Duration age_max = options_.settings.policy_max_age;
    const bool never_ages = age_max == Duration::zero() || members().size() == 1;
    confirmed_until_ = never_ages ? MonotonicTime::max() : begun + age_max;
    confirmed_ms_ = begun_ms;
    publish();
    co_return Status();
}

async::Task<void> PolicySync::confirm_loop() {
    const Duration age_max = options_.settings.policy_max_age;
    confirmed_until_ = age_max == Duration::zero() ? MonotonicTime::max() : confirmed_until_;
    const Duration interval =
        age_max == Duration::zero() ? kSyncPause : std::min(kSyncPause, age_max / 4);
    for (bool has_logged = false; !worker_.is_stopping();) {
        const Status confirmed = co_await confirm();
        const bool is_stale = !confirmed.ok() && !is_confirmed();
        if (is_stale && !has_logged) {
            log_warning("the access rules cannot be confirmed; authenticated clients are refused",
                        {{"reason", confirmed.message()}});
        }
        has_logged = is_stale;
        co_await worker_.sleep(confirmed.ok() ? interval : 2 * kSyncTick);
    }
}

// ---- files and acknowledgements ----

Bytes PolicySync::seen_key(NodeId node) {
    return "security/seen/" + std::to_string(node.value());
}

async::Task<Status> PolicySync::save_once() {
    const std::shared_ptr<const security::Policy> policy = policy_;
    if (saved_ != policy && (!options_.has_lost_rules || !is_provisional_)) {
        KVSTORE_CO_TRY_OK(co_await security::write_policy_file(&kv_.env().disk, policy.get()));
        saved_ = policy;
    }
    if (owner_key_.empty()) {
        Bytes key = security::draw_api_key(kv_.env().entropy);
        Bytes text = options_.owner_address.to_string() + "\n" + key + "\n";
        KVSTORE_CO_TRY_OK(co_await env::write_file_atomically(
            &kv_.env().disk, std::string(kOwnerKeyFile), std::move(text)));
        owner_key_ = std::move(key);
    }
    if (acknowledged_ != policy->version && is_confirmed() && !is_provisional_) {
        co_await env::wait_for_all_cores(&kv_.env());
        const Status written = co_await kv_.metadata().write_own_row(
            seen_key(kv_.self()), std::to_string(policy->version));
        acknowledged_ = written.ok() ? policy->version : acknowledged_;
    }
    co_return Status();
}

async::Task<void> PolicySync::save_loop() {
    for (bool has_logged = false; !worker_.is_stopping();) {
        const Status kept = co_await save_once();
        if (!kept.ok() && !has_logged) {
            log_warning("the access rules cannot be saved; retrying", {{"reason", kept.message()}});
        }
        has_logged = !kept.ok();
        co_await worker_.sleep(kept.ok() ? kSyncTick : kSyncPause);
    }
}

// ---- audit ----

void PolicySync::note(security::AuditEvent event) {
    constexpr std::size_t kHashBytes = 12;
    // A flood of logins must not push older lines out of the log.
    if (event.event == "login") {
        if (std::exchange(login_second_, event.at_ms / 1000) != event.at_ms / 1000) {
            logged_in_.clear();
        }
        const std::string who = event.user + '\n' + event.address + '\n' + event.action;
        if (!logged_in_.insert(who + std::string(event.protocol)).second) {
            return;
        }
    }
    if (options_.settings.audit_hashes_keys && !event.key.empty()) {
        event.key =
            policy_->secret.empty()
                ? ""
                : hex_text(crypto::hmac_sha256(policy_->secret, event.key).substr(0, kHashBytes));
    }
    auditor_.note(std::move(event));
}

async::Task<void> PolicySync::audit_loop() {
    for (bool has_logged = false; !worker_.is_stopping();) {
        const Status flushed = co_await auditor_.flush();
        if (!flushed.ok() && !has_logged) {
            log_error("the audit log cannot be written", {{"reason", flushed.message()}});
        }
        has_logged = !flushed.ok();
        publish();
        co_await worker_.sleep(flushed.ok() ? 2 * kSyncTick : kSyncPause);
    }
}

async::Task<void> PolicySync::anchor_loop() {
    while (!worker_.is_stopping()) {
        const Status anchored = co_await auditor_.anchor();
        co_await worker_.sleep(anchored.ok() ? 10 * kSyncPause : kSyncPause);
    }
}

async::Task<void> PolicySync::note_dropped_refusals() {
    std::uint64_t count = 0;
    for (std::uint32_t number = 0; number < cores_.size(); ++number) {
        const env::CoreId core(number);
        const auto take = [access = cores_[number].get()] {
            return access->audit().take_dropped_count();
        };
        const std::uint64_t there = co_await env::call_on_core(&kv_.env(), core, take);
        count += there;
    }
    if (count > 0) {
        auditor_.note(
            {.event = "lost", .at_ms = wall_ms(), .action = std::to_string(count) + " refusals"});
    }
}

async::Task<void> PolicySync::slow_loop() {
    while (!worker_.is_stopping()) {
        co_await note_dropped_refusals();
        co_await record_end_of_try();
        co_await logins_.keep_token_keys();
        co_await worker_.sleep(kSyncPause);
    }
}

// audit_loop() publishes what a long round finds, and the end of a grace period.
async::Task<void> PolicySync::ldap_loop() {
    while (!worker_.is_stopping() && logins_.ldap() != nullptr) {
        for (std::uint32_t number = 0; number < cores_.size(); ++number) {
            const env::CoreId core(number);
            const auto take = [access = cores_[number].get()] {
                return access->authenticator().take_ldap_names();
            };
            const std::set<std::string> names = co_await env::call_on_core(&kv_.env(), core, take);
            logins_.ldap()->note_used(names);
        }
        co_await logins_.ldap()->check_users();
        publish();
        co_await worker_.sleep(kSyncPause / 2);
    }
}

// ---- callers ----

async::Task<Result<security::Credential>> PolicySync::prove(security::Arrival arrival) {
    const env::Address peer{.host = arrival.origin.host};
    // The owner's key is for programs on this machine. A Redis proxy need not reveal itself.
    const bool may_be_forwarded =
        arrival.origin.is_forwarded() ||
        (options_.has_proxies && arrival.origin.protocol == security::kRedisProtocol);
    if (!owner_key_.empty() && crypto::is_same_secret(arrival.credentials->secret, owner_key_) &&
        !may_be_forwarded && (peer.is_loopback() || peer.host == options_.owner_address.host)) {
        const security::Credential owner{.kind = security::Credential::Kind::kOwner};
        co_return owner;
    }
    Result<security::Credential> credential = co_await logins_.prove(rules_, std::move(arrival));
    if (rules_->withdrawn_signers != logins_.withdrawn_signers() || logins_.ldap() != nullptr) {
        publish();
    }
    co_return credential;
}

async::Task<std::shared_ptr<const security::Policy>> PolicySync::newest_policy() {
    static_cast<void>(co_await refresh());
    co_return policy_;
}

async::Task<SecurityStatus> PolicySync::status() {
    static_cast<void>(co_await refresh());
    SecurityStatus status;
    const bool has_try_ended = policy_->stage.at(wall_ms()) != policy_->stage.stage;
    status.stage =
        has_try_ended ? security::StageRecord{.stage = security::Stage::kEnabled} : policy_->stage;
    status.audit = auditor_.health();
    for (const cluster::NodeRecord& node : members()) {
        const std::optional<Bytes> seen = kv_.view()->rows.find(seen_key(node.id));
        status.node = node.id == kv_.self() ? node.name : status.node;
        status.nodes.push_back(
            {.name = node.name,
             .http_address = node.http_address,
             .has_newest_rules = seen.value_or("0") == std::to_string(policy_->version)});
    }
    for (std::uint32_t number = 0; number < cores_.size(); ++number) {
        const env::CoreId core(number);
        const auto copy = [access = cores_[number].get()] {
            return access->authenticator().stragglers();
        };
        const security::Stragglers there = co_await env::call_on_core(&kv_.env(), core, copy);
        for (const auto& [straggler, seen_ms] : there) {
            status.stragglers[straggler] = std::max(status.stragglers[straggler], seen_ms);
        }
    }
    co_return status;
}

}  // namespace kvstore::access
