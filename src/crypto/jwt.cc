#include "crypto/jwt.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <cjose/cjose.h>
#include <jansson.h>
#include <openssl/err.h>

#include "base/parse.h"
#include "crypto/digest.h"

namespace kvstore::crypto {
namespace {

bool is_json_object(const json_t* value) {
    return json_is_object(value);
}

bool is_json_number(const json_t* value) {
    return json_is_number(value);
}

using TokenJson = std::unique_ptr<json_t, decltype([](json_t* json) { json_decref(json); })>;
using Jwk =
    std::unique_ptr<cjose_jwk_t, decltype([](cjose_jwk_t* key) { cjose_jwk_release(key); })>;
using Jws =
    std::unique_ptr<cjose_jws_t, decltype([](cjose_jws_t* jws) { cjose_jws_release(jws); })>;

Status bad_token(std::string_view why) {
    return {Code::kUnauthenticated, "the token " + std::string(why)};
}

TokenJson json_of(std::string_view text) {
    return TokenJson(json_loadb(text.data(), text.size(), JSON_REJECT_DUPLICATES, nullptr));
}

std::string_view text_in(const json_t* value) {
    return json_is_string(value)
               ? std::string_view(json_string_value(value), json_string_length(value))
               : std::string_view();
}

std::string_view text_in(const json_t* object, const char* name) {
    return text_in(json_object_get(object, name));
}

// Of an array, or of one text.
std::vector<std::string> texts_in(const json_t* value) {
    std::vector<std::string> texts;
    if (json_is_string(value)) {
        texts.emplace_back(text_in(value));
    }
    for (std::size_t i = 0; i < json_array_size(value); ++i) {
        texts.emplace_back(text_in(json_array_get(value, i)));
    }
    return texts;
}

// A dot may separate two names or be part of one, as in kubernetes.io.namespace.
json_t* find_claim(const json_t* claims, const std::string& path) {
    json_t* found = json_object_get(claims, path.c_str());
    for (std::size_t dot = path.find('.'); found == nullptr && dot != std::string::npos;
         dot = path.find('.', dot + 1)) {
        if (const json_t* const inner = json_object_get(claims, path.substr(0, dot).c_str())) {
            found = find_claim(inner, path.substr(dot + 1));
        }
    }
    return found;
}

std::vector<std::string> split_scopes(std::string_view text) {
    std::vector<std::string> scopes;
    for (std::size_t at = 0; (at = text.find_first_not_of(' ', at)) != std::string_view::npos;) {
        at += scopes.emplace_back(text.substr(at, text.find(' ', at) - at)).size();
    }
    return scopes;
}

std::vector<std::string> read_roles(const json_t* claims, const std::string& path) {
    json_t* const claim = find_claim(claims, path);
    // Only scopes are split at spaces. Otherwise the group "shop admin" would give the role admin.
    if ((path == "scope" || path == "scp") && !text_in(claim).empty()) {
        return split_scopes(text_in(claim));
    }
    std::vector<std::string> roles = texts_in(claim);
    for (void* at = json_object_iter(claim); at != nullptr; at = json_object_iter_next(claim, at)) {
        const json_t* const value = json_object_iter_value(at);
        if (json_typeof(value) == JSON_TRUE || is_json_object(value)) {
            roles.emplace_back(json_object_iter_key(at));
        }
    }
    return roles;
}

// Headers that point to a key (jku, jwk, x5u, x5c) are ignored: only the issuer's set is trusted.
Status check_token_header(const json_t* header, const TokenRules& rules) {
    const std::string_view algorithm = text_in(header, "alg");
    if (!is_token_algorithm(algorithm) || std::ranges::count(rules.algorithms, algorithm) == 0) {
        return bad_token("has an algorithm that security.jwt.algorithms does not list");
    }
    for (const char* const name : {"crit", "enc", "zip", "b64"}) {
        if (json_object_get(header, name) != nullptr) {
            return bad_token("has the header '" + std::string(name) + "', which is not accepted");
        }
    }
    return {};
}

Result<TokenClaims> read_claims(const json_t* claims,
                                const TokenRules& rules,
                                std::uint64_t now_ms) {
    constexpr double kLeeway = 30;
    constexpr double kFarFuture = 1e11;
    constexpr std::size_t kSubjectBytesMax = 256;
    const double now = static_cast<double>(now_ms) / 1000;
    const json_t* const end = json_object_get(claims, "exp");
    const json_t* const begin = json_object_get(claims, "nbf");
    const std::string_view subject = text_in(claims, "sub");
    if (text_in(claims, "iss") != rules.issuer) {
        return bad_token("has a different issuer than security.jwt.issuer");
    }
    if (std::ranges::count(texts_in(json_object_get(claims, "aud")), rules.audience) == 0) {
        return bad_token("is for another audience than security.jwt.audience");
    }
    if (!is_json_number(end) || subject.empty() || subject.size() > kSubjectBytesMax) {
        return bad_token("needs 'exp', and a 'sub' of 1 to 256 bytes");
    }
    // No user could be named after such a subject, so it could not be disabled.
    if (std::ranges::any_of(subject, [](unsigned char c) { return c < ' ' || c == 0x7f; })) {
        return bad_token("has a control character in 'sub'");
    }
    if (json_number_value(end) + kLeeway <= now) {
        return bad_token("has expired by this node's clock");
    }
    if (begin != nullptr && (!is_json_number(begin) || json_number_value(begin) - kLeeway > now)) {
        return bad_token("is not valid yet by this node's clock");
    }
    const double ends = std::min(json_number_value(end) + kLeeway, kFarFuture);
    return TokenClaims{.subject = std::string(subject),
                       .roles = read_roles(claims, rules.role_claim),
                       .expires_at_ms = static_cast<std::uint64_t>(ends * 1000)};
}

// cjose aborts the process on some malformed base64, so it gets only numbers that were encoded here.
// Returns: the public part of `key` as JSON; empty if a number is missing or malformed.
std::string public_key_text(const json_t* key, bool is_rsa) {
    const TokenJson copy(json_object());
    for (const char* const name : {"kty", "crv"}) {
        json_object_set(copy.get(), name, json_object_get(key, name));
    }
    for (const char* const name : {is_rsa ? "n" : "x", is_rsa ? "e" : "y"}) {
        const Bytes number = base64_decode(text_in(key, name)).value_or("");
        if (number.empty()) {
            return {};
        }
        json_object_set_new(copy.get(), name, json_string(base64url_encode(number).c_str()));
    }
    std::string text(json_dumpb(copy.get(), nullptr, 0, 0), '\0');
    json_dumpb(copy.get(), text.data(), text.size(), 0);
    return text;
}

Jwk import_key(const json_t* key) {
    constexpr std::size_t kRsaBitsMin = 2048;
    const std::string_view type = text_in(key, "kty");
    const std::string_view use = text_in(key, "use");
    if ((type != "RSA" && type != "EC") || (!use.empty() && use != "sig")) {
        return nullptr;
    }
    const std::string text = public_key_text(key, type == "RSA");
    Jwk imported(cjose_jwk_import(text.data(), text.size(), nullptr));
    ERR_clear_error();
    const bool is_weak = imported != nullptr && type == "RSA" &&
                         cjose_jwk_get_keysize(imported.get(), nullptr) < kRsaBitsMin;
    return is_weak ? nullptr : std::move(imported);
}

// Correct padding is allowed, since some issuers send it. `base64_decode` also reads + and /.
std::optional<Bytes> decode_token_part(std::string_view part) {
    return part.find_first_of("+/") == std::string_view::npos ? base64_decode(part) : std::nullopt;
}

// Requires: decode_token_part() accepts all three parts of `token`, or cjose may abort.
bool is_signed_by(std::string_view token, const cjose_jwk_t* key) {
    const Jws jws(cjose_jws_import(token.data(), token.size(), nullptr));
    const bool is_signed = jws != nullptr && cjose_jws_verify(jws.get(), key, nullptr);
    ERR_clear_error();
    return is_signed;
}

Bytes digest_of_key(const json_t* key) {
    Bytes numbers;
    for (const char* const name : {"n", "e", "x", "y"}) {
        numbers.append(text_in(key, name)).push_back('.');
    }
    return sha256(numbers);
}

}  // namespace

struct TokenKeys::Key {
    std::string id;
    std::string algorithm;  // empty: any of its type
    bool is_rsa = false;
    Bytes digest;
    Jwk jwk;
};

bool is_token_algorithm(std::string_view name) {
    return name.size() == 5 &&
           (name.starts_with("RS") || name.starts_with("PS") || name.starts_with("ES")) &&
           (name.ends_with("256") || name.ends_with("384") || name.ends_with("512"));
}

Result<TokenKeys> TokenKeys::parse(std::string_view text) {
    constexpr std::size_t kKeysMax = 100;
    constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
    const TokenJson set = json_of(text.substr(text.starts_with(kByteOrderMark) ? 3 : 0));
    const json_t* const listed = json_object_get(set.get(), "keys");
    if (listed == nullptr && !text_in(set.get(), "jwks_uri").empty()) {
        return Status(Code::kInvalidArgument,
                      "it is the issuer's discovery document; use the URL in its field jwks_uri");
    }
    if (listed == nullptr || json_typeof(listed) != JSON_ARRAY) {
        return Status(Code::kInvalidArgument,
                      R"(it is not a UTF-8 key set of the form {"keys":[...]})");
    }
    TokenKeys keys;
    for (std::size_t i = 0; i < std::min(json_array_size(listed), kKeysMax); ++i) {
        const json_t* const key = json_array_get(listed, i);
        if (Jwk jwk = import_key(key)) {
            keys.keys_.push_back(
                std::make_shared<Key>(Key{.id = std::string(text_in(key, "kid")),
                                          .algorithm = std::string(text_in(key, "alg")),
                                          .is_rsa = text_in(key, "kty") == "RSA",
                                          .digest = digest_of_key(key),
                                          .jwk = std::move(jwk)}));
        }
    }
    return keys;
}

bool TokenKeys::has_signer(ByteView signer) const {
    return std::ranges::any_of(keys_, [signer](const auto& key) { return key->digest == signer; });
}

Result<TokenClaims> TokenKeys::verify(std::string_view token,
                                      const TokenRules& rules,
                                      std::uint64_t now_ms) const {
    if (token.size() > kTokenBytesMax || std::ranges::count(token, '.') != 2) {
        return bad_token("is not a signed JWT of at most 16 KiB");
    }
    const std::size_t first = token.find('.');
    const std::size_t second = token.rfind('.');
    const TokenJson header = json_of(decode_token_part(token.substr(0, first)).value_or(""));
    const TokenJson claims =
        json_of(decode_token_part(token.substr(first + 1, second - first - 1)).value_or(""));
    if (!is_json_object(header.get()) || !is_json_object(claims.get()) ||
        decode_token_part(token.substr(second + 1)).value_or("").empty()) {
        return bad_token("is malformed");
    }
    KVSTORE_TRY_OK(check_token_header(header.get(), rules));
    const std::string_view algorithm = text_in(header.get(), "alg");
    const std::string_view id = text_in(header.get(), "kid");
    bool is_known = false;
    for (const auto& key : keys_) {
        if (!id.empty() && key->id != id) {
            continue;
        }
        is_known = !id.empty();
        const bool suits = key->is_rsa != algorithm.starts_with("ES") &&
                           (key->algorithm.empty() || key->algorithm == algorithm);
        if (suits && is_signed_by(token, key->jwk.get())) {
            KVSTORE_TRY(TokenClaims read, read_claims(claims.get(), rules, now_ms));
            read.signer = key->digest;
            return read;
        }
    }
    return is_known
               ? bad_token("has a wrong signature")
               : Status(Code::kNotFound, "the token's signing key is not one of the issuer's keys");
}

}  // namespace kvstore::crypto
