#include "server/encryption/kms_key_service.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "aws/client.h"
#include "base/parse.h"
#include "crypto/json_texts.h"

namespace kvstore::server {
namespace {

constexpr Duration kKmsTimeout = std::chrono::seconds(5);
constexpr std::size_t kKmsAnswerBytesMax = 16U << 10U;

Status explain_kms_refusal(const http::Response& answer, const std::string& region) {
    std::string type = crypto::parse_json_texts(answer.body)["__type"];
    type.erase(0, type.find('#') + 1);
    const std::string told = "it returned " + aws::describe_aws_error(answer.status, type);
    if (answer.status == 200 || answer.status == 429 || answer.status >= 500 ||
        type == "ThrottlingException") {
        return {Code::kUnavailable, told + " without a result; it may be busy"};
    }
    if (type == "IncorrectKeyException" || type == "InvalidCiphertextException") {
        return {Code::kUnauthenticated, told + "; it was wrapped with a different key"};
    }
    if (type == "NotFoundException" || type == "DisabledException" ||
        type == "KMSInvalidStateException" || type == "InvalidKeyUsageException") {
        return {Code::kInvalidArgument,
                told + "; it must be an enabled symmetric key in " + region};
    }
    return {Code::kPermissionDenied,
            told + "; the node needs valid credentials that allow kms:Encrypt and kms:Decrypt"};
}

// Reads arn:PARTITION:kms:REGION:ACCOUNT:RESOURCE. Returns: empty if `key` is not an ARN.
std::string_view arn_before_resource(std::string_view key) {
    constexpr int kColonCount = 5;
    const bool is_arn = key.starts_with("arn:") && std::ranges::count(key, ':') == kColonCount;
    return is_arn ? key.substr(0, key.rfind(':')) : std::string_view();
}

std::string_view region_of_arn(std::string_view key) {
    std::string_view text = arn_before_resource(key);
    text = text.substr(0, text.rfind(':'));
    return text.substr(text.rfind(':') + 1);
}

class KmsKeyService final : public KeyService {
public:
    KmsKeyService(env::Env& env, KmsKeyPlace place, const KeyAccess& access)
        : env_(env),
          place_(std::move(place)),
          options_{.service = aws::AwsService::kKms,
                   .settings = access.aws_settings,
                   .sources = access.aws_sources,
                   .answer_bytes_max = kKmsAnswerBytesMax} {
        options_.settings.timeout = kKmsTimeout;
        // KMS finds a key only in that key's region.
        if (const std::string_view region = region_of_arn(place_.key_id); !region.empty()) {
            options_.settings.region = region;
        }
    }

    async::Task<Result<Bytes>> wrap(crypto::SecretKey key) override {
        KVSTORE_CO_TRY(Reply reply, co_await call(kEncrypt, place_.key_id, Bytes(key.view())));
        co_return std::move(reply.data);
    }

    async::Task<Result<Bytes>> unwrap(Bytes wrapped) override {
        Result<Reply> reply = co_await call(kDecrypt, place_.key_id, wrapped);
        const bool is_alias = place_.key_id.contains("alias/");
        has_used_former_key_ = is_alias && reply.status().code() == Code::kUnauthenticated;
        if (has_used_former_key_) {
            reply = co_await decrypt_with_former_key(std::move(wrapped));
        }
        KVSTORE_CO_TRY_OK(reply.status());
        co_return std::move(reply->data);
    }

    [[nodiscard]] bool has_used_former_key() const override { return has_used_former_key_; }

private:
    struct Operation {
        const char* name;
        const char* sent;
        const char* answered;
    };
    static constexpr Operation kEncrypt{
        .name = "Encrypt", .sent = "Plaintext", .answered = "CiphertextBlob"};
    static constexpr Operation kDecrypt{
        .name = "Decrypt", .sent = "CiphertextBlob", .answered = "Plaintext"};

    struct Reply {
        Bytes data;
        std::string key_arn;
    };

    // An alias may have moved since `wrapped` was made. Without a KeyId, KMS uses the key that the
    // ciphertext names. That key must be in the alias's account: otherwise write access to the
    // files would be enough to plant a key from any account. See docs/adr/0036-kms-aliases.md.
    async::Task<Result<Reply>> decrypt_with_former_key(Bytes wrapped) {
        Result<Reply> former = co_await call(kDecrypt, std::string(), std::move(wrapped));
        const Code code = former.status().code();
        if (code == Code::kUnavailable || code == Code::kUnauthenticated) {
            co_return former;
        }
        if (!former.ok()) {
            co_return Status(Code::kUnauthenticated,
                             "if the alias was moved, its former key must still be enabled and "
                             "allow kms:Decrypt (" +
                                 std::string(former.status().message()) + ")");
        }
        // Encrypt reports the alias's key, and needs no further permission as DescribeKey would.
        KVSTORE_CO_TRY(const Reply present, co_await call(kEncrypt, place_.key_id, Bytes("probe")));
        const std::string_view account = arn_before_resource(present.key_arn);
        if (account.empty() || account != arn_before_resource(former->key_arn)) {
            co_return Status(Code::kUnauthenticated,
                             "it was wrapped by awskms:" + former->key_arn +
                                 ", which is not in the account of the alias");
        }
        co_return former;
    }

    // An empty `key_id` is left out.
    async::Task<Result<Reply>> call(Operation operation, std::string key_id, Bytes data) {
        KVSTORE_CO_TRY(const auto client, co_await aws::AwsClient::open(&env_, options_));
        aws::AwsRequest request{.method = http::Method::kPost};
        request.headers["content-type"] = "application/x-amz-json-1.1";
        request.headers["x-amz-target"] = std::string("TrentService.") + operation.name;
        // The context keeps the node from decrypting what other programs wrapped with this key.
        const Bytes body = R"({"EncryptionContext":{"application":"kvstore"},)" +
                           (key_id.empty() ? "" : R"("KeyId":")" + key_id + R"(",)") + '"' +
                           operation.sent + R"(":")" + base64_encode(data) + R"("})";
        Reply result;
        const auto judge = [&](const http::Response& answer) {
            auto members = crypto::parse_json_texts(answer.body);
            result.data = base64_decode(members[operation.answered]).value_or("");
            result.key_arn = members["KeyId"];
            return answer.status == 200 && !result.data.empty()
                       ? Status()
                       : explain_kms_refusal(answer, client->route().region);
        };
        const auto done = co_await client->call(request, body, judge);
        if (!done.ok()) {
            co_return done.status().with_context("KMS at " + client->route().endpoint.authority());
        }
        co_return result;
    }

    env::Env& env_;
    KmsKeyPlace place_;
    aws::AwsClient::Options options_;
    bool has_used_former_key_ = false;
};

}  // namespace

std::unique_ptr<KeyService> make_kms_key_service(env::Env& env,
                                                 KmsKeyPlace place,
                                                 const KeyAccess& access) {
    return std::make_unique<KmsKeyService>(env, std::move(place), access);
}

}  // namespace kvstore::server
