#include "frontend/resp/testing/pipelines.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <utility>

#include "base/random.h"
#include "frontend/resp/command.h"
#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

std::vector<std::string> parts_between(std::string_view text, std::string_view separator) {
    std::vector<std::string> parts;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find(separator), text.size());
        parts.emplace_back(text.substr(0, end));
        text.remove_prefix(std::min(end + separator.size(), text.size()));
    }
    return parts;
}

class PipelineDrawer {
public:
    explicit PipelineDrawer(std::uint64_t seed) : random_(seed) {}

    std::vector<std::string> draw() {
        constexpr std::size_t kCommandsMin = 150;
        // Longer than a run.
        constexpr std::uint64_t kStretchMax = 24;
        add_select();
        while (commands_.size() < kCommandsMin) {
            const std::uint64_t writes_in_two = random_.below(3);
            if (random_.chance(2, 3)) {
                add({"KEYS", "*"});  // it empties the pipeline, which a run of reads needs
            }
            for (std::uint64_t i = random_.chance(1, 3) ? random_.between(2, kStretchMax) : 0;
                 i > 0;
                 --i) {
                add_program();
            }
            for (std::uint64_t i = random_.between(2, kStretchMax); i > 0; --i) {
                if (random_.chance(1, 10)) {
                    add_other();
                } else if (random_.chance(writes_in_two, 2)) {
                    add_write();
                } else {
                    add_read();
                }
            }
        }
        return std::move(commands_);
    }

private:
    // It never has a TTL, so TTL may ask for it at any time.
    static constexpr const char* kLastingKey = "z";

