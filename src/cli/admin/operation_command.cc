#include "cli/admin/operation_command.h"

#include <algorithm>
#include <utility>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "base/assert.h"
#include "base/json_escape.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "cli/client/login.h"
#include "cli/terminal/input.h"
#include "cli/terminal/text_table.h"
#include "crypto/certificate.h"
#include "http/json.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;
using admin::Field;

std::string flag_name(const Field& field) {
    std::string name(field.name);
    std::ranges::replace(name, '_', '-');
    return field.source == Field::Source::kSecretFile ? name + "-file" : name;
}

// What help calls the value of a field, and a value for the example.
std::pair<std::string_view, std::string_view> value_of(const Field& field) {
    switch (field.type) {
        case Field::Type::kBool: return {"", ""};
        case Field::Type::kNumber: return {"N", "1"};
        case Field::Type::kDuration: return {"TIME", "10s"};
        case Field::Type::kKeys: return {"KEY", "KEY"};
        case Field::Type::kJson: return {"JSON", "'{}'"};
        case Field::Type::kText:
        case Field::Type::kBytes: break;
    }
    if (field.source != Field::Source::kFlag) {
        return {"FILE", "FILE"};
    }
    return {"TEXT", "TEXT"};
}

Result<std::string> only_line_of(const std::string& text, const std::string& path) {
    std::vector<std::string> lines = split_at(text, '\n');
    for (std::string& line : lines) {
        std::erase(line, '\r');
        line = std::string(http::trim_blanks(line));
    }
    std::erase(lines, "");
    if (lines.size() != 1 || !is_utf8(lines.front())) {
        return usage_error(path + " must hold the secret alone, as one line of text; it has " +
                           std::to_string(lines.size()) + " lines");
    }
    return lines.front();
}

Result<std::string> certificates_of(const std::string& text, const std::string& path) {
    Result<std::string> certificates = crypto::read_certificates(text);
    if (!certificates.ok()) {
        return usage_error(path + ": " + std::string(certificates.status().message()) +
                           "; a DER file needs `openssl x509 -inform der` first");
    }
    return certificates;
}

Result<std::string> read_field_file(const Field& field, const std::string& path) {
    KVSTORE_TRY_OK(field.source == Field::Source::kSecretFile ? check_is_private(path) : Status());
    KVSTORE_TRY(LineReader lines, LineReader::open(path));
    constexpr std::size_t kFileBytesMax = 1U << 20U;
    std::string text;
    while (text.size() <= kFileBytesMax) {
        KVSTORE_TRY(const std::optional<std::string> line, lines.next());
        if (!line) {
            return field.source == Field::Source::kSecretFile ? only_line_of(text, path)
                                                              : certificates_of(text, path);
        }
        text += *line + '\n';
    }
    return usage_error(path + " is too large for --" + flag_name(field));
}

CommandGroup group_of(admin::Permission permission) {
    switch (permission) {
        case admin::Permission::kSecure:
        case admin::Permission::kAudit: return CommandGroup::kSecurity;
        case admin::Permission::kBackup: return CommandGroup::kBackup;
        default: return CommandGroup::kCluster;
    }
}

Command command_of(const admin::Operation& operation) {
    const std::string summary =
        upper_case(operation.help.substr(0, 1)) + std::string(operation.help.substr(1));
    Command command{.words = operation.command,
                    .group = group_of(operation.permission),
                    .summary = keep_text(summary),
                    .description = "",
                    .handler = with_operation<default_text>()};
    std::string description = summary + ".";
    std::string required;
    for (const Field& field : operation.fields) {
        if (field.place == Field::Place::kPath) {
            command.arguments = keep_text(upper_case(flag_name(field)));
            description += "\n" + std::string(command.arguments) + ": " + std::string(field.help);
        } else if (field.name != "keyspace") {
            const auto [value, sample] = value_of(field);
            const std::string help = std::string(field.help) +
                                     (field.type == Field::Type::kKeys ? " (repeatable)" : "") +
                                     (field.is_required ? " (required)" : "");
            const FlagSpec& flag = command.flags.emplace_back(FlagSpec{
                .name = keep_text(flag_name(field)), .value = value, .help = keep_text(help)});
            required += field.is_required ? " " + flag.spelled() + " " + std::string(sample) : "";
        }
    }
    command.flags.push_back({.name = "json", .value = "", .help = "same as -o json"});
    command.description = keep_text(std::move(description));
    const std::string line = "kvstore " + std::string(command.words) +
                             (command.arguments.empty() ? "" : " ") +
                             std::string(command.arguments) + required;
    command.examples = {{keep_text(summary + "."),
                         operation.example.empty() ? keep_text(line) : operation.example}};
    return command;
}

