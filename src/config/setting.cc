#include "config/setting.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/clean_text.h"
#include "base/parse.h"
#include "base/text/ascii.h"

namespace kvstore::config {

Status Setting::set(Config& config, std::string_view text) const {
    if (binding->parse(config, text)) {
        return {};
    }
    const std::string value = is_public() ? " '" + clean_text(text) + "'" : "";
    return {Code::kInvalidArgument,
            "invalid value" + value + "; expected " + syntax.accepted + std::string(syntax.hint)};
}

Status Setting::apply(Config& config, std::string_view text, std::string source) const {
    KVSTORE_TRY_OK(set(config, text));
    config.given[name] = std::move(source);
    return {};
}

std::string Setting::show(const Config& config) const {
    const std::string value = binding->format(config);
    return is_secret() && !value.empty() ? "(hidden)" : value;
}

std::string Setting::describe_default() const {
    if (!traits.computed_default.empty()) {
        return std::string(traits.computed_default);
    }
    const std::string value = show(Config());
    const std::uint64_t bytes = syntax.placeholder == "SIZE" ? parse_uint64(value).value_or(0) : 0;
    std::string with_unit = format_size(bytes);
    std::erase(with_unit, ' ');
    return bytes != 0 && parse_size(with_unit) == bytes ? with_unit : value;
}

std::string Setting::flag() const {
    std::string text = "--" + std::string(name);
    std::ranges::replace_if(text, [](char c) { return c == '.' || c == '_'; }, '-');
    return text;
}

std::string Setting::environment_variable() const {
    std::string variable = "KVSTORE_" + upper_case(name);
    std::ranges::replace(variable, '.', '_');
    return variable;
}

const Setting* find_setting(std::string_view name) {
    const auto found = std::ranges::find(settings(), name, &Setting::name);
    return found == settings().end() ? nullptr : &*found;
}

std::string show(const Config& config, std::string_view name) {
    const Setting* const setting = find_setting(name);
    KVSTORE_ASSERT(setting != nullptr);
    return setting->show(config);
}

}  // namespace kvstore::config
