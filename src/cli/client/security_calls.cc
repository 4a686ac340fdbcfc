#include "cli/client/security_calls.h"

#include <array>
#include <ctime>
#include <utility>

#include <boost/json/serialize.hpp>

#include "cli/terminal/output.h"
#include "cli/terminal/shown_text.h"

namespace kvstore::cli {

JsonAnswer call_admin_api(ClientSession* session,
                          http::Method method,
                          std::string path,
                          const boost::json::object& body) {
    const bool has_body = method != http::Method::kGet && method != http::Method::kDelete;
    return session->api.call_json({.method = method,
                                   .target = std::move(path),
                                   .body = has_body ? boost::json::serialize(body) : ""});
}

ApiClient client_of_node(const ClientSession& session, const env::Address& node) {
    ApiOptions options = session.api.options();
    options.endpoints = {node};
    return {session.env, std::move(options)};
}

ExitCode print_text_or_json(const ClientSession& session,
                            const boost::json::object& answer,
                            const std::string& text) {
    write_output(session.format == OutputFormat::kJson ? json_line(answer) : text);
    return ExitCode::kOk;
}

std::string spread_text(const boost::json::object& answer) {
    const boost::json::value* const listed = answer.if_contains("silent_nodes");
    const boost::json::array silent =
        listed != nullptr && listed->is_array() ? listed->as_array() : boost::json::array();
    const std::int64_t count = number_of(answer, "nodes");
    std::string text = "on " + std::to_string(count - std::ssize(silent)) + " of " +
                       std::to_string(count) + " nodes";
    for (const boost::json::value& name : silent) {
        text += (&name == silent.data() ? "; " : ", ") +
                shown_text(name.is_string() ? name.as_string() : "");
    }
    if (silent.empty()) {
        return text;
    }
    return text + (truth_of(answer, "in_force")
                       ? " did not respond, and now rejects authenticated clients"
                       : " did not respond, and may still apply the previous rules");
}

CommandTask run_change(ClientSession* session, JsonAnswer change, std::string done) {
    KVSTORE_CO_TRY(const boost::json::object answer, co_await std::move(change));
    std::string text = done + " " + spread_text(answer) + "\n";
    for (const std::string name : {"password", "key"}) {
        if (answer.contains(name)) {
            text += "  " + name + "  " + shown_member(answer, name) + "  (shown once)\n";
        }
    }
    co_return print_text_or_json(*session, answer, text);
}

std::string shown_member(const boost::json::object& from, std::string_view name) {
    const Bytes text = bytes_of(from, name).value_or("");
    return text.empty() ? text : shown_text(text);
}

std::string utc_text(std::int64_t unix_ms) {
    const std::time_t seconds = unix_ms / 1000;
    std::tm parts{};
    ::gmtime_r(&seconds, &parts);
    std::array<char, 48> text{};
    return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S UTC", &parts)};
}

}  // namespace kvstore::cli
