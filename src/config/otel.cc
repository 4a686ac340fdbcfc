#include "config/otel.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text/ascii.h"
#include "config/setting.h"

namespace kvstore::config {
namespace {

constexpr std::string_view kTracesPath = "/v1/traces";

// Reads "name=value,name=value" with percent-encoded values. Returns: nullopt if it is malformed.
std::optional<http::Headers> parse_pairs(std::string_view text) {
    http::Headers pairs;
    while (!text.empty()) {
        const std::string_view pair = take_until(text, ',');
        const std::size_t equals = pair.find('=');
        const std::string_view name = http::trim_blanks(pair.substr(0, equals));
        const auto value = http::percent_decode(http::trim_blanks(pair.substr(equals + 1)));
        if (equals == std::string_view::npos || name.empty() || !value) {
            return std::nullopt;
        }
        pairs.emplace_back(name, *value);
    }
    return pairs;
}

struct OtelSampler {
    std::string_view name;
    std::string_view ratio;
    bool reads_argument;
};

// Returns: null for a sampler that kvstore lacks.
const OtelSampler* find_otel_sampler(std::string_view name) {
    static constexpr std::array<OtelSampler, 6> kSamplers{{
        {.name = "always_on", .ratio = "1", .reads_argument = false},
        {.name = "always_off", .ratio = "0", .reads_argument = false},
        {.name = "traceidratio", .ratio = "1", .reads_argument = true},
        {.name = "parentbased_always_on", .ratio = "1", .reads_argument = false},
        {.name = "parentbased_always_off", .ratio = "0", .reads_argument = false},
        {.name = "parentbased_traceidratio", .ratio = "1", .reads_argument = true},
    }};
    const auto* const found = std::ranges::find(kSamplers, name, &OtelSampler::name);
    return found == kSamplers.end() ? nullptr : found;
}

// An empty value means that the variable is not set.
struct OtelVariable {
    std::string name;
    std::string value;

    static OtelVariable read(VariableLookup find_variable, const std::string& name) {
        const char* const value = find_variable(name.c_str());
        return {.name = name, .value = value != nullptr ? value : ""};
    }

    // The exporter's variable for traces overrides its general one.
    static OtelVariable read_exporter(VariableLookup find_variable, const std::string& option) {
        const OtelVariable traces = read(find_variable, "OTEL_EXPORTER_OTLP_TRACES_" + option);
        return traces.value.empty() ? read(find_variable, "OTEL_EXPORTER_OTLP_" + option) : traces;
    }

