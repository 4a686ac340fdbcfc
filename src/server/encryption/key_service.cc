#include "server/encryption/key_service.h"

#include <array>
#include <optional>
#include <utility>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "crypto/aead.h"
#include "crypto/kdf.h"
#include "crypto/pkcs11.h"
#include "http/client.h"
#include "http/json.h"
#include "security/secrets.h"
#include "server/encryption/kms_key_service.h"
#include "server/service_call.h"
#include "storage/off_core.h"

namespace kvstore::server {
namespace {

constexpr std::size_t kWrapSaltSize = 32;
constexpr std::size_t kVaultAnswerBytesMax = 16U << 10U;

// Without a byte-order mark and ends of lines.
async::Task<Result<Bytes>> load_secret(env::Disk* disk, KeyAccess access, std::string path) {
    Callback<Result<Bytes>()> read = [&access, &path] {
        return access.read_secret(path);
    };
    KVSTORE_CO_TRY(Bytes secret, co_await storage::run_off_core(disk, std::move(read)));
    if (secret.starts_with("\xEF\xBB\xBF")) {
        secret.erase(0, 3);
    }
    secret.erase(0, secret.find_first_not_of("\r\n"));
    secret.erase(secret.find_last_not_of("\r\n") + 1);
    if (secret.empty()) {
        co_return Status(Code::kInvalidArgument, path + " is empty");
    }
    co_return secret;
}

// Wrapped: a salt, and the key sealed under what HKDF makes of the file's key and that salt.
class FileKeyService final : public KeyService {
public:
    FileKeyService(env::Env& env, FileKeyPlace place, KeyAccess access)
        : env_(env), place_(std::move(place)), access_(std::move(access)) {}

    async::Task<Result<Bytes>> wrap(crypto::SecretKey key) override {
        Bytes wrapped = security::draw_bytes(env_.entropy, kWrapSaltSize);
        KVSTORE_CO_TRY(const crypto::SecretKey wrapping, co_await load_wrapping_key(wrapped));
        wrapped.resize(kWrappedSize);
        crypto::Aead(wrapping).seal(crypto::Nonce(), {}, key.view(), &wrapped[kWrapSaltSize]);
        co_return wrapped;
    }

    async::Task<Result<Bytes>> unwrap(Bytes wrapped) override {
        auto loaded = co_await load_wrapping_key(wrapped.substr(0, kWrapSaltSize));
        KVSTORE_CO_TRY(const crypto::SecretKey wrapping, std::move(loaded));
        Bytes key(crypto::kSecretKeySize, '\0');
        if (wrapped.size() != kWrappedSize ||
            !crypto::Aead(wrapping).open(
                crypto::Nonce(), {}, ByteView(wrapped).substr(kWrapSaltSize), key.data())) {
            co_return Status(Code::kUnauthenticated, place_.path + " holds a different key");
        }
        co_return key;
    }

private:
    static constexpr std::size_t kWrappedSize =
        kWrapSaltSize + crypto::kSecretKeySize + crypto::kTagSize;

    async::Task<Result<crypto::SecretKey>> load_wrapping_key(Bytes salt) {
        KVSTORE_CO_TRY(Bytes digits, co_await load_secret(&env_.disk, access_, place_.path));
        // Blanks, and what UTF-16 adds.
        std::erase_if(digits, [](char c) { return ByteView(" \t\r\n\xFE\xFF\0", 7).contains(c); });
        Bytes key = security::parse_hex_text(digits).value_or("");
        if (key.size() != crypto::kSecretKeySize) {
            co_return Status(Code::kInvalidArgument,
                             place_.path +
                                 " does not hold a key of 64 hexadecimal digits. If data is "
                                 "encrypted with it, restore your copy. For a new directory, "
                                 "create one with: openssl rand -hex 32");
        }
        co_return crypto::derive_key(crypto::SecretKey::take(key),
                                     {.salt = salt, .purpose = "kvstore epoch key"});
    }

    env::Env& env_;
    FileKeyPlace place_;
    KeyAccess access_;
};

class TokenKeyService final : public KeyService {
public:
    TokenKeyService(env::Env& env, TokenKeyPlace place, KeyAccess access)
        : env_(env), place_(std::move(place)), access_(std::move(access)) {}

