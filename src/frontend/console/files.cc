#include "frontend/console/files.h"

#include <algorithm>
#include <array>
#include <string>

#include "base/hash.h"
#include "base/text/ascii.h"
#include "frontend/console/embedded.h"

namespace kvstore::console {
namespace {

constexpr std::string_view kSecurityPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

struct File {
    std::string_view name;
    std::string_view type;
    ByteView plain;
    ByteView gzip{};  // empty: it is not compressed
    // Weak, since it stands for both encodings.
    std::string tag = "W/\"" + std::to_string(hash64(plain)) + "\"";
};

const File* find_file(std::string_view name) {
    static const EmbeddedFiles kBytes = embedded_files();
    static const std::array<File, 3> kFiles{{
        {"app.js", "text/javascript; charset=utf-8", kBytes.script, kBytes.script_gzip},
        {"app.css", "text/css; charset=utf-8", kBytes.style, kBytes.style_gzip},
        {"icon.svg", "image/svg+xml", kBytes.icon},
    }};
    const auto* const found = std::ranges::find(kFiles, name, &File::name);
    return found != kFiles.end() ? found : nullptr;
}

// Whether a header such as Accept lists `name`, and not with a quality of 0.
bool accepts(const http::Request& request, std::string_view header, std::string_view name) {
    for (std::string_view rest = request.header(header).value_or(""); !rest.empty();) {
        const std::string_view item = take_until(rest, ',');
        if (http::is_media_type(http::trim_blanks(item), name)) {
            const std::size_t quality = item.find("q=");
            return quality == std::string_view::npos ||
                   item.find_first_of("123456789", quality) != std::string_view::npos;
        }
    }
    return false;
}

bool is_read(const http::Request& request) {
    return request.method == http::Method::kGet || request.method == http::Method::kHead;
}

}  // namespace

bool try_serve_file(const http::Request& request, http::Response& response) {
    const std::string_view path = request.path;
    const File* const file = is_read(request) && path.starts_with(kFilesPrefix)
                                 ? find_file(path.substr(kFilesPrefix.size()))
                                 : nullptr;
    if (file == nullptr) {
        return false;
    }
    response = {.headers = {{"ETag", file->tag},
                            {"Cache-Control", "no-cache"},
                            {"Vary", "Accept-Encoding"}}};
    if (request.header("If-None-Match").value_or("").contains(file->tag)) {
        response.status = 304;
        return true;
    }
    const bool is_gzip = !file->gzip.empty() && accepts(request, "Accept-Encoding", "gzip");
    if (is_gzip) {
        response.headers.emplace_back("Content-Encoding", "gzip");
    }
    response.content_type = file->type;
    response.body = is_gzip ? file->gzip : file->plain;
    return true;
}

// Browsers name text/html first. So do older Java clients, which also name image/gif.
bool asks_for_page(const http::Request& request) {
    const std::string_view accepted = request.header("Accept").value_or("");
    return is_read(request) && accepted.substr(0, accepted.find(',')) == "text/html" &&
           !accepts(request, "Accept", "image/gif");
}

void put_page(http::Response& response) {
    response.content_type = "text/html; charset=utf-8";
    response.body = embedded_files().page;
    response.headers.emplace_back("Content-Security-Policy", kSecurityPolicy);
    response.headers.emplace_back("X-Frame-Options", "DENY");
    response.headers.emplace_back("Referrer-Policy", "same-origin");
    response.headers.emplace_back("Cache-Control", "no-store");
}

}  // namespace kvstore::console