    Status apply(Config& config, std::string_view setting) const {
        return value.empty() ? Status()
                             : find_setting(setting)->apply(config, value, name).with_context(name);
    }
};

Status apply_exporter(Config& config, VariableLookup find_variable) {
    const auto protocol = OtelVariable::read_exporter(find_variable, "PROTOCOL");
    if (!protocol.value.empty() && !protocol.value.starts_with("http/")) {
        return {Code::kInvalidArgument,
                protocol.name + ": kvstore sends OTLP over HTTP; set trace.endpoint"};
    }
    auto endpoint = OtelVariable::read_exporter(find_variable, "ENDPOINT");
    if (endpoint.name == "OTEL_EXPORTER_OTLP_ENDPOINT" && !endpoint.value.empty()) {
        endpoint.value += kTracesPath.substr(endpoint.value.ends_with('/') ? 1 : 0);
    }
    // A ratio of 0 would still trace requests that a caller has sampled.
    if (OtelVariable::read(find_variable, "OTEL_TRACES_SAMPLER").value != "always_off") {
        KVSTORE_TRY_OK(endpoint.apply(config, "trace.endpoint"));
    }
    return OtelVariable::read_exporter(find_variable, "HEADERS").apply(config, "trace.headers");
}

// A malformed list leaves tracing on; list_ignored_otel_variables() names it.
Status apply_resource(Config& config, VariableLookup find_variable) {
    const auto list = OtelVariable::read(find_variable, "OTEL_RESOURCE_ATTRIBUTES");
    OtelVariable service{.name = list.name, .value = ""};
    for (const auto& attribute : parse_pairs(list.value).value_or(http::Headers())) {
        if (attribute.first == "service.name") {
            service.value = attribute.second;
            continue;
        }
        std::erase_if(config.observe.trace_resource, [&attribute](const auto& earlier) {
            return earlier.first == attribute.first;
        });
        config.observe.trace_resource.push_back(attribute);
    }
    KVSTORE_TRY_OK(service.apply(config, "trace.service_name"));
    return OtelVariable::read(find_variable, "OTEL_SERVICE_NAME")
        .apply(config, "trace.service_name");
}

Status apply_sampler(Config& config, VariableLookup find_variable) {
    auto variable = OtelVariable::read(find_variable, "OTEL_TRACES_SAMPLER");
    const OtelSampler* const sampler = find_otel_sampler(variable.value);
    const bool reads_argument =
        sampler != nullptr ? sampler->reads_argument : variable.value.empty();
    variable.value = sampler != nullptr ? sampler->ratio : "";
    const auto argument = OtelVariable::read(find_variable, "OTEL_TRACES_SAMPLER_ARG");
    return (reads_argument && !argument.value.empty() ? argument : variable)
        .apply(config, "trace.sample_ratio");
}

bool is_supported_otel_variable(std::string_view name, std::string_view value) {
    if (name == "OTEL_TRACES_SAMPLER") {
        return find_otel_sampler(value) != nullptr;
    }
    if (name == "OTEL_RESOURCE_ATTRIBUTES") {
        return parse_pairs(value).has_value();
    }
    if (name == "OTEL_TRACES_EXPORTER") {
        return value == "otlp" || value == "none";
    }
    if (name == "OTEL_SDK_DISABLED") {
        return value == "true" || value == "false";
    }
    for (const std::string option : {"PROTOCOL", "ENDPOINT", "HEADERS"}) {
        if (name == "OTEL_EXPORTER_OTLP_" + option ||
            name == "OTEL_EXPORTER_OTLP_TRACES_" + option) {
            return true;
        }
    }
    return name == "OTEL_TRACES_SAMPLER_ARG" || name == "OTEL_SERVICE_NAME";
}

}  // namespace

std::optional<http::Url> parse_collector_url(std::string_view text) {
    std::optional<http::Url> url = http::parse_url(text);
    if (url && url->target == "/") {
        url->target = kTracesPath;
    }
    return url;
}

Result<http::Headers> parse_collector_headers(std::string_view text) {
    const auto is_safe = [](const auto& header) {
        return has_letters_or(header.first, "-_") &&
               std::ranges::all_of(header.second, [](char c) { return c >= ' ' && c <= '~'; });
    };
    std::optional<http::Headers> headers = parse_pairs(text);
    if (!headers || !std::ranges::all_of(*headers, is_safe)) {
        return Status(Code::kInvalidArgument, "a header for the trace collector is malformed");
    }
    return *std::move(headers);
}

Status apply_otel_environment(Config& config, VariableLookup find_variable) {
    if (OtelVariable::read(find_variable, "OTEL_SDK_DISABLED").value == "true" ||
        OtelVariable::read(find_variable, "OTEL_TRACES_EXPORTER").value == "none") {
        return {};
    }
    Config changed = config;
    KVSTORE_TRY_OK(apply_exporter(changed, find_variable));
    KVSTORE_TRY_OK(apply_resource(changed, find_variable));
    KVSTORE_TRY_OK(apply_sampler(changed, find_variable));
    config = std::move(changed);
    return {};
}

std::string list_ignored_otel_variables(std::span<const std::string_view> environment) {
    std::string ignored;
    for (const std::string_view entry : environment) {
        const std::size_t equals = entry.find('=');
        const std::string_view name = entry.substr(0, equals);
        if (name.starts_with("OTEL_") &&
            !is_supported_otel_variable(name, entry.substr(equals + 1))) {
            ignored.append(ignored.empty() ? "" : ",").append(name);
        }
    }
    return ignored;
}

}  // namespace kvstore::config
