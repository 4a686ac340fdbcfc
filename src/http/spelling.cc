#include "http/spelling.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text/ascii.h"

namespace kvstore::http {
namespace {

// Shorter names are close to too many words.
constexpr std::size_t kSpelledSizeMin = 5;

// Usual words, in plain letters, and what they stand for.
constexpr std::array<std::pair<std::string_view, std::string_view>, 32> kSynonyms{{
    {"ttl", "ttl_seconds"},
    {"ttlms", "ttl_seconds"},
    {"ttlsecs", "ttl_seconds"},
    {"ex", "ttl_seconds"},
    {"expire", "ttl_seconds"},
    {"expires", "ttl_seconds"},
    {"expiresin", "ttl_seconds"},
    {"expiresatms", "ttl_seconds"},
    {"expiry", "ttl_seconds"},
    {"expiration", "ttl_seconds"},
    {"lifetime", "ttl_seconds"},
    {"leaseid", "lease"},
    {"snapshot", "position"},
    {"expect", "expected"},
    {"expectedvalue", "expected"},
    {"cas", "expected"},
    {"ifabsent", "expected"},
    {"ifmatch", "expected"},
    {"prevvalue", "expected"},
    {"prevexist", "expected"},
    {"delta", "by"},
    {"amount", "by"},
    {"increment", "by"},
    {"namespace", "keyspace"},
    {"start", "from"},
    {"startkey", "from"},
    {"end", "to"},
    {"endkey", "to"},
    {"rev", "revision"},
    {"startswith", "prefix"},
    {"value64", "value_base64"},
    {"key64", "key_base64"},
}};

// One letter too many, too few or wrong, or two in the wrong order.
bool is_a_slip(std::string_view a, std::string_view b) {
    while (!a.empty() && !b.empty() && a.front() == b.front()) {
        a.remove_prefix(1);
        b.remove_prefix(1);
    }
    while (!a.empty() && !b.empty() && a.back() == b.back()) {
        a.remove_suffix(1);
        b.remove_suffix(1);
    }
    const bool is_swapped = a.size() == 2 && b.size() == 2 && a[0] == b[1] && a[1] == b[0];
    return (a.size() <= 1 && b.size() <= 1) || is_swapped;
}

bool is_meant(const std::string& plain, std::string_view known) {
    const std::string right = plain_letters(known);
    return plain == right ||
           std::ranges::find(kSynonyms, std::pair(std::string_view(plain), known)) !=
               kSynonyms.end() ||
           // Too many words differ from `lease` by one letter: least, leave, please.
           (right.size() >= kSpelledSizeMin && known != "lease" && is_a_slip(plain, right));
}

}  // namespace

bool is_among(std::string_view name, Names names) {
    return std::ranges::find(names, name) != names.end();
}

std::string plain_letters(std::string_view name) {
    std::string plain;
    for (const char c : name) {
        if (c != '_' && c != '-' && c != ' ') {
            plain += to_lower(c);
        }
    }
    return plain;
}

std::string_view meant_by(std::string_view name, Names known) {
    if (is_among(name, known)) {
        return {};
    }
    const std::string plain = plain_letters(name);
    const auto meant = std::ranges::find_if(
        known, [&plain](std::string_view right) { return is_meant(plain, right); });
    return meant == known.end() ? std::string_view() : *meant;
}

std::string list_known(Names known) {
    std::string text = known.empty() ? "leave it out" : "valid names:";
    for (const std::string_view each : known) {
        text += " " + std::string(each);
    }
    return text;
}

Status refuse_name(std::string_view name, const std::string& why) {
    return {Code::kInvalidArgument,
            "'" + std::string(name.substr(0, kQuotedBytesMax)) + "' " + why};
}

Status refuse_misspelled(std::string_view name, std::string_view meant) {
    return refuse_name(name, "is not known; did you mean '" + std::string(meant) + "'?");
}

Status check_only_members(const boost::json::object& body,
                          std::initializer_list<std::string_view> known) {
    for (const auto& member : body) {
        const std::string_view name(member.key().data(), member.key().size());
        const bool is_coded =
            name == "key_base64" || name == "value_base64" || name == "expected_base64";
        if (is_among(is_coded ? name.substr(0, name.find('_')) : name, known)) {
            continue;
        }
        if (name == "keyspace") {
            return refuse_name(name, "belongs in the URL, as ?keyspace=");
        }
        const std::string_view meant = meant_by(name, known);
        return meant.empty() ? refuse_name(name, "is not known; " + list_known(known))
                             : refuse_misspelled(name, meant);
    }
    return {};
}

}  // namespace kvstore::http