    async::Task<Result<Bytes>> wrap(crypto::SecretKey key) override {
        KVSTORE_CO_TRY(const crypto::TokenKey token, co_await load_token_key());
        crypto::Nonce nonce{};
        security::draw_bytes(env_.entropy, nonce.size()).copy(nonce.data(), nonce.size());
        Callback<Result<Bytes>()> seal = [&token, &nonce, &key] {
            return crypto::seal_with_token(token, nonce, key.view());
        };
        co_return co_await storage::run_off_core(&env_.disk, std::move(seal));
    }

    async::Task<Result<Bytes>> unwrap(Bytes wrapped) override {
        KVSTORE_CO_TRY(const crypto::TokenKey token, co_await load_token_key());
        Callback<Result<Bytes>()> open = [&token, &wrapped] {
            return crypto::open_with_token(token, wrapped);
        };
        co_return co_await storage::run_off_core(&env_.disk, std::move(open));
    }

private:
    async::Task<Result<crypto::TokenKey>> load_token_key() {
        KVSTORE_CO_TRY(Bytes pin, co_await load_secret(&env_.disk, access_, place_.pin_file));
        co_return crypto::TokenKey{.module_path = place_.module_path,
                                   .token = place_.token,
                                   .object = place_.object,
                                   .pin = std::move(pin)};
    }

    env::Env& env_;
    TokenKeyPlace place_;
    KeyAccess access_;
};

// Vault has no error codes. It reports all of these with status 400, and only the text differs.
struct VaultReason {
    const char* phrase = "";
    std::optional<Code> code;  // nullopt: as for any other refusal
    const char* advice = "";
};
constexpr std::array<VaultReason, 6> kVaultReasons{{
    {.phrase = "(too old)",
     .code = Code::kConflict,
     .advice =
         "the data needs a key version below min_decryption_version. Lower that in Vault, "
         "and raise it only after `kvstore encryption rotate` or `kvstore backup rotate-key`"},
    {.phrase = "version is too new",
     .code = std::nullopt,
     .advice = "the key lacks the version that the data needs; Vault may have been restored from "
               "an older snapshot"},
    {.phrase = "key not found", .code = std::nullopt, .advice = "there is no key of that name"},
    {.phrase = "for key derivation",
     .code = Code::kInvalidArgument,
     .advice = "derived keys are not supported; use a key created without derived=true"},
    {.phrase = "not supported for key type",
     .code = Code::kInvalidArgument,
     .advice = "this type of key cannot encrypt; use one of type aes256-gcm96"},
    {.phrase = "HTTP request to an HTTPS server",
     .code = Code::kInvalidArgument,
     .advice = "it expects TLS; write its address with https://"},
}};

// Wrapped: the ciphertext of Vault's transit engine, as text.
class VaultKeyService final : public KeyService {
public:
    VaultKeyService(env::Env& env, VaultKeyPlace place, KeyAccess access)
        : env_(env), place_(std::move(place)), access_(std::move(access)) {}

    async::Task<Result<Bytes>> wrap(crypto::SecretKey key) override {
        co_return co_await call(kEncrypt, base64_encode(key.view()));
    }

    async::Task<Result<Bytes>> unwrap(Bytes wrapped) override {
        if (!wrapped.starts_with("vault:") || !is_visible_ascii(wrapped) ||
            wrapped.find_first_of("\"\\") != Bytes::npos) {
            co_return Status(Code::kUnauthenticated, "it was not wrapped by Vault");
        }
        co_return co_await call(kDecrypt, std::move(wrapped));
    }

private:
    struct Operation {
        const char* name;
        const char* sent;
        const char* answered;
        Code when_refused;
    };
    static constexpr Operation kEncrypt{.name = "encrypt",
                                        .sent = "plaintext",
                                        .answered = "ciphertext",
                                        .when_refused = Code::kInvalidArgument};
    static constexpr Operation kDecrypt{.name = "decrypt",
                                        .sent = "ciphertext",
                                        .answered = "plaintext",
                                        .when_refused = Code::kUnauthenticated};

