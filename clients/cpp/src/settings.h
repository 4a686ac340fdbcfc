// A client's checked options, and its limits.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <openssl/types.h>

#include "clock.h"
#include "url.h"

namespace kvstore::detail {

struct Limits {
    std::size_t running_calls = 1000;
    std::size_t running_bytes = 64U << 20U;
    // These two include the calls that wait. Beyond them a call is refused at once.
    std::size_t accepted_calls = 100'000;
    std::size_t accepted_bytes = 1U << 30U;
    std::size_t streams_per_connection = 900;
    double repeats_in_burst = 1000;
    Duration connect = Seconds(3);
    Duration ping_after = Seconds(20);
    Duration ping_answer = Seconds(5);
    Duration stale_after = Seconds(60);
    Duration idle = Seconds(240);
    Duration renew_after = Seconds(600);
    Duration repeat_writes = Seconds(10);
    Duration feed_silence = Seconds(60);  // an idle feed sends a response every 15 seconds
};

struct Settings {
    Options options{};
    Limits limits{};
    std::vector<Endpoint> endpoints{};
    std::shared_ptr<SSL_CTX> tls{};
    std::optional<Proxy> proxy{};
    // The only field that changes. It belongs to the client's thread.
    std::string authorization{};

    // Reads the environment and the files of TLS. Errors: kInvalidArgument.
    static Result<Settings> load(Options options);
    // Errors: kInvalidArgument: a header cannot hold the token.
    Status use_token(std::string token);
};

}  // namespace kvstore::detail
