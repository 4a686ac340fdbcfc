// Finds environment variables that nearly name a setting.
#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "config/sources.h"

namespace kvstore::config {
namespace {

constexpr std::string_view kPrefix = "KVSTORE_";
// Shorter names have too many neighbours that mean something else.
constexpr std::size_t kGuessedLettersMin = 4;
// Of the commands that talk to a server.
constexpr auto kClientVariables = std::to_array<std::string_view>({"KVSTORE_ENDPOINTS",
                                                                   "KVSTORE_KEYSPACE",
                                                                   "KVSTORE_PROTOCOL",
                                                                   "KVSTORE_USER",
                                                                   "KVSTORE_PASSWORD",
                                                                   "KVSTORE_PASSWORD_FILE",
                                                                   "KVSTORE_API_KEY",
                                                                   "KVSTORE_API_KEY_FILE",
                                                                   "KVSTORE_CACERT",
                                                                   "KVSTORE_CERT",
                                                                   "KVSTORE_CERT_KEY",
                                                                   "KVSTORE_CONTEXT"});

std::string letters_of(std::string_view variable) {
    std::string letters = upper_case(variable.substr(kPrefix.size()));
    std::erase(letters, '_');
    return letters;
}

bool is_number(std::string_view text) {
    return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

// KVSTORE_SERVICE_HOST, KVSTORE_SERVICE_PORT[_NAME], KVSTORE_PORT=tcp://..., and
// KVSTORE_PORT_7070_TCP[_ADDR|_PORT|_PROTO]; for a service kvstore-peers with _PEERS behind
// KVSTORE.
bool is_of_kubernetes(std::string_view variable, std::string_view value) {
    if (variable.ends_with("_SERVICE_HOST") || variable.contains("_SERVICE_PORT")) {
        return true;
    }
    constexpr std::string_view kPort = "_PORT";
    if (variable.ends_with(kPort) && value.contains("://")) {
        return true;
    }
    const std::size_t port = variable.find("_PORT_");
    if (port == std::string_view::npos) {
        return false;
    }
    const std::string_view rest = variable.substr(port + kPort.size() + 1);
    const std::size_t end = rest.find('_');
    return end != std::string_view::npos && is_number(rest.substr(0, end));
}

// Null where nothing is near enough.
const Setting* meant_by(std::string_view variable) {
    const std::string letters = letters_of(variable);
    std::vector<std::string> known;
    for (const Setting& setting : settings()) {
        known.push_back(letters_of(setting.environment_variable()));
    }
    const auto setting_at = [&known](auto found) {
        return found == known.end() ? nullptr
                                    : &settings()[static_cast<std::size_t>(found - known.begin())];
    };
    const Setting* const same = setting_at(std::ranges::find(known, letters));
    if (same != nullptr || letters.size() < kGuessedLettersMin) {
        return same;
    }
    const std::vector<std::string_view> views(known.begin(), known.end());
    const std::string_view near = nearest_spelling(letters, views);
    if (near.size() >= kGuessedLettersMin) {
        return setting_at(std::ranges::find(known, near));
    }
    // KVSTORE_ADVERTISE_ADDR
    return setting_at(std::ranges::find_if(known, [&letters](const std::string& name) {
        return name.size() >= kGuessedLettersMin && letters.starts_with(name);
    }));
}

}  // namespace

Status check_variable_names(std::span<const std::string_view> environment,
                            Callback<bool(const Setting& setting)> is_given) {
    for (const std::string_view entry : environment) {
        std::string_view value = entry;
        const std::string_view variable = take_until(value, '=');
        if (!variable.starts_with(kPrefix) || is_of_kubernetes(variable, value) ||
            std::ranges::find(kClientVariables, variable) != kClientVariables.end()) {
            continue;
        }
        const Setting* const setting = meant_by(variable);
        if (setting == nullptr || setting->environment_variable() == variable ||
            is_given(*setting)) {
            continue;
        }
        return {Code::kInvalidArgument,
                "unknown environment variable " + std::string(variable) + "; did you mean " +
                    setting->environment_variable() + "?"};
    }
    return {};
}

}  // namespace kvstore::config
