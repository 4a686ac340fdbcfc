// Finds endpoint, region, proxy and credentials: in the settings, then in the variables, then in
// the files that AWS's own tools read. No message repeats a secret or a URL, which may hold one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "aws/settings.h"
#include "aws/sigv4.h"
#include "env/network.h"
#include "http/proxy_network.h"
#include "http/url.h"

namespace kvstore::aws {

enum class AwsService : std::uint8_t { kS3, kKms };

[[nodiscard]] constexpr std::string_view signing_name(AwsService service) {
    return service == AwsService::kS3 ? "s3" : "kms";
}

struct AwsRoute {
    http::Url endpoint{};
    std::string region{};
    std::string bucket_path{};  // "/BUCKET"; empty where the host names the bucket
    std::string authorities{};  // empty: those of the operating system
    std::optional<http::Proxy> proxy{};
};

// A source of temporary credentials.
struct AwsRole {
    enum class Kind : std::uint8_t { kWebIdentity, kContainer, kInstance };

    Kind kind = Kind::kWebIdentity;
    AwsRoute route{};
    std::string token_file{};  // wins over `token`
    std::string token{};
    std::string arn{};
    std::string session_name{};
};

// Reads "https://HOST[:PORT]", or the same with http. Errors: kInvalidArgument.
Result<http::Url> parse_aws_endpoint(std::string_view url);
[[nodiscard]] bool is_aws_region(std::string_view text);
// Whether the text is one word of visible ASCII, and so is safe in the head of a request.
[[nodiscard]] bool is_aws_token(std::string_view text);
// Reads the URL of a container's credentials. Errors: kInvalidArgument.
Result<AwsRole> parse_container_url(std::string_view url);

struct ProfileKey {
    std::string_view section;
    std::string_view name;
};
// Reads a file such as ~/.aws/credentials. Returns: empty if the key is not there.
[[nodiscard]] std::string find_profile_value(std::string_view text, ProfileKey key);

// These may block. `bucket` is empty for KMS. Errors: kInvalidArgument that says what to set.
Result<AwsRoute> load_aws_route(const AwsSettings& settings,
                                const AwsSources& sources,
                                AwsService service,
                                const std::string& bucket);
Result<AwsCredentials> load_aws_credentials(const AwsSettings& settings, const AwsSources& sources);
// Chooses the first of: keys in variables, a web identity, keys in the file, the container's role,
// the instance's role. Sends nothing. Returns: nullopt where load_aws_credentials() applies.
Result<std::optional<AwsRole>> load_aws_role(const AwsSettings& settings,
                                             const AwsSources& sources);
// Returns: the token that the role's source asks for; empty if it needs none.
Result<std::string> load_role_token(const AwsRole& role, const AwsSources& sources);

}  // namespace kvstore::aws