// Requires: `values` is not empty.
Status add_member(json::object& body, const Field& field, const std::vector<std::string>& values) {
    const std::string& text = values.back();
    const auto refuse = [&](const std::string& expected) {
        return usage_error("invalid value '" + text + "' for --" + flag_name(field) +
                           "; expected " + expected);
    };
    if (field.type == Field::Type::kBool) {
        body[field.name] = true;
    } else if (field.type == Field::Type::kNumber) {
        const std::optional<std::uint64_t> number = parse_uint64(text);
        if (!number || *number < field.min || *number > field.max) {
            return refuse("an integer" + (field.max == UINT64_MAX
                                              ? " of at least " + std::to_string(field.min)
                                              : " from " + std::to_string(field.min) + " to " +
                                                    std::to_string(field.max)));
        }
        body[field.name] = *number;
    } else if (field.type == Field::Type::kJson) {
        boost::system::error_code error;
        body[field.name] = json::parse(text, error);
        return error ? refuse("JSON") : Status();
    } else if (field.type == Field::Type::kKeys) {
        json::array& keys = body[field.name].emplace_array();
        for (const std::string& key : values) {
            http::put_bytes(keys.emplace_back(json::object()).as_object(), "key", key);
        }
    } else if (field.source != Field::Source::kFlag) {
        KVSTORE_TRY(const std::string content, read_field_file(field, text));
        http::put_bytes(body, field.name, content);
    } else {
        http::put_bytes(body, field.name, text);
    }
    return {};
}

}  // namespace

Command operation_command(std::string_view name, CommandHandler handler) {
    const admin::Operation* const operation = admin::find_operation(name);
    KVSTORE_ASSERT(operation != nullptr);
    Command command = command_of(*operation);
    command.handler = handler;
    return command;
}

void add_operation_commands(std::span<const admin::Operation> operations, Commands& commands) {
    const auto is_new = [&commands](std::string_view words) {
        return std::ranges::find(commands, words, &Command::words) == commands.end();
    };
    for (const admin::Operation& operation : operations) {
        const std::string_view words = operation.command;
        if (words.empty() || !is_new(words)) {
            continue;
        }
        for (std::size_t end = words.find(' '); end < words.size();
             end = words.find(' ', end + 1)) {
            if (const std::string_view parent = words.substr(0, end); is_new(parent)) {
                const std::string summary = "Manage " + std::string(parent);
                commands.push_back({.words = parent,
                                    .group = group_of(operation.permission),
                                    .summary = keep_text(summary),
                                    .description = keep_text(summary + ".")});
            }
        }
        commands.push_back(command_of(operation));
    }
}

Result<http::ClientRequest> operation_request(const admin::Operation& operation,
                                              const Arguments& arguments,
                                              std::string_view keyspace) {
    std::string path(operation.path());
    if (const std::size_t open = path.find('{'); open != std::string::npos) {
        KVSTORE_ASSERT(!arguments.words().empty());
        path.replace(open, path.find('}') + 1 - open, http::percent_encode(arguments.words()[0]));
    }
    Target target(std::move(path));
    std::optional<json::object> body;
    for (const Field& field : operation.fields) {
        if (field.place == Field::Place::kPath) {
            continue;
        }
        if (field.place == Field::Place::kBody && !body) {
            body.emplace();
        }
        std::vector<std::string> values = arguments.values(flag_name(field));
        if (field.name == "keyspace" && (field.is_required || keyspace != "default")) {
            values = {std::string(keyspace)};
        }
        if (values.empty() && field.is_required) {
            return usage_error("missing flag --" + flag_name(field));
        }
        if (!values.empty() && field.place == Field::Place::kQuery) {
            json::object checked;
            KVSTORE_TRY_OK(add_member(checked, field, values));
            target.add(field.name, field.type == Field::Type::kBool ? "true" : values.back());
        } else if (!values.empty()) {
            KVSTORE_TRY_OK(add_member(*body, field, values));
        }
    }
    return http::ClientRequest{.method = operation.method(),
                               .target = target.text(),
                               .body = body ? json::serialize(*body) : ""};
}

CommandTask run_operation(ClientSession* session, ResponseText text) {
    const auto& operations = admin::operations();
    const auto operation =
        std::ranges::find(operations, session->row.words, &admin::Operation::command);
    KVSTORE_ASSERT(operation != operations.end());
    auto request =
        operation_request(*operation, session->arguments, session->api.options().keyspace);
    if (!request.ok()) {
        co_return report_usage(*session, request.status().message());
    }
    co_return co_await print_response(session, session->api.call_json(*std::move(request)), text);
}

}  // namespace kvstore::cli
