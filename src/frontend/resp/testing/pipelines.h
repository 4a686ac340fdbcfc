// Pipelines for tests: written by hand or drawn by a seed, and their replies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

namespace kvstore::resp {

// Encodes "SET a 1;GET a" as arrays. Inline commands would never form a run.
std::string pipeline_of(std::string_view commands);

// Shortens replies to "+OK value nil :1 -ERR": no sizes, and of an error only its code.
// Requires: RESP2, and values of letters and digits.
std::string summary_of(std::string_view replies);

// Encoded commands over a few keys, in stretches of reads, of writes and of both. Their replies and
// counters do not depend on when they are sent, if less than half a second lies between two.
// Requires: database 1 exists. It may be split at "g", "n" and "t".
std::vector<std::string> random_pipeline(std::uint64_t seed);

struct PipelineAnswers {
    std::string replies;
    std::string counters;  // of INFO, afterwards
};

// The lines of an INFO reply that do not depend on time.
std::string counters_in(std::string_view info);

::testing::AssertionResult are_same(const PipelineAnswers& expected, const PipelineAnswers& actual);

// `Client` is a TestClient, or a client with the same ask().
template <typename Client>
std::string ask_for_counters(Client& client) {
    std::string counters;
    for (const char* section : {"INFO stats", "INFO commandstats", "INFO errorstats"}) {
        counters += counters_in(client.ask(pipeline_of(section)));
    }
    return counters;
}

template <typename Client>
PipelineAnswers ask_one_at_a_time(Client& client, const std::vector<std::string>& commands) {
    PipelineAnswers answers;
    for (const std::string& command : commands) {
        answers.replies += client.ask(command);
    }
    answers.counters = ask_for_counters(client);
    return answers;
}

// Waits until `reply_bytes` have come.
template <typename Client>
PipelineAnswers ask_in_one_piece(Client& client,
                                 const std::vector<std::string>& commands,
                                 std::size_t reply_bytes) {
    constexpr int kRestsMax = 100;
    std::string bytes;
    for (const std::string& command : commands) {
        bytes += command;
    }
    PipelineAnswers answers;
    answers.replies = client.ask(bytes);
    for (int i = 0; i < kRestsMax && answers.replies.size() < reply_bytes; ++i) {
        answers.replies += client.ask("");
    }
    answers.counters = ask_for_counters(client);
    return answers;
}

}  // namespace kvstore::resp
