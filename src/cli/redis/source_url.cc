#include "cli/redis/source_url.h"

#include <utility>

#include "cli/terminal/arguments.h"
#include "http/message.h"

namespace kvstore::cli::redis {

Result<SourceUrl> parse_source_url(std::string_view text) {
    const Status wrong = usage_error(
        "--from must be redis://[USER:PASSWORD@]HOST[:PORT], or rediss:// for TLS; write a % in "
        "the login as %25");
    SourceUrl url{.has_tls = text.starts_with("rediss://")};
    if (!url.has_tls && !text.starts_with("redis://")) {
        return wrong;
    }
    text.remove_prefix(text.find("//") + 2);
    if (const std::size_t at = text.rfind('@'); at != std::string_view::npos) {
        const std::string_view login = text.substr(0, at);
        const std::size_t colon = login.find(':');
        std::optional<std::string> user = http::percent_decode(login.substr(0, colon));
        if (colon != std::string_view::npos) {
            url.password = http::percent_decode(login.substr(colon + 1));
        }
        if (!user || (colon != std::string_view::npos && !url.password)) {
            return wrong;
        }
        url.user = *std::move(user);
        text.remove_prefix(at + 1);
    }
    text.remove_suffix(text.ends_with('/') ? 1 : 0);
    if (text.find_first_of("/?#") != std::string_view::npos) {
        return usage_error(
            "--from must end with the host or the port, because all databases are imported");
    }
    const bool has_port = !text.ends_with(']') && text.contains(':');
    Result<env::Address> address =
        env::Address::parse(std::string(text) + (has_port ? "" : ":6379"));
    if (!address.ok() || address->host.empty() || address->port == 0) {
        return wrong;
    }
    url.address = *std::move(address);
    return url;
}

}  // namespace kvstore::cli::redis
