// Turns a source's replication stream into commands for the target.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cli/redis/footprint.h"
#include "cli/redis/protocol.h"

namespace kvstore::cli::redis {

// A place between two commands of the stream.
struct StreamPosition {
    std::uint64_t offset = 0;    // as Redis counts it: the number of bytes before that place
    std::uint64_t database = 0;  // the selected one

    bool operator==(const StreamPosition&) const = default;
};

// The commands of a part of the stream. It has either `writes` or one *standalone* command, which
// cannot be in a transaction, and may be repeated until the next round starts.
struct Round {
    struct Write {
        Bytes command;
        std::uint64_t end_offset = 0;
    };

    [[nodiscard]] bool is_standalone() const { return flushes_all || !steps.empty(); }

    // By database. These commands use one database each, so the databases are independent.
    std::map<std::uint64_t, std::vector<Write>> writes;
    // For the database of `end`. Each step may start only after the one before it has succeeded.
    std::vector<Requests> steps;
    bool flushes_all = false;

    Footprint footprint;
    std::uint64_t command_count = 0;
    StreamPosition end;
};

// All expiry times in its output are absolute and shifted. It drops MULTI and EXEC, because no
// client reads the target yet, and commands that change no data.
class ReplayPlanner {
public:
    static constexpr std::size_t kRoundCommandsMax = 2000;
    // A larger command is a round of its own.
    static constexpr std::size_t kRoundBytesMax = 1U << 20U;

    explicit ReplayPlanner(StreamPosition start) : position_(start) {}

    // Takes the bytes from input_end() on.
    void add(ByteView bytes);
    [[nodiscard]] std::uint64_t input_end() const {
        return position_.offset + input_.size() - planned_;
    }

    // Relative expiry times, which Redis 6 sends, count from `now_ms`.
    //
    // Returns: a round that ends where the last one did if no whole command is left.
    // Errors:  kCorruption; kUnimplemented: a command cannot be replayed. Both name the offset, and
    //          come only after the commands before it were returned.
    Result<Round> next_round(std::int64_t now_ms);

private:
    Bytes input_;
    std::size_t planned_ = 0;  // of `input_`
    StreamPosition position_;
};

// For messages: `HSET "user:1"`.
[[nodiscard]] std::string command_text(ByteView encoded);

}  // namespace kvstore::cli::redis
