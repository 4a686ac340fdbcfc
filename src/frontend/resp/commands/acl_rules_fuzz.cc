// Any rules are refused, or give selectors whose text, read again, gives the same selectors' text.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "frontend/resp/commands/acl_rules.h"

namespace {

std::vector<std::string_view> rules_of(std::string_view text) {
    std::vector<std::string_view> rules;
    while (!text.empty()) {
        rules.push_back(text.substr(0, text.find(' ')));
        text.remove_prefix(std::min(rules.back().size() + 1, text.size()));
    }
    return rules;
}

std::string text_of(const kvstore::security::User& user) {
    std::string text;
    for (const kvstore::security::Selector& selector : user.selectors) {
        const std::string own = kvstore::resp::acl_keys_text(selector) + " " +
                                kvstore::resp::acl_channels_text(selector) + " " +
                                kvstore::resp::acl_commands_text(user, selector);
        text += text.empty() ? own : " (" + own + ")";
    }
    return text;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using kvstore::resp::apply_acl_rules;
    kvstore::security::User user;
    const auto rules = rules_of({reinterpret_cast<const char*>(data), size});
    KVSTORE_ASSERT(kvstore::resp::acl_rules_without_secrets(rules).size() >= rules.size());
    if (!apply_acl_rules(user, rules, {}).ok()) {
        return 0;
    }
    // A pattern that ends with a bracket would close its selector.
    const std::string text = text_of(user);
    if (static_cast<std::size_t>(std::ranges::count(text, ')')) < user.selectors.size()) {
        kvstore::security::User again;
        KVSTORE_ASSERT(apply_acl_rules(again, rules_of(text), {}).ok());
        KVSTORE_ASSERT(text_of(again) == text);
        KVSTORE_ASSERT(again.has_command_rules == user.has_command_rules);
    }
    kvstore::security::User unchanged = user;
    KVSTORE_ASSERT(apply_acl_rules(unchanged, {}, {}).ok() && unchanged == user);
    return 0;
}
