#include "server/observe_settings.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <utility>

#include "base/clean_text.h"
#include "http/proxy_network.h"
#include "server/config.h"

namespace kvstore::server {
namespace {

constexpr std::string_view kTracesPath = "/v1/traces";

Status set_trace_endpoint(Config& config, std::string_view text) {
    KVSTORE_TRY_OK(text.empty() ? Status() : parse_collector_url(text).status());
    config.observe.trace_endpoint = text;
    return {};
}

Status set_trace_base(Config& config, std::string_view text) {
    text.remove_suffix(text.ends_with('/') ? 1 : 0);
    return set_trace_endpoint(config, std::string(text).append(kTracesPath));
}

Status set_trace_headers(Config& config, std::string_view text) {
    KVSTORE_TRY_OK(parse_collector_headers(text).status());
    config.observe.trace_headers = text;
    return {};
}

Status set_trace_service(Config& config, std::string_view text) {
    if (text.empty()) {
        return {Code::kInvalidArgument, "the service needs a name, such as kvstore"};
    }
    config.observe.trace_service = text;
    return {};
}

Status set_trace_ratio(Config& config, std::string_view text) {
    double ratio = -1;
    const bool is_share = std::from_chars(text.begin(), text.end(), ratio).ptr == text.end() &&
                          ratio >= 0 && ratio <= 1;
    if (!is_share) {
        return {Code::kInvalidArgument,
                "'" + clean_text(text) + "' is no share: write a number from 0 to 1, such as 0.01"};
    }
    config.observe.trace_ratio = ratio;
    return {};
}

std::string show_trace_ratio(const Config& config) {
    std::array<char, 32> text{};
    return {text.data(), std::to_chars(text.begin(), text.end(), config.observe.trace_ratio).ptr};
}

Status set_log_format_setting(Config& config, std::string_view text) {
    if (text == "auto") {
        config.observe.log_format.reset();
    } else if (text == "json" || text == "text") {
        config.observe.log_format = text == "json" ? LogFormat::kJson : LogFormat::kText;
    } else {
        return {Code::kInvalidArgument,
                "'" + clean_text(text) + "' is no log format: write auto, json or text"};
    }
    return {};
}

std::string show_log_format(const Config& config) {
    if (!config.observe.log_format) {
        return "auto";
    }
    return config.observe.log_format == LogFormat::kJson ? "json" : "text";
}

Status check_otel_protocol(Config& /*config*/, std::string_view text) {
    return text.starts_with("http/")
               ? Status()
               : Status(Code::kInvalidArgument, "kvstore sends OTLP over HTTP; set trace.endpoint");
}

template <auto Field>
std::string show_observe_text(const Config& config) {
    return config.observe.*Field;
}

}  // namespace

Result<CollectorUrl> parse_collector_url(std::string_view text) {
    const bool has_tls = text.starts_with("https://");
    const auto is_plain = [](char c) {
        return c > ' ' && c <= '~' && c != '#';
    };
    if ((has_tls || text.starts_with("http://")) && std::ranges::all_of(text, is_plain)) {
        text.remove_prefix(text.find("//") + 2);
        const std::string_view host = text.substr(0, text.find('/'));
        const std::string_view path = text.substr(host.size());
        if (const auto server = http::parse_authority(host, has_tls ? 443 : 80)) {
            return CollectorUrl{.server = *server,
                                .path = std::string(path.size() > 1 ? path : kTracesPath),
                                .has_tls = has_tls};
        }
    }
    return Status(Code::kInvalidArgument,
                  "write the collector as http://HOST:4318 or https://HOST[:PORT][/PATH]; a login "
                  "goes into trace.headers");
}

Result<http::Headers> parse_collector_headers(std::string_view text) {
    const auto suits_name = [](unsigned char c) {
        return std::isalnum(c) != 0 || c == '-' || c == '_';
    };
    const auto suits_value = [](char c) {
        return c >= ' ' && c <= '~';
    };
    http::Headers headers;
    while (!text.empty()) {
        const std::string_view pair = text.substr(0, text.find(','));
        text.remove_prefix(std::min(pair.size() + 1, text.size()));
        const std::size_t equals = pair.find('=');
        const std::string_view name = http::trim_blanks(pair.substr(0, equals));
        const auto value = equals == std::string_view::npos
                               ? std::nullopt
                               : http::percent_decode(http::trim_blanks(pair.substr(equals + 1)));
        if (!value || name.empty() || !std::ranges::all_of(name, suits_name) ||
            !std::ranges::all_of(*value, suits_value)) {
            return Status(
                Code::kInvalidArgument,
                "header " + std::to_string(headers.size() + 1) +
                    " is malformed: write NAME=VALUE,NAME=VALUE with percent-encoded values");
        }
        headers.emplace_back(name, *value);
    }
    return headers;
}

std::span<const Setting> observe_settings() {
    static const std::array kRows{
        Setting{.name = "log.format",
                .help = "auto, text, or json, which also leaves out the banner",
                .set = set_log_format_setting,
                .show = show_log_format},
        Setting{.name = "trace.endpoint",
                .help = "URL of an OTLP/HTTP collector; turns tracing on",
                .set = set_trace_endpoint,
                .show = show_observe_text<&ObserveSettings::trace_endpoint>},
        Setting{.name = "trace.headers",
                .help = "NAME=VALUE,... for each request to the collector",
                .set = set_trace_headers,
                .show = show_observe_text<&ObserveSettings::trace_headers>},
        Setting{.name = "trace.service_name",
                .help = "the name of the service in traces",
                .set = set_trace_service,
                .show = show_observe_text<&ObserveSettings::trace_service>},
        Setting{.name = "trace.sample_ratio",
                .help = "share of requests without a traceparent that are traced",
                .set = set_trace_ratio,
                .show = show_trace_ratio},
    };
    return kRows;
}

Status apply_otel_environment(Config& config, const char* (*lookup)(const char* name)) {
    using Variable = std::pair<const char*, decltype(Setting::set)>;
    constexpr std::array kVariables{
        Variable("OTEL_EXPORTER_OTLP_PROTOCOL", check_otel_protocol),
        Variable("OTEL_EXPORTER_OTLP_ENDPOINT", set_trace_base),
        Variable("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", set_trace_endpoint),
        Variable("OTEL_EXPORTER_OTLP_HEADERS", set_trace_headers),
        Variable("OTEL_SERVICE_NAME", set_trace_service),
        Variable("OTEL_TRACES_SAMPLER_ARG", set_trace_ratio),
    };
    const auto value_of = [lookup](const char* name) {
        const char* const value = lookup(name);
        return std::string_view(value != nullptr ? value : "");
    };
    if (value_of("OTEL_SDK_DISABLED") == "true" || value_of("OTEL_TRACES_EXPORTER") == "none") {
        return {};
    }
    Config changed = config;
    for (const auto& [name, set] : kVariables) {
        if (const std::string_view value = value_of(name); !value.empty()) {
            KVSTORE_TRY_OK(set(changed, value).with_context(name));
        }
    }
    config.observe = std::move(changed.observe);
    return {};
}

}  // namespace kvstore::server
