#include "frontend/rest/internal/etag.h"

#include <algorithm>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "http/message.h"

namespace kvstore::rest {
namespace {

// "17-5-gzip" and "17-5--gzip" to "17-5".
std::string_view without_coding(std::string_view text) {
    const std::size_t dash = text.rfind('-');
    if (dash == std::string_view::npos || dash + 1 == text.size() ||
        !std::ranges::all_of(text.substr(dash + 1), [](char c) { return c >= 'a' && c <= 'z'; })) {
        return text;
    }
    text = text.substr(0, dash);
    return text.ends_with('-') ? text.substr(0, dash - 1) : text;
}

}  // namespace

std::string Etag::text() const {
    std::string text = "\"" + std::to_string(revision.value());
    if (shard != ShardId()) {
        text += "-" + std::to_string(shard.value());
    }
    return text + "\"";
}

std::optional<Etag> Etag::parse(std::string_view text) {
    if (text.starts_with("W/")) {
        text.remove_prefix(2);
    }
    if (text.size() >= 2 && text.front() == '"' && text.back() == '"') {
        text = text.substr(1, text.size() - 2);
    }
    text = without_coding(text);
    const std::size_t dash = std::min(text.find('-'), text.size());
    const auto revision = parse_uint64(text.substr(0, dash));
    if (!revision) {
        return std::nullopt;
    }
    Etag tag{.revision = Revision(*revision), .shard = ShardId()};
    if (dash < text.size()) {
        const auto shard = parse_uint64(text.substr(dash + 1));
        if (!shard || *shard == 0) {
            return std::nullopt;
        }
        tag.shard = ShardId(*shard);
    }
    return tag;
}

bool lists_etag(std::string_view list, const Etag& current) {
    while (!list.empty()) {
        const std::string_view item = http::trim_blanks(take_until(list, ','));
        const auto tag = Etag::parse(item);
        if (item == "*" || (tag && tag->names(current))) {
            return true;
        }
    }
    return false;
}

}  // namespace kvstore::rest
