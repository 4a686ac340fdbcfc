#include "server/encryption/kms_key_service.h"

#include <chrono>
#include <string>
#include <utility>

#include <yaml-cpp/yaml.h>

#include "backup/stores/aws_client.h"
#include "base/parse.h"

namespace kvstore::server {
namespace {

constexpr Duration kKmsPatience = std::chrono::seconds(5);
constexpr std::size_t kKmsAnswerBytesMax = 16U << 10U;

// JSON is YAML. Returns: empty if it is not there.
std::string find_kms_member(const Bytes& answer, const char* name) {
    try {
        const YAML::Node whole = YAML::Load(answer);
        return whole[name].IsScalar() ? whole[name].Scalar() : "";
    } catch (const YAML::Exception&) {
        return "";
    }
}

Status explain_kms_refusal(const http::Response& answer, const std::string& region) {
    std::string type = find_kms_member(answer.body, "__type");
    type.erase(0, type.find('#') + 1);
    const std::string told = "it answers " + backup::describe_aws_error(answer.status, type);
    if (answer.status == 200 || answer.status == 429 || answer.status >= 500 ||
        type == "ThrottlingException") {
        return {Code::kUnavailable, told + " without a result; it may be busy"};
    }
    if (type == "IncorrectKeyException" || type == "InvalidCiphertextException") {
        return {Code::kUnauthenticated, told + "; another key has wrapped it"};
    }
    if (type == "NotFoundException" || type == "DisabledException" ||
        type == "KMSInvalidStateException" || type == "InvalidKeyUsageException") {
        return {Code::kInvalidArgument,
                told + "; it must be an enabled symmetric key in " + region};
    }
    return {Code::kPermissionDenied,
            told + "; the node needs valid credentials that allow kms:Encrypt and kms:Decrypt"};
}

class KmsKeyService final : public KeyService {
public:
    KmsKeyService(env::Env& env, KmsKeyPlace place, const KeyAccess& access)
        : env_(env),
          place_(std::move(place)),
          options_{.service = backup::AwsService::kKms,
                   .settings = access.aws_settings,
                   .sources = access.aws_sources,
                   .answer_bytes_max = kKmsAnswerBytesMax} {
        options_.settings.timeout = kKmsPatience;
    }

    async::Task<Result<Bytes>> wrap(crypto::SecretKey key) override {
        return call({.name = "Encrypt", .sent = "Plaintext", .answered = "CiphertextBlob"},
                    base64_encode(key.view()));
    }

    async::Task<Result<Bytes>> unwrap(Bytes wrapped) override {
        return call({.name = "Decrypt", .sent = "CiphertextBlob", .answered = "Plaintext"},
                    base64_encode(wrapped));
    }

private:
    struct Operation {
        const char* name;
        const char* sent;
        const char* answered;
    };

    async::Task<Result<Bytes>> call(Operation operation, std::string text) {
        KVSTORE_CO_TRY(const auto client, co_await backup::AwsClient::open(&env_, options_));
        backup::AwsRequest request{.method = http::Method::kPost};
        request.headers["content-type"] = "application/x-amz-json-1.1";
        request.headers["x-amz-target"] = std::string("TrentService.") + operation.name;
        // The context keeps the node from decrypting what other programs wrapped with this key.
        const Bytes body = R"({"EncryptionContext":{"application":"kvstore"},"KeyId":")" +
                           place_.key_id + R"(",")" + operation.sent + R"(":")" + text + R"("})";
        Bytes result;
        const auto judge = [&](const http::Response& answer) {
            result = base64_decode(find_kms_member(answer.body, operation.answered)).value_or("");
            return answer.status == 200 && !result.empty()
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
    backup::AwsClient::Options options_;
};

}  // namespace

std::unique_ptr<KeyService> make_kms_key_service(env::Env& env,
                                                 KmsKeyPlace place,
                                                 const KeyAccess& access) {
    return std::make_unique<KmsKeyService>(env, std::move(place), access);
}

}  // namespace kvstore::server
