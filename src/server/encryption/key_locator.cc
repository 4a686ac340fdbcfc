#include "server/encryption/key_locator.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <utility>

#include "base/text/ascii.h"
#include "http/message.h"
#include "http/url.h"

namespace kvstore::server {
namespace {

constexpr std::string_view kTokenForm =
    "pkcs11:token=LABEL;object=LABEL?module-path=LIBRARY&pin-source=FILE";
constexpr std::string_view kVaultForm = "vault:transit/NAME?addr=URL&token-file=FILE";

Status bad_locator(std::string_view what, std::string_view form) {
    return {Code::kInvalidArgument, std::string(what) + "; write " + std::string(form)};
}

bool take_locator_prefix(std::string_view& text, std::string_view prefix) {
    const bool is_there = text.starts_with(prefix);
    text.remove_prefix(is_there ? prefix.size() : 0);
    return is_there;
}

struct LocatorField {
    std::string_view name;
    std::string* to;
};

// Takes "name=value" between any of ; ? &. Each field has to stand there once.
Status read_locator_fields(std::string_view text,
                           std::initializer_list<LocatorField> fields,
                           std::string_view form) {
    while (!text.empty()) {
        const std::string_view part = text.substr(0, text.find_first_of(";?&"));
        text.remove_prefix(std::min(text.size(), part.size() + 1));
        const std::size_t equals = part.find('=');
        const auto* const field =
            std::ranges::find(fields, part.substr(0, equals), &LocatorField::name);
        if (field == fields.end() || equals == std::string_view::npos) {
            return bad_locator("it has an unknown attribute", form);
        }
        const std::optional<std::string> value = http::percent_decode(part.substr(equals + 1));
        if (!value || value->contains('\0') || !field->to->empty()) {
            return bad_locator(std::string(field->name) + " is malformed or appears twice", form);
        }
        *field->to = *value;
    }
    for (const LocatorField& field : fields) {
        if (field.to->empty()) {
            return bad_locator(std::string(field.name) + " is missing", form);
        }
    }
    return {};
}

Result<KeyLocator> parse_token_place(std::string_view text) {
    TokenKeyPlace place;
    KVSTORE_TRY_OK(read_locator_fields(text,
                                       {{.name = "token", .to = &place.token},
                                        {.name = "object", .to = &place.object},
                                        {.name = "module-path", .to = &place.module_path},
                                        {.name = "pin-source", .to = &place.pin_file}},
                                       kTokenForm));
    std::string_view pin_file = place.pin_file;
    take_locator_prefix(pin_file, "file:");
    place.pin_file = std::string(pin_file);
    return KeyLocator(std::move(place));
}

bool is_vault_path(std::string_view path) {
    return has_letters_or(path, "-_./") && !path.contains("..") && !path.starts_with('/') &&
           !path.ends_with('/') && path.contains('/');
}

Result<KeyLocator> parse_vault_place(std::string_view text) {
    const std::string_view path = text.substr(0, text.find('?'));
    if (!is_vault_path(path)) {
        return bad_locator("it lacks the Vault mount or key name", kVaultForm);
    }
    VaultKeyPlace place;
    place.mount = path.substr(0, path.rfind('/'));
    place.name = path.substr(path.rfind('/') + 1);
    std::string url;
    KVSTORE_TRY_OK(read_locator_fields(
        text.substr(std::min(text.size(), path.size() + 1)),
        {{.name = "addr", .to = &url}, {.name = "token-file", .to = &place.token_file}},
        kVaultForm));
    const auto server = http::parse_url(url);
    if (!server || server->target != "/") {
        return bad_locator("addr is not a valid URL", "addr=https://HOST[:PORT]");
    }
    if (!server->is_private()) {
        return Status(Code::kInvalidArgument,
                      "plain http would expose the key on the network; addr must be on this "
                      "machine, for example a Vault Proxy");
    }
    place.address = server->address;
    place.uses_tls = server->has_tls;
    return KeyLocator(std::move(place));
}

Result<KeyLocator> parse_kms_place(std::string_view text) {
    constexpr std::size_t kKeyIdBytesMax = 2048;
    if (text.empty() || text.size() > kKeyIdBytesMax || text.starts_with('/') ||
        !has_letters_or(text, "-_:/")) {
        return bad_locator("it names no KMS key", "awskms:alias/NAME, awskms:ID or awskms:ARN");
    }
    return KeyLocator(KmsKeyPlace{.key_id = std::string(text)});
}

}  // namespace

Result<KeyLocator> parse_key_locator(std::string_view text) {
    if (take_locator_prefix(text, "pkcs11:")) {
        return parse_token_place(text);
    }
    if (take_locator_prefix(text, "awskms:")) {
        return parse_kms_place(text);
    }
    if (take_locator_prefix(text, "vault:")) {
        return parse_vault_place(text);
    }
    if (take_locator_prefix(text, "file:") && !text.empty()) {
        return KeyLocator(FileKeyPlace{.path = std::string(text)});
    }
    return bad_locator("it names no key",
                       "file:PATH, awskms:alias/NAME, " + std::string(kTokenForm) + " or " +
                           std::string(kVaultForm));
}

}  // namespace kvstore::server
