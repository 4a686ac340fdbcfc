#include "backup/stores/s3_store.h"

#include <map>
#include <utility>
#include <vector>

#include "aws/client.h"
#include "backup/stores/object_name.h"
#include "backup/stores/s3_answer.h"
#include "base/text/ascii.h"

namespace kvstore::backup {
namespace {

constexpr std::size_t kBucketBytesMax = 63;
constexpr std::size_t kS3PrefixBytesMax = 512;
// Pages in a row that hold only foreign keys, or none.
constexpr int kFruitlessPagesMax = 1000;

using S3Headers = std::map<std::string, std::string>;

S3Headers upload_headers_of(const aws::AwsSettings& settings) {
    S3Headers headers;
    if (!settings.sse.empty()) {
        headers["x-amz-server-side-encryption"] = settings.sse;
    }
    if (!settings.sse_kms_key.empty()) {
        headers["x-amz-server-side-encryption-aws-kms-key-id"] = settings.sse_kms_key;
    }
    return headers;
}

class S3Store final : public ObjectStore {
public:
    S3Store(S3Place place, S3Headers upload_headers, std::unique_ptr<aws::AwsClient> client)
        : place_(std::move(place)),
          upload_headers_(std::move(upload_headers)),
          client_(std::move(client)) {}

    async::Task<Status> put(std::string name, ByteView content) override {
        const auto done = co_await call(S3Call::kPut, http::Method::kPut, name, content);
        co_return done.ok() ? Status() : done.status().with_unknown_effect();
    }

    async::Task<Result<Bytes>> load(std::string name) override {
        return call(S3Call::kLoad, http::Method::kGet, std::move(name), ByteView());
    }

    async::Task<Result<std::vector<std::string>>> list(std::string folder,
                                                       std::string after) override {
        const std::string prefix = place_.prefix + folder;
        aws::AwsRequest request{.query = {{"list-type", "2"}, {"prefix", prefix}}};
        if (!client_->route().bucket_path.empty()) {
            request.path = client_->route().bucket_path;
        }
        if (after > folder) {
            request.query["start-after"] = place_.prefix + after;
        }
        S3Page page;
        const auto judge = [this, &page](const http::Response& answer) {
            KVSTORE_TRY_OK(judge_s3_answer(answer, S3Call::kList, client_->route().region));
            KVSTORE_TRY(page, parse_s3_page(answer.body));
            return Status();
        };
        for (int pages = 0; pages < kFruitlessPagesMax; ++pages) {
            const auto listed = co_await client_->call(request, ByteView(), judge);
            if (!listed.ok()) {
                co_return about(folder, listed.status());
            }
            std::vector<std::string> names;
            for (const std::string& key : page.keys) {
                std::string name = key.starts_with(prefix) ? key.substr(place_.prefix.size()) : "";
                if (is_object_name(name) && name > (names.empty() ? after : names.back())) {
                    names.push_back(std::move(name));
                }
            }
            if (!names.empty() || page.next.empty()) {
                co_return names;
            }
            if (std::exchange(request.query["continuation-token"], page.next) == page.next) {
                break;
            }
        }
        co_return about(folder, Status(Code::kUnavailable, "its listing does not end"));
    }

    async::Task<Status> remove(std::string name) override {
        const auto done = co_await call(S3Call::kRemove, http::Method::kDelete, name, ByteView());
        co_return done.ok() ? Status() : done.status().with_unknown_effect();
    }

    [[nodiscard]] bool keeps_versions() const override { return keeps_versions_; }
    void cancel() override { client_->cancel(); }

private:
    async::Task<Result<Bytes>> call(S3Call kind,
                                    http::Method method,
                                    std::string name,
                                    ByteView body) {
        KVSTORE_CO_TRY_OK(check_object_name(name));
        const aws::AwsRequest request{
            .method = method,
            .path = client_->route().bucket_path + "/" + place_.prefix + name,
            .headers = kind == S3Call::kPut ? upload_headers_ : S3Headers()};
        const auto judge = [this, kind](const http::Response& answer) {
            if (asks_for_checksum(answer)) {
                client_->send_checksums();
                return Status(Code::kUnavailable,
                              "it requires Content-MD5 and does not accept SHA-256");
            }
            keeps_versions_ = keeps_versions_ || shows_versioning(answer);
            return judge_s3_answer(answer, kind, client_->route().region);
        };
        auto content = co_await client_->call(request, body, judge);
        if (!content.ok()) {
            co_return about(name, content.status());
        }
        co_return content;
    }

    [[nodiscard]] Status about(const std::string& name, const Status& failure) const {
        const Code code = failure.code() == Code::kTooLarge ? Code::kCorruption : failure.code();
        return {code,
                std::string(kS3Scheme) + place_.bucket + "/" + place_.prefix + name + " at " +
                    client_->route().endpoint.authority() + ": " + std::string(failure.message())};
    }

    const S3Place place_;
    const S3Headers upload_headers_;  // S3 refuses them on other requests
    const std::unique_ptr<aws::AwsClient> client_;
    bool keeps_versions_ = false;
};

}  // namespace

Result<S3Place> parse_s3_url(std::string_view url) {
    std::string path(url.starts_with(kS3Scheme) ? url.substr(kS3Scheme.size()) : "");
    path += path.ends_with('/') ? "" : "/";
    S3Place place{.bucket = path.substr(0, path.find('/')),
                  .prefix = path.substr(path.find('/') + 1)};
    const auto has = [&path](std::string_view part) {
        return path.contains(part);
    };
    if (!has_letters_or(path.substr(0, 1), "") || !has_letters_or(place.bucket, "-._") ||
        !has_letters_or(place.prefix, "-._=/") || place.bucket.size() > kBucketBytesMax ||
        place.prefix.size() > kS3PrefixBytesMax || has("//") || has("/./") || has("/../")) {
        return Status(Code::kInvalidArgument,
                      "write s3://BUCKET/PREFIX with letters, digits and - . _ = /; the endpoint, "
                      "the region and the credentials are settings of the nodes (backup.s3.*)");
    }
    return place;
}

async::Task<Result<std::unique_ptr<ObjectStore>>> open_s3_store(env::Env* env,
                                                                std::string url,
                                                                aws::AwsSettings settings,
                                                                aws::AwsSources sources) {
    KVSTORE_CO_TRY(S3Place place, parse_s3_url(url));
    const aws::AwsClient::Options options{.bucket = place.bucket,
                                          .settings = std::move(settings),
                                          .sources = sources,
                                          .answer_bytes_max = kObjectBytesMax};
    KVSTORE_CO_TRY(auto client, co_await aws::AwsClient::open(env, options));
    co_return std::unique_ptr<ObjectStore>(std::make_unique<S3Store>(
        std::move(place), upload_headers_of(options.settings), std::move(client)));
}

}  // namespace kvstore::backup