    void add(std::vector<std::string> words) {
        if (random_.chance(1, 8)) {
            words.front() = redis::lower_case(words.front());
        }
        commands_.push_back(TestClient::encode(words));
    }
    std::string one_of(std::initializer_list<const char*> words) {
        return words.begin()[random_.below(words.size())];
    }
    // Two of each shard.
    std::string key() { return one_of({"a", "b", "h", "i", "o", "p", "v", "w"}); }
    // Some are too long for the short replies of a run, and some for a bundle.
    std::string value() {
        constexpr std::array<std::size_t, 6> kSizes{0, 1, 1'024, 1'025, 20'000, 40'000};
        if (random_.chance(1, 6)) {
            std::string text(kSizes[random_.below(kSizes.size())], 'v');
            return text;
        }
        return random_.chance(1, 10) ? "9223372036854775807" : std::to_string(random_.below(1'000));
    }

    void add_select() { add({"SELECT", one_of({"0", "1"})}); }

    void add_read() {
        switch (random_.below(12)) {
            case 0: add({"EXISTS", key()}); break;
            case 1: add({"STRLEN", key()}); break;
            case 2: add({"TTL", one_of({kLastingKey, "absent"})}); break;
            case 3: add({"MGET", key()}); break;
            case 4: add({one_of({"MGET", "EXISTS"}), key(), "absent", key()}); break;
            case 5: add({"GETRANGE", key(), "0", one_of({"1", "x"})}); break;
            case 6: add_long_read(); break;
            default: add({"GET", key()});
        }
    }

    // More keys than a run has.
    void add_long_read() {
        std::vector<std::string> words{one_of({"MGET", "EXISTS"})};
        for (int i = 0; i < 20; ++i) {
            words.push_back(one_of({"v", "w", "x", "y", kLastingKey}));
        }
        add(std::move(words));
    }

    // No write names keys of two shards: a read that meets its locks counts some hits twice.
    void add_write() {
        const std::string name = key();
        switch (random_.below(18)) {
            case 0: add({"SET", name, value(), one_of({"NX", "XX", "KEEPTTL", "GET"})}); break;
            case 1: add({"SET", name, value(), "EX", one_of({"1000", "0", "x"})}); break;
            case 2: add({"DEL", name}); break;
            case 3: add({"DEL", "a", "b"}); break;
            case 4:
            case 5: add({"INCR", name}); break;
            case 6: add({"INCRBY", name, one_of({"-5", "x"})}); break;
            case 7: add({"APPEND", name, "1"}); break;
            case 8: add({"PERSIST", name}); break;
            case 9: add({"SETNX", name, value()}); break;
            case 10: add({"SET", kLastingKey, value()}); break;
            case 11:
                add({"EXPIRE", name, "1000"});
                add({"TTL", name});
                break;
            case 12:
                add({"SET", name, value(), "PX", "1000000"});
                add({"TTL", name});
                break;
            default: add({"SET", name, value()});
        }
    }

    // Most use one shard, as a run needs.
    void add_program() {
        const std::string name = random_.chance(1, 8) ? key() : one_of({"c", "d"});
        switch (random_.below(8)) {
            case 0: add({"RPOP", name}); break;
            case 1: add({"LPOP", name, one_of({"3", "x"})}); break;
            case 2: add({"HINCRBY", one_of({"c", "e"}), "f", "1"}); break;
            case 3: add({"RPOPLPUSH", "c", "d"}); break;
            case 4: add({"EVAL", "return redis.call('LLEN', KEYS[1])", "1", name}); break;
            default: add({"LPUSH", name, value()});
        }
    }

    void add_other() {
        switch (random_.below(7)) {
            case 0: add({one_of({"GET", "SET", "INCR"})}); break;
            case 1: add({one_of({"GET", "INCR"}), key(), key()}); break;
            case 2: add({one_of({"GE", "GETX", "NOSUCHCOMMAND"}), key()}); break;
            case 3: add({"HELLO", one_of({"2", "3"})}); break;
            case 4: add({"PING"}); break;
            case 5: add_select(); break;
            default: add_transaction();
        }
    }

    void add_transaction() {
        const std::string name = key();
        add({"MULTI"});
        add({"SET", name, value()});
        for (std::uint64_t i = random_.below(4); i > 0; --i) {
            add({one_of({"INCR", "INCR", "GET", "GET", "DEL", "SET"}), name});
        }
        add({one_of({"EXEC", "EXEC", "DISCARD"})});
    }

    Random random_;
    std::vector<std::string> commands_;
};

}  // namespace

std::string pipeline_of(std::string_view commands) {
    std::string bytes;
    for (const std::string& command : parts_between(commands, ";")) {
        bytes += TestClient::encode(parts_between(command, " "));
    }
    return bytes;
}

std::string summary_of(std::string_view replies) {
    std::string summary;
    for (const std::string& line : parts_between(replies, "\r\n")) {
        const bool is_null = line == "$-1";
        if (is_null || (!line.starts_with('$') && !line.starts_with('*'))) {
            summary += summary.empty() ? "" : " ";
            summary += is_null ? "nil" : line.substr(0, line.find(' '));
        }
    }
    return summary;
}

std::vector<std::string> random_pipeline(std::uint64_t seed) {
    return PipelineDrawer(seed).draw();
}

std::string counters_in(std::string_view info) {
    std::string counters;
    for (std::string line : parts_between(info, "\r\n")) {
        if (const std::size_t durations = line.find(",usec="); durations != std::string::npos) {
            line.erase(durations, line.find(",rejected_calls=") - durations);
        }
        if (line.contains(':') && !line.starts_with("instantaneous")) {
            counters += line + "\n";
        }
    }
    return counters;
}

::testing::AssertionResult are_same(const PipelineAnswers& expected,
                                    const PipelineAnswers& actual) {
    constexpr std::size_t kShownBytes = 200;
    if (expected.replies != actual.replies) {
        const auto differs = std::ranges::mismatch(expected.replies, actual.replies).in1;
        const auto at = static_cast<std::size_t>(differs - expected.replies.begin());
        const std::size_t from = at - std::min(at, kShownBytes / 2);
        return ::testing::AssertionFailure()
               << "the replies differ at byte " << at << "\nexpected: "
               << ::testing::PrintToString(expected.replies.substr(from, kShownBytes))
               << "\nactual:   "
               << ::testing::PrintToString(actual.replies.substr(from, kShownBytes));
    }
    if (expected.counters.empty() || expected.counters != actual.counters) {
        return ::testing::AssertionFailure() << "expected:\n"
                                             << expected.counters << "actual:\n"
                                             << actual.counters;
    }
    return ::testing::AssertionSuccess();
}

}  // namespace kvstore::resp
