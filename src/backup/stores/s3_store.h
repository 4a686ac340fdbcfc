// A store in a bucket of S3, or of any server that speaks its protocol.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "aws/settings.h"
#include "backup/base/object_store.h"
#include "env/env.h"

namespace kvstore::backup {

inline constexpr std::string_view kS3Scheme = "s3://";

struct S3Place {
    std::string bucket;
    std::string prefix;  // empty, or with '/' at its end
};

// Reads s3://BUCKET/PREFIX. Errors: kInvalidArgument, which repeats none of the text.
Result<S3Place> parse_s3_url(std::string_view url);

// Sends nothing yet, and never makes a bucket. `env` outlives the store. Errors: kInvalidArgument.
async::Task<Result<std::unique_ptr<ObjectStore>>> open_s3_store(env::Env* env,
                                                                std::string url,
                                                                aws::AwsSettings settings,
                                                                aws::AwsSources sources);

}  // namespace kvstore::backup