    // No message repeats Vault's answer, which may repeat the request.
    async::Task<Result<Bytes>> call(Operation operation, std::string text) {
        KVSTORE_CO_TRY(Bytes token, co_await load_secret(&env_.disk, access_, place_.token_file));
        if (!is_visible_ascii(token)) {
            co_return Status(Code::kInvalidArgument,
                             place_.token_file + " must hold a Vault token and nothing else");
        }
        const std::string path = place_.mount + "/" + operation.name + "/" + place_.name;
        http::ClientRequest request{.method = http::Method::kPost, .target = "/v1/" + path};
        request.headers.emplace_back("X-Vault-Token", std::move(token));
        request.headers.emplace_back("X-Vault-Request", "true");
        request.headers.emplace_back("Content-Type", "application/json");
        request.body = "{\"" + std::string(operation.sent) + "\":\"";
        // Growing the body later would leave a copy of the key in freed memory.
        request.body.reserve(request.body.size() + text.size() + 2);
        request.body.append(text).append("\"}");
        ServiceCall asked{.server = place_.address,
                          .has_tls = place_.uses_tls,
                          .request = std::move(request),
                          .response_bytes_max = kVaultAnswerBytesMax,
                          .find_variable = access_.aws_sources.find_variable};
        const auto answer = co_await call_service(&env_, std::move(asked));
        const std::string vault = "Vault at " + place_.address.to_string();
        if (!answer.ok()) {
            co_return Status(
                Code::kUnavailable,
                vault + " does not respond: " + std::string(answer.status().message()));
        }
        auto datum = find_vault_datum(answer->body, operation.answered);
        if (answer->status != 200 || !datum) {
            co_return explain_refusal(
                *answer,
                operation,
                vault + " returned " + std::to_string(answer->status) + " to " + path);
        }
        co_return *std::move(datum);
    }

    static Status explain_refusal(const http::Response& answer,
                                  const Operation& operation,
                                  const std::string& told) {
        const unsigned status = answer.status;
        if (status == 429 || status == 412 || status >= 500) {
            return {Code::kUnavailable, told + "; it may be sealed or busy"};
        }
        if (status == 307) {
            return {Code::kUnavailable,
                    told + "; it may be a standby, and redirects are not followed"};
        }
        if (status == 401 || status == 403) {
            return {Code::kPermissionDenied,
                    told +
                        "; the token has expired, or may not update that path, or the key does not "
                        "exist"};
        }
        if (status == 404) {
            return {Code::kInvalidArgument, told + "; check the mount path of the transit engine"};
        }
        for (const VaultReason& reason : kVaultReasons) {
            if (answer.body.contains(reason.phrase)) {
                return {reason.code.value_or(operation.when_refused), told + "; " + reason.advice};
            }
        }
        return {status == 400 ? operation.when_refused : Code::kInvalidArgument,
                told + ", without a " + operation.answered};
    }

    env::Env& env_;
    VaultKeyPlace place_;
    KeyAccess access_;
};

}  // namespace

std::optional<Bytes> find_vault_datum(ByteView response, std::string_view name) {
    const auto whole = http::parse_json_object(response);
    const auto* const data = whole.ok() ? whole->if_contains("data") : nullptr;
    const auto* const datum =
        data != nullptr && data->is_object() ? data->get_object().if_contains(name) : nullptr;
    if (datum == nullptr || !datum->is_string()) {
        return std::nullopt;
    }
    const std::string_view text = datum->get_string();
    return name == "plaintext" ? base64_decode(text).value_or(Bytes()) : Bytes(text);
}

Result<std::unique_ptr<KeyService>> make_key_service(env::Env& env,
                                                     KeyLocator locator,
                                                     const KeyAccess& access) {
    using Made = std::unique_ptr<KeyService>;
    if (auto* const file = std::get_if<FileKeyPlace>(&locator)) {
        return Made(std::make_unique<FileKeyService>(env, std::move(*file), access));
    }
    if (auto* const token = std::get_if<TokenKeyPlace>(&locator)) {
        return Made(std::make_unique<TokenKeyService>(env, std::move(*token), access));
    }
    if (auto* const kms = std::get_if<KmsKeyPlace>(&locator)) {
        return make_kms_key_service(env, std::move(*kms), access);
    }
    auto& vault = std::get<VaultKeyPlace>(locator);
    return Made(std::make_unique<VaultKeyService>(env, std::move(vault), access));
}

}  // namespace kvstore::server
