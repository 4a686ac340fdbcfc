// The stages of security, revoked certificates, and the audit log. SecurityService checks the
// permissions.
#include "admin/internal/families.h"
#include "base/text/ascii.h"
#include "crypto/digest.h"
#include "feeds/deliver/feed_logins.h"
#include "feeds/service.h"
#include "security/secrets.h"
#include "security/stage_changes.h"

namespace kvstore::admin {
namespace {

json::object security_body(const access::SecurityStatus& status, const security::Policy& policy) {
    json::object body{{"stage", security::stage_name(status.stage.stage)},
                      {"node", status.node},
                      {"audit", status.audit.ok() ? "ok" : status.audit.to_string()}};
    if (status.stage.try_expires_at_ms != 0) {
        body["try_ends_at_ms"] = status.stage.try_expires_at_ms;
    }
    json::array& nodes = body["nodes"].emplace_array();
    for (const access::SecurityStatus::Node& node : status.nodes) {
        nodes.push_back(json::object{{"name", node.name},
                                     {"http", node.http_address},
                                     {"has_newest_rules", node.has_newest_rules}});
    }
    json::array& clients = body["clients"].emplace_array();
    for (const auto& [client, seen_ms] : status.stragglers) {
        clients.push_back(json::object{{"address", client.host},
                                       {"protocol", client.protocol},
                                       {"user", client.user},
                                       {"tls", client.has_tls},
                                       {"seen_at_ms", seen_ms}});
    }
    body["revoked"] = json::array(policy.revoked.begin(), policy.revoked.end());
    json::object& audited = body["audited"].emplace_object();
    for (const auto& [keyspace, level] : policy.audited) {
        audited[keyspace] = level == security::Audited::kAll ? "all" : "writes";
    }
    return body;
}

std::uint64_t wall_ms_of(const Call& call) {
    return to_unix_ms(call.env().clock.wall_now());
}

// The feeds that are not delivered once logins are required.
json::array locked_out_feeds(const Call& call,
                             const security::Policy& policy,
                             const security::StageRecord& stage) {
    feeds::Service* const service = call.services().feeds;
    if (service == nullptr) {
        return {};
    }
    const bool is_settled =
        stage.stage == security::Stage::kRequired && stage.try_expires_at_ms == 0;
    const auto known = service->shared()->rows.known().load_all<feeds::FeedRecord>();
    return feeds::breakages_json(
        feeds::find_login_breakages(known, policy, !is_settled, wall_ms_of(call)));
}

Reply show_security(Call* call) {
    SecurityService service = security_of(*call);
    KVSTORE_CO_TRY_OK(service.check_may_read());
    const access::SecurityStatus status = co_await call->services().policy_sync->status();
    KVSTORE_CO_TRY(const auto policy, co_await service.policy());
    json::object body = security_body(status, *policy);
    body["breaks"] = locked_out_feeds(*call, *policy, status.stage);
    if (status.stage.stage != security::Stage::kOpen) {
        co_await add_certificates(call, &body, Duration());
    }
    co_return body;
}

Reply enable_security(Call* call) {
    const std::string password = security::draw_password(call->env().entropy);
    const Bytes secret = security::draw_bytes(call->env().entropy, crypto::kDigestSize);
    SecurityService service = security_of(*call);
    KVSTORE_CO_TRY(const crypto::PasswordHash hash, co_await service.hash_password(password));
    const auto edit = [&](security::Policy& policy) {
        return security::enable(policy, secret, hash);
    };
    const json::object body{{"user", security::kFirstUser}, {"password", password}};
    KVSTORE_CO_TRY(json::object enabled,
                   co_await change_rules(call, "security enable", edit, body));
    co_await add_certificates(call, &enabled, kCertificateWait);
    co_return enabled;
}

Reply require_security(Call* call) {
    const std::uint64_t try_ms = call->fields().duration_ms("try");
    const std::uint64_t now_ms = wall_ms_of(*call);
    const auto edit = [=](security::Policy& policy) {
        return security::require(policy, try_ms, now_ms);
    };
    json::object body;
    if (try_ms != 0) {
        body["try_ends_at_ms"] = now_ms + try_ms;
    }
    const access::Authenticator& callers = call->services().access.authenticator();
    const security::StageRecord before = callers.rules().policy->stage;
    const char* const action = try_ms != 0 ? "security require --try" : "security require";
    KVSTORE_CO_TRY(json::object changed, co_await change_rules(call, action, edit, body));
    changed["breaks"] = locked_out_feeds(*call, *callers.rules().policy, before);
    co_return changed;
}

Reply confirm_security(Call* call) {
    const auto edit = [now_ms = wall_ms_of(*call)](security::Policy& policy) {
        return security::confirm(policy, now_ms);
    };
    return change_rules(call, "security confirm", edit, {});
}

Reply relax_security(Call* call) {
    return change_rules(call, "security relax", &security::relax, {});
}

template <bool Revokes>
Reply change_revoked(Call* call) {
    const Bytes given = call->fields().text("fingerprint");
    const Bytes digest = security::parse_hex_text(given).value_or("");
    if (digest.size() != crypto::kDigestSize) {
        co_return bad_request(
            "give the certificate's 64 hexadecimal digits from the audit log (not openssl's "
            "fingerprint), or pass its file to `kvstore cert revoke`");
    }
    const std::string fingerprint = hex_text(digest);
    const auto edit = [&](security::Policy& policy) {
        if (Revokes) {
            policy.revoked.insert(fingerprint);
        } else {
            policy.revoked.erase(fingerprint);
        }
        return Status();
    };
    const std::string action = (Revokes ? "cert revoke " : "cert unrevoke ") + fingerprint;
    co_return co_await change_rules(call, action, edit, json::object());
}

// ---- audit ----

Reply show_audit(Call* call) {
    const security::AuditQuery query{.after = call->fields().number("after").value_or(0),
                                     .user = call->fields().text("user")};
    KVSTORE_CO_TRY_OK(security_of(*call).check_may_read());
    KVSTORE_CO_TRY(const security::AuditPage page,
                   co_await call->services().policy_sync->auditor().read(query));
    // As text, since the hash in each line is of the very bytes of the one before.
    json::object body;
    body["lines"] = json::array(page.lines.begin(), page.lines.end());
    if (page.next != 0) {
        body["next"] = page.next;
    }
    co_return body;
}

Reply verify_audit(Call* call) {
    KVSTORE_CO_TRY_OK(security_of(*call).check_may_read());
    KVSTORE_CO_TRY(const std::uint64_t count,
                   co_await call->services().policy_sync->auditor().verify());
    co_return json::object{{"lines", count}};
}

Reply set_audited(Call* call) {
    const Bytes keyspace = call->fields().text("name");
    const Bytes level = call->fields().text("level");
    if (level != "off" && level != "writes" && level != "all") {
        co_return bad_request("'level' must be off, writes or all");
    }
    const auto edit = [&](security::Policy& policy) {
        policy.audited[keyspace] =
            level == "all" ? security::Audited::kAll : security::Audited::kWrites;
        if (level == "off") {
            policy.audited.erase(keyspace);
        }
        return Status();
    };
    co_return co_await change_rules(
        call, "audit keyspace " + keyspace + " " + level, edit, json::object());
}

}  // namespace

Reply change_rules(Call* call, std::string action, access::RulesEdit edit, json::object body) {
    KVSTORE_CO_TRY(const access::RulesSpread spread,
                   co_await security_of(*call).change(std::move(action), std::move(edit)));
    body["nodes"] = spread.node_count;
    body["silent_nodes"] = json::array(spread.silent_nodes.begin(), spread.silent_nodes.end());
    body["in_force"] = spread.is_in_force;
    co_return body;
}

std::vector<Operation> security_operations() {
    constexpr Field kFingerprint{"fingerprint", kText, "the certificate's SHA-256", kPath};
    // clang-format off
    return {
        {.name = "showSecurity", .permission = kAudit, .handler = show_security,
         .route = "GET /v1/security", .command = "security status",
         .help = "Show the stage, and clients without login or TLS", .audits_details = true,
         .http = kLenient},
        {.name = "enableSecurity", .permission = kSecure, .handler = enable_security,
         .route = "POST /v1/security/enable", .command = "security enable",
         .help = "Create the first user", .audits_details = true},
        {.name = "requireSecurity", .permission = kSecure, .handler = require_security,
         .route = "POST /v1/security/require", .command = "security require",
         .help = "Require a login and TLS",
         .fields = {span_field("try", "undo it after this time, unless it is confirmed")},
         .audits_details = true},
        {.name = "confirmSecurity", .permission = kSecure, .handler = confirm_security,
         .route = "POST /v1/security/confirm", .command = "security confirm",
         .help = "Make a trial permanent", .audits_details = true, .http = kLenient},
        {.name = "relaxSecurity", .permission = kSecure, .handler = relax_security,
         .route = "POST /v1/security/relax", .command = "security relax",
         .help = "Admit clients without login or TLS again", .audits_details = true,
         .http = kLenient},
        {.name = "revokeCertificate", .permission = kSecure, .handler = change_revoked<true>,
         .route = "PUT /v1/security/revoked/{fingerprint}", .command = "cert revoke",
         .help = "Revoke a certificate", .fields = {kFingerprint}, .audits_details = true,
         .http = kLenient},
        {.name = "unrevokeCertificate", .permission = kSecure, .handler = change_revoked<false>,
         .route = "DELETE /v1/security/revoked/{fingerprint}", .command = "cert unrevoke",
         .help = "Accept a revoked certificate again", .fields = {kFingerprint},
         .audits_details = true, .http = kLenient},
        {.name = "showAudit", .permission = kAudit, .handler = show_audit,
         .route = "GET /v1/audit", .command = "audit show", .help = "Read the node's audit log",
         .fields = {{"user", kText, "only this user's records", kQuery},
                    {"after", kNumber, "`next` of the previous page", kQuery}},
         .audits_details = true},
        {.name = "verifyAudit", .permission = kAudit, .handler = verify_audit,
         .route = "GET /v1/audit/verify", .command = "audit verify",
         .help = "Check that the node's audit log is unchanged", .audits_details = true,
         .http = kLenient},
        {.name = "setAudited", .permission = kSecure, .handler = set_audited,
         .route = "PUT /v1/audit/keyspaces/{name}", .command = "audit keyspace",
         .help = "Choose which uses of a keyspace are audited",
         .fields = {{"name", kText, "the keyspace", kPath},
                    required({"level", kText, "off, writes or all"})}, .audits_details = true,
         .http = kLenient},
    };
    // clang-format on
}

}  // namespace kvstore::admin
