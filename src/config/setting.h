// The table of settings.
//
// A setting has one name, such as "resp.addr" in the YAML file. Its flag is --resp-addr, and its
// environment variable is KVSTORE_RESP_ADDR.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "config/config.h"

namespace kvstore::config {

// Where the value of a setting may appear. Each level also allows the places of those below it.
enum class Visibility : std::uint8_t {
    kOfType,   // in a row only: free text is kPrivate, and all other types are kPublic
    kPublic,   // in error messages, support bundles and CONFIG GET
    kPrivate,  // in --print-config; for paths and URLs
    kSecret,   // nowhere
};

// How the values of a type are written.
struct Syntax {
    std::string placeholder;  // "SIZE" or "lsm|memory"; empty: a flag without a value
    std::string accepted;     // completes "expected ...": "a size from 1 MiB to 1 TiB"
    std::string_view hint{};  // follows `accepted` in error messages
    bool is_list = false;     // "a,b,c", or a list in YAML
    bool is_map = false;      // a map in YAML, or the text of one
    bool is_url = false;      // may be a URL, whose query may hold a token
};

// The columns that most rows leave out.
struct Traits {
    Visibility visibility = Visibility::kOfType;
    // Describes a default that depends on the machine.
    std::string_view computed_default{};
    // The Redis parameter with which CONFIG SET changes the setting at run time.
    std::string_view changed_by{};
    // Other flags for the setting, without dashes.
    std::vector<std::string_view> aliases{};
};

// Converts between text and one field of a Config.
class Binding {
public:
    virtual ~Binding() = default;

    // Returns: false if `text` is invalid. The field is unchanged then.
    virtual bool parse(Config& config, std::string_view text) const = 0;
    // Returns: text that parse() turns into the same value.
    [[nodiscard]] virtual std::string format(const Config& config) const = 0;
};

// One row of the table. Immutable once settings() has returned it.
struct Setting {
    std::string_view name;
    std::string_view group;        // the heading in help and on the reference page
    std::string_view description;  // one or two full sentences
    Syntax syntax;
    Traits traits;
    std::shared_ptr<const Binding> binding;

    // Errors: kInvalidArgument that says what is accepted. `config` is unchanged then.
    Status set(Config& config, std::string_view text) const;
    // Calls set(), and records in Config::given that `source` gave the setting.
    Status apply(Config& config, std::string_view text, std::string source) const;
    // Returns: the value as set() accepts it, or "(hidden)" for a secret that is set.
    [[nodiscard]] std::string show(const Config& config) const;
    // Returns: the default as a person would write it; empty if there is none.
    [[nodiscard]] std::string describe_default() const;

    [[nodiscard]] bool is_public() const { return traits.visibility == Visibility::kPublic; }
    [[nodiscard]] bool is_secret() const { return traits.visibility == Visibility::kSecret; }
    // Whether the flag alone means true.
    [[nodiscard]] bool is_switch() const { return syntax.placeholder.empty(); }
    [[nodiscard]] std::string flag() const;                  // "--resp-addr"
    [[nodiscard]] std::string environment_variable() const;  // "KVSTORE_RESP_ADDR"
};

// All settings, group by group.
[[nodiscard]] std::span<const Setting> settings();
// Returns: null if no setting has this name.
[[nodiscard]] const Setting* find_setting(std::string_view name);
// Requires: a setting has this name.
[[nodiscard]] std::string show(const Config& config, std::string_view name);

}  // namespace kvstore::config
