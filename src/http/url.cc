#include "http/url.h"

#include <boost/url/parse.hpp>
#include <boost/url/url_view.hpp>

#include "http/message.h"
#include "http/proxy_network.h"

namespace kvstore::http {

std::string Url::authority() const {
    const std::string text = address.to_string();
    return address.port == (has_tls ? 443 : 80) ? text.substr(0, text.rfind(':')) : text;
}

std::optional<Url> parse_url(std::string_view text) {
    // RFC 3986 forbids these characters, but people write them and released versions accepted them.
    constexpr std::string_view kTolerated = "\"<>[\\]^`{|}";
    const std::size_t path = text.find('/', std::string_view("https://").size());
    std::string strict(text.substr(0, path));
    for (const char c : text.substr(strict.size())) {
        strict += kTolerated.contains(c) ? percent_encode({&c, 1}) : std::string(1, c);
    }
    const auto url = boost::urls::parse_absolute_uri(strict);
    if (!url || url->has_userinfo()) {
        return std::nullopt;
    }
    const bool has_tls = url->scheme_id() == boost::urls::scheme::https;
    const auto address =
        parse_authority(std::string(url->encoded_host_and_port()), has_tls ? 443 : 80);
    if (!address || (!has_tls && url->scheme_id() != boost::urls::scheme::http)) {
        return std::nullopt;
    }
    const std::string slash = url->encoded_path().empty() ? "/" : "";
    return Url{.address = *address,
               .has_tls = has_tls,
               .target = slash + std::string(url->encoded_target())};
}

}  // namespace kvstore::http
