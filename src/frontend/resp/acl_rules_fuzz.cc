// Any rules are refused, or give selectors whose text, read again, gives the same selectors' text.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "frontend/resp/acl_rules.h"

namespace {

std::vector<std::string_view> rules_of(std::string_view text) {
    std::vector<std::string_view> rules;
    while (!text.empty()) {
        rules.push_back(text.substr(0, text.find(' ')));
        text.remove_prefix(std::min(rules.back().size() + 1, text.size()));
    }
    return rules;
}

std::string text_of(const kvstore::security::Selector& selector) {
    return kvstore::resp::acl_keys_text(selector) + " " +
           kvstore::resp::acl_channels_text(selector) + " " +
           kvstore::resp::acl_commands_text(selector);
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
    for (const kvstore::security::Selector& selector : user.selectors) {
        const std::string text = text_of(selector);
        kvstore::security::User again;
        KVSTORE_ASSERT(apply_acl_rules(again, rules_of(text), {}).ok());
        KVSTORE_ASSERT(text_of(again.selectors.front()) == text);
    }
    return 0;
}
