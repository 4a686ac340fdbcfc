#include "aws/profile.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/text/ascii.h"
#include "base/text_encoding.h"

namespace kvstore::aws {
namespace {

constexpr std::string_view kWhiteSpace = " \t\r\n";

constexpr std::string_view kHostLabelLetters = "abcdefghijklmnopqrstuvwxyz0123456789-";
constexpr std::string_view kEcsAgentHost = "169.254.170.2";

// The setting, or else the first of the variables that is not empty.
std::string first_given(std::string setting,
                        const AwsSources& sources,
                        std::initializer_list<const char*> variables) {
    for (const char* const name : variables) {
        if (setting.empty() && sources.find_variable != nullptr) {
            const char* const value = sources.find_variable(name);
            setting = strip(value != nullptr ? value : "", kWhiteSpace);
        }
    }
    return setting;
}

std::string profile_name(const AwsSettings& settings, const AwsSources& sources) {
    const std::string name = first_given(settings.profile, sources, {"AWS_PROFILE"});
    return name.empty() ? "default" : name;
}

std::string usual_aws_file(const AwsSources& sources, const char* variable, std::string_view name) {
    const std::string path = first_given("", sources, {variable});
    return path.empty() ? first_given("", sources, {"HOME"}) + "/.aws/" + std::string(name) : path;
}

Result<Bytes> load_aws_file(const AwsSources& sources, const std::string& path) {
    if (sources.read_file == nullptr) {
        return Status(Code::kInvalidArgument, "this program cannot read " + path);
    }
    KVSTORE_TRY(const Bytes content, sources.read_file(path));
    return to_plain_text(content).value_or("");
}

Result<std::string> load_aws_region(const AwsSettings& settings, const AwsSources& sources) {
    std::string region =
        first_given(settings.region, sources, {"AWS_REGION", "AWS_DEFAULT_REGION"});
    if (region.empty()) {
        const auto text =
            load_aws_file(sources, usual_aws_file(sources, "AWS_CONFIG_FILE", "config"));
        const std::string profile = profile_name(settings, sources);
        const std::string section = profile == "default" ? profile : "profile " + profile;
        region = text.ok() ? find_profile_value(*text, {.section = section, .name = "region"}) : "";
    }
    if (!region.empty() && !is_aws_region(region)) {
        return Status(Code::kInvalidArgument,
                      "the AWS region is not a valid name such as eu-central-1");
    }
    return region.empty() ? "us-east-1" : region;
}

Status load_tls_route(AwsRoute& route, const AwsSettings& settings, const AwsSources& sources) {
    const std::string ca_file = first_given(settings.ca_file, sources, {"AWS_CA_BUNDLE"});
    if (!ca_file.empty()) {
        KVSTORE_TRY(route.authorities, load_aws_file(sources, ca_file));
        if (!route.authorities.contains("-----BEGIN CERTIFICATE-----")) {
            return {Code::kInvalidArgument, ca_file + " holds no certificate in PEM form"};
        }
    }
    KVSTORE_TRY(route.proxy, http::find_https_proxy(route.endpoint.address, sources.find_variable));
    return {};
}

Result<AwsCredentials> checked_credentials(AwsCredentials found, const std::string& source) {
    if (found.id.empty() || found.secret.empty() || !is_aws_token(found.id + found.token)) {
        return Status(Code::kInvalidArgument,
                      "the credentials in " + source + " are incomplete or malformed");
    }
    return found;
}

std::string usual_aws_endpoint(std::string_view service, const std::string& region) {
    return "https://" + std::string(service) + "." + region + ".amazonaws.com" +
           (region.starts_with("cn-") ? ".cn" : "");
}

bool has_keys_in_usual_file(const AwsSources& sources) {
    const auto text = load_aws_file(
        sources, usual_aws_file(sources, "AWS_SHARED_CREDENTIALS_FILE", "credentials"));
    const std::string profile = profile_name({}, sources);
    return text.ok() &&
           !find_profile_value(*text, {.section = profile, .name = "aws_access_key_id"}).empty();
}

Result<std::optional<AwsRole>> load_web_identity(const AwsSettings& settings,
                                                 const AwsSources& sources) {
    const std::string name = first_given("", sources, {"AWS_ROLE_SESSION_NAME"});
    AwsRole role{.token_file = first_given("", sources, {"AWS_WEB_IDENTITY_TOKEN_FILE"}),
                 .arn = first_given("", sources, {"AWS_ROLE_ARN"}),
                 .session_name = name.empty() ? "kvstore" : name};
    if (role.token_file.empty()) {
        return std::optional<AwsRole>();
    }
    if (role.arn.empty()) {
        return Status(Code::kInvalidArgument,
                      "AWS_WEB_IDENTITY_TOKEN_FILE is set; also set AWS_ROLE_ARN to its role");
    }
    KVSTORE_TRY(const std::string region, load_aws_region(settings, sources));
    const std::string given =
        first_given("", sources, {"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"});
    const auto endpoint =
        parse_aws_endpoint(given.empty() ? usual_aws_endpoint("sts", region) : given);
    if (!endpoint.ok() || !endpoint->is_private()) {
        return Status(Code::kInvalidArgument,
                      "set AWS_ENDPOINT_URL_STS to https://HOST[:PORT]; plain http is allowed only "
                      "on this machine");
    }
    role.route.endpoint = *endpoint;
    return std::optional(std::move(role));
}

Result<std::optional<AwsRole>> find_container_role(const AwsSources& sources) {
    const std::string path = first_given("", sources, {"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"});
    if (!path.empty() && !(path.starts_with('/') && is_aws_token(path))) {
        return Status(Code::kInvalidArgument,
                      "set AWS_CONTAINER_CREDENTIALS_RELATIVE_URI to /PATH");
    }
    const std::string url = path.empty()
                                ? first_given("", sources, {"AWS_CONTAINER_CREDENTIALS_FULL_URI"})
                                : "http://" + std::string(kEcsAgentHost) + path;
    if (url.empty()) {
        return std::optional<AwsRole>();
    }
    KVSTORE_TRY(AwsRole role, parse_container_url(url));
    role.token_file = first_given("", sources, {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"});
    role.token = first_given("", sources, {"AWS_CONTAINER_AUTHORIZATION_TOKEN"});
    return std::optional(std::move(role));
}

// There is no default address: outside EC2, any neighbour on the link could answer at the usual one.
Result<std::optional<AwsRole>> find_instance_role(const AwsSources& sources) {
    const std::string url = first_given("", sources, {"AWS_EC2_METADATA_SERVICE_ENDPOINT"});
    const std::string off = first_given("", sources, {"AWS_EC2_METADATA_DISABLED"});
    if (url.empty() || off == "true" || off == "True" || off == "TRUE") {
        return std::optional<AwsRole>();
    }
    const auto endpoint = parse_aws_endpoint(url);
    if (!endpoint.ok()) {
        return endpoint.status().with_context("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    }
    return std::optional(
        AwsRole{.kind = AwsRole::Kind::kInstance, .route = {.endpoint = *endpoint}});
}

}  // namespace

Result<http::Url> parse_aws_endpoint(std::string_view url) {
    if (const auto endpoint = http::parse_url(url); endpoint && endpoint->target == "/") {
        return *endpoint;
    }
    return Status(Code::kInvalidArgument,
                  "write the endpoint as https://HOST[:PORT] or http://HOST[:PORT], without a "
                  "user, a bucket or a path");
}

bool is_aws_region(std::string_view text) {
    return !text.empty() && text.size() < 64 && has_letters_or(text, "-_");
}

bool is_aws_token(std::string_view text) {
    return !text.empty() && is_visible_ascii(text);
}

Result<AwsRole> parse_container_url(std::string_view url) {
    const auto is_agent = [](const std::string& host) {
        return host == kEcsAgentHost || host == "169.254.170.23" || host == "fd00:ec2::23";
    };
    const auto endpoint = http::parse_url(url);
    if (!endpoint || !(endpoint->is_private() || is_agent(endpoint->address.host))) {
        return Status(Code::kInvalidArgument,
                      "set AWS_CONTAINER_CREDENTIALS_FULL_URI to https://HOST[:PORT]/PATH; plain "
                      "http is allowed only on this machine and to the agents of ECS and EKS");
    }
    return AwsRole{.kind = AwsRole::Kind::kContainer, .route = {.endpoint = *endpoint}};
}

std::string find_profile_value(std::string_view text, ProfileKey key) {
    std::string value;
    bool is_inside = false;
    while (!text.empty()) {
        const std::string_view line = strip(take_until(text, '\n'), kWhiteSpace);
        const std::size_t equals = line.find('=');
        const std::string_view name = strip(line.substr(0, equals), kWhiteSpace);
        if (line.starts_with('[')) {
            is_inside = strip(line.substr(1, line.find(']') - 1), kWhiteSpace) == key.section;
        } else if (is_inside && equals != std::string_view::npos &&
                   equals_ignoring_case(name, key.name)) {
            value = strip(line.substr(equals + 1), kWhiteSpace);
        }
    }
    return value;
}

Result<AwsRoute> load_aws_route(const AwsSettings& settings,
                                const AwsSources& sources,
                                AwsService service,
                                const std::string& bucket) {
    AwsRoute route;
    KVSTORE_TRY(route.region, load_aws_region(settings, sources));
    const bool is_s3 = service == AwsService::kS3;
    const std::string given =
        first_given(settings.endpoint,
                    sources,
                    {is_s3 ? "AWS_ENDPOINT_URL_S3" : "AWS_ENDPOINT_URL_KMS", "AWS_ENDPOINT_URL"});
    const std::string usual = usual_aws_endpoint(signing_name(service), route.region);
    KVSTORE_TRY(route.endpoint, parse_aws_endpoint(given.empty() ? usual : given));
    if (!is_s3 && !route.endpoint.is_private()) {
        return Status(Code::kInvalidArgument,
                      "plain http would expose the key to the network; set AWS_ENDPOINT_URL_KMS to "
                      "an https address");
    }
    const bool prefers_host = settings.addressing == Addressing::kVirtual ||
                              (settings.addressing == Addressing::kAuto && given.empty());
    // A wildcard certificate covers one label, so a bucket with a dot stays in the path.
    if (is_s3 && prefers_host && bucket.find_first_not_of(kHostLabelLetters) == std::string::npos) {
        route.endpoint.address.host.insert(0, bucket + ".");
    } else if (is_s3) {
        route.bucket_path = "/" + bucket;
    }
    if (route.endpoint.has_tls) {
        KVSTORE_TRY_OK(load_tls_route(route, settings, sources));
    }
    return route;
}

Result<AwsCredentials> load_aws_credentials(const AwsSettings& settings,
                                            const AwsSources& sources) {
    AwsCredentials given{.id = first_given("", sources, {"AWS_ACCESS_KEY_ID"}),
                         .secret = first_given("", sources, {"AWS_SECRET_ACCESS_KEY"}),
                         .token = first_given("", sources, {"AWS_SESSION_TOKEN"})};
    if (settings.credentials_file.empty() && settings.profile.empty() &&
        !(given.id.empty() && given.secret.empty())) {
        return checked_credentials(std::move(given), "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    }
    const std::string path =
        settings.credentials_file.empty()
            ? usual_aws_file(sources, "AWS_SHARED_CREDENTIALS_FILE", "credentials")
            : settings.credentials_file;
    const auto text = load_aws_file(sources, path);
    if (!text.ok()) {
        return Status(Code::kInvalidArgument,
                      "the node has no credentials; give the server AWS_ACCESS_KEY_ID and "
                      "AWS_SECRET_ACCESS_KEY, a role (on EC2, set "
                      "AWS_EC2_METADATA_SERVICE_ENDPOINT) or a credentials file (" +
                          std::string(text.status().message()) + ")");
    }
    const std::string profile = profile_name(settings, sources);
    const auto value = [&](std::string_view name) {
        return find_profile_value(*text, {.section = profile, .name = name});
    };
    return checked_credentials({.id = value("aws_access_key_id"),
                                .secret = value("aws_secret_access_key"),
                                .token = value("aws_session_token")},
                               "[" + profile + "] of " + path);
}

Result<std::optional<AwsRole>> load_aws_role(const AwsSettings& settings,
                                             const AwsSources& sources) {
    if (!settings.credentials_file.empty() || !settings.profile.empty() ||
        !first_given("", sources, {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"}).empty()) {
        return std::optional<AwsRole>();
    }
    KVSTORE_TRY(auto role, load_web_identity(settings, sources));
    if (!role && !has_keys_in_usual_file(sources)) {
        KVSTORE_TRY(role, find_container_role(sources));
        if (!role) {
            KVSTORE_TRY(role, find_instance_role(sources));
        }
    }
    if (role && role->route.endpoint.has_tls) {
        KVSTORE_TRY_OK(load_tls_route(role->route, settings, sources));
    }
    return role;
}

Result<std::string> load_role_token(const AwsRole& role, const AwsSources& sources) {
    const bool is_in_file = !role.token_file.empty();
    const auto text = is_in_file ? load_aws_file(sources, role.token_file) : role.token;
    if (!text.ok()) {
        return Status(Code::kInvalidArgument,
                      "the server needs to read the token file (" +
                          std::string(text.status().message()) + ")");
    }
    const std::string_view token = strip(*text, kWhiteSpace);
    if ((is_in_file && token.empty()) ||
        std::ranges::any_of(token, [](char c) { return c < ' ' || c > '~'; })) {
        return Status(Code::kInvalidArgument,
                      (is_in_file ? role.token_file : "AWS_CONTAINER_AUTHORIZATION_TOKEN") +
                          " must hold a token as one line of ASCII");
    }
    return std::string(token);
}

}  // namespace kvstore::aws
