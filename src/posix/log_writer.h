// Writes log lines to standard error from a thread of its own, so that whoever reads them (a pipe,
// a terminal, a full disk) may stop doing so: the node goes on.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/time.h"

namespace kvstore::posix {

// Lifetime  One a process, for as long as it logs. Destroying it writes what it still has, as far
//           as that is taken in time, and puts the log back to where it was.
// Runs on   Any thread.
//
// Invariants
//   lines leave in the order in which they came
//   no more than kWaitingBytesMax wait; lines beyond are dropped, and the next that is written is
//   followed by one that says how many
class LogWriter {
public:
    static constexpr std::size_t kWaitingBytesMax = 1U << 20U;

    // Takes over what log() writes. `timeout`: how long an error, the end and flush() wait for a
    // reader, once until it reads again. Requires: there is no other.
    explicit LogWriter(int descriptor, Duration timeout = std::chrono::seconds(2));
    LogWriter(const LogWriter&) = delete;
    LogWriter& operator=(const LogWriter&) = delete;
    ~LogWriter();

    // Writes text for people in its turn, as it is.
    void write(std::string_view text);
    // Waits until everything has left; not for a reader that has stopped.
    void flush();
    // Lines that nobody took.
    [[nodiscard]] std::uint64_t dropped_count() const;

private:
    struct Queue;

    std::shared_ptr<Queue> queue_;  // with its thread, which may be stuck for ever
};

}  // namespace kvstore::posix
