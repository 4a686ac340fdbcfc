#include "frontend/rest/internal/names.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace kvstore::rest {
namespace {

namespace json = boost::json;

using Names = std::initializer_list<std::string_view>;

// Shorter names are close to too many words.
constexpr std::size_t kSpelledSizeMin = 5;

// Usual words, in plain letters, and what they stand for.
constexpr std::array<std::pair<std::string_view, std::string_view>, 31> kSynonyms{{
    {"ttl", "ttl_seconds"},
    {"ttlms", "ttl_seconds"},
    {"ttlsecs", "ttl_seconds"},
    {"ex", "ttl_seconds"},
    {"expire", "ttl_seconds"},
    {"expires", "ttl_seconds"},
    {"expiresin", "ttl_seconds"},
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

// Records that were read may be written back with all that they said.
constexpr std::array<std::string_view, 6> kOfRecords{
    "create_revision", "mod_revision", "version_count", "version", "expires_at_ms", "key"};

std::string plain_letters(std::string_view name) {
    std::string plain;
    for (const char c : name) {
        if (c != '_' && c != '-' && c != ' ') {
            plain += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
        }
    }
    return plain;
}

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
           (right.size() >= kSpelledSizeMin && is_a_slip(plain, right));
}

Status refuse(std::string_view name, std::string_view meant) {
    return {Code::kInvalidArgument,
            "'" + std::string(name) + "' is not known; did you mean '" + std::string(meant) + "'?"};
}

bool is_among(std::string_view name, Names names) {
    return std::ranges::find(names, name) != names.end();
}

Status refuse_unknown(std::string_view name, Names known) {
    constexpr std::size_t kQuotedBytesMax = 100;
    name = name.substr(0, kQuotedBytesMax);
    if (name == "keyspace") {
        return {Code::kInvalidArgument, "'keyspace' belongs in the URL, as ?keyspace="};
    }
    if (const std::string_view meant = meant_by(name, known); !meant.empty()) {
        return refuse(name, meant);
    }
    std::string why = "'" + std::string(name) + "' is not known; ";
    why += known.size() == 0 ? "leave it out" : "known here:";
    for (const std::string_view each : known) {
        why += " " + std::string(each);
    }
    return {Code::kInvalidArgument, std::move(why)};
}

}  // namespace

std::string_view meant_by(std::string_view name, Names known) {
    if (is_among(name, known)) {
        return {};
    }
    const std::string plain = plain_letters(name);
    const auto* const meant = std::ranges::find_if(
        known, [&plain](std::string_view right) { return is_meant(plain, right); });
    return meant == known.end() ? std::string_view() : *meant;
}

Status check_members(const json::object& body, Names known) {
    for (const auto& member : body) {
        const std::string_view name(member.key().data(), member.key().size());
        if (std::ranges::find(kOfRecords, name) != kOfRecords.end()) {
            continue;
        }
        const std::string_view meant = meant_by(name, known);
        if (!meant.empty() && !body.contains(meant)) {
            return refuse(name, meant);
        }
    }
    return {};
}

Status check_parameters(const http::Request& request, Names known) {
    for (const auto& [name, value] : request.query) {
        const std::string_view meant = meant_by(name, known);
        if (!meant.empty() && !request.parameter(meant)) {
            return refuse(name, meant);
        }
    }
    return {};
}

Status check_write_parameters(const http::Request& request, Names known) {
    for (const auto& [name, value] : request.query) {
        if (is_meant(plain_letters(name), "expected")) {
            return {Code::kInvalidArgument,
                    "'?" + name +
                        "=' has no effect: a condition is 'expected' in a JSON body, or the header "
                        "If-Match"};
        }
    }
    return check_parameters(request, known);
}

Status check_only_members(const json::object& body, Names known) {
    for (const auto& member : body) {
        const std::string_view name(member.key().data(), member.key().size());
        const bool is_coded = is_among(name, {"key_base64", "value_base64", "expected_base64"});
        if (!is_among(is_coded ? name.substr(0, name.find('_')) : name, known)) {
            return refuse_unknown(name, known);
        }
    }
    return {};
}

Status check_only_parameters(const http::Request& request, Names known) {
    for (const auto& [name, value] : request.query) {
        if (is_among(name, known) || is_among(name, {"keyspace", "consistency", "max_staleness"})) {
            continue;
        }
        const bool means_keyspace = is_meant(plain_letters(name), "keyspace");
        return (means_keyspace ? refuse(name, "keyspace") : refuse_unknown(name, known))
            .with_context("the query");
    }
    return {};
}

Status check_misplaced(const json::object& body, Names names, std::string_view where) {
    for (const std::string_view name : names) {
        if (body.contains(name)) {
            return {Code::kInvalidArgument,
                    "'" + std::string(name) + "' has no effect here: " + std::string(where)};
        }
    }
    return {};
}

}  // namespace kvstore::rest
