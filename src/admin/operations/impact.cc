#include "admin/operations/impact.h"

#include <algorithm>
#include <array>
#include <utility>

#include "admin/internal/families.h"
#include "admin/operations/feeds.h"
#include "admin/operations/keyspaces.h"

namespace kvstore::admin {
namespace {

struct NamedAction {
    std::string_view name;
    feeds::Action::Kind kind;
    security::Verb permission;  // of the command
};

constexpr std::array<NamedAction, 5> kNamedActions{{
    {"drop-keyspace", feeds::Action::Kind::kDropKeyspace, security::Verb::kOperate},
    {"disable-history", feeds::Action::Kind::kDisableHistory, security::Verb::kOperate},
    {"restore", feeds::Action::Kind::kRestore, security::Verb::kBackup},
    {"replace", feeds::Action::Kind::kReplace, security::Verb::kBackup},
    {"remove-login", feeds::Action::Kind::kRemoveLogin, security::Verb::kSecure},
}};

// A link does not store with which login its owner calls.
async::Task<bool> login_may_link(Call* call, std::string login) {
    const std::optional<std::string_view> name = security::Credential::key_in_label(login);
    if (!name ||
        !call->services().access.authorizer().may(call->context(), security::Verb::kSecure)) {
        co_return false;
    }
    const auto policy = co_await security_of(*call).policy();
    if (!policy.ok()) {
        co_return false;
    }
    const auto key = (*policy)->keys.find(*name);
    co_return key != (*policy)->keys.end() &&
        std::ranges::any_of(
            (*policy)->grants_of(key->second.roles), [](const security::Grant& grant) {
                return (grant.verbs & security::verbs_of(security::Verb::kLink)) != 0;
            });
}

Reply show_impact(Call* call) {
    const Fields& fields = call->fields();
    const auto* const named =
        std::ranges::find(kNamedActions, fields.text("action"), &NamedAction::name);
    if (named == kNamedActions.end()) {
        co_return bad_request(
            "'action' must be drop-keyspace, disable-history, restore, replace or remove-login");
    }
    access::Authorizer& authorizer = call->services().access.authorizer();
    if (!authorizer.may(call->context(), named->permission)) {
        KVSTORE_CO_TRY_OK(authorizer.authorize_action(
            call->context(), security::Verb::kObserve, "check of " + std::string(named->name)));
    }
    feeds::Action action{.kind = named->kind};
    const bool is_of_login = action.kind == feeds::Action::Kind::kRemoveLogin;
    (is_of_login ? action.login : action.keyspace) = fields.text("target");
    if (named->permission != security::Verb::kBackup && !fields.has("target")) {
        co_return bad_request("'target' is missing; it names the keyspace or login");
    }
    if (named->permission == security::Verb::kOperate) {
        const auto found = co_await find_keyspace(call, action.keyspace);
        KVSTORE_CO_TRY_OK(found.status());
    }
    action.may_link = co_await login_may_link(call, action.login);
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    KVSTORE_CO_TRY(const std::vector<feeds::Breakage> found,
                   co_await feeds::find_breakages(service->shared(), std::move(action)));
    co_return json::object{{"breaks", feeds::breakages_json(found)}};
}

}  // namespace

json::object known_breakages(const Call& call, const feeds::Action& action) {
    json::object member;
    const std::vector<feeds::Breakage> found =
        feeds::list_breakages(metadata::Transaction(call.services().kv.view()->rows), action);
    if (!found.empty()) {
        member["breaks"] = feeds::breakages_json(found);
    }
    return member;
}

json::object with_breakages(json::object response, const json::object& breakages) {
    response.insert(breakages.begin(), breakages.end());
    return response;
}

feeds::Action restore_action(const std::string& keyspace, const std::string& as, bool replaces) {
    return {.kind = replaces ? feeds::Action::Kind::kReplace : feeds::Action::Kind::kRestore,
            .keyspace = as.empty() ? keyspace : as};
}

std::vector<Operation> impact_operations() {
    // clang-format off
    return {
        {.name = "showImpact", .permission = kObserve, .handler = show_impact,
         .route = "GET /v1/impact", .help = "List the feeds and links that an action would break",
         .fields = {required({"action", kText, "what would be done", kQuery}),
                    {"target", kText, "the keyspace or login", kQuery}},
         .audits_details = true, .http = kOwnNames},
    };
    // clang-format on
}

}  // namespace kvstore::admin
