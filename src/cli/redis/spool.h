// The part of a replication stream that was received and not yet applied.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "env/disk.h"

namespace kvstore::cli::redis {

// It is a series of files, each named by its first offset. A file is durable before it gets its name
// and never changes, so a crash leaves no partial one.
//
// Runs on   One core. One task may append while another reads and trims.
class Spool {
public:
    Spool(env::Disk& disk, std::string folder) : disk_(disk), folder_(std::move(folder)) {}

    // Finds the files of an earlier process. Without any, the spool ends at `start`.
    async::Task<Status> open(std::uint64_t start);

    [[nodiscard]] std::uint64_t end() const { return end_; }
    async::Task<Status> append(Bytes bytes);
    // Requires: `offset` is before end(). Returns: at least one byte from there on.
    async::Task<Result<Bytes>> read(std::uint64_t offset);
    // Deletes the files that end at or before `offset`.
    async::Task<Status> trim(std::uint64_t offset);

private:
    [[nodiscard]] std::string path_of(std::uint64_t start) const;

    env::Disk& disk_;
    const std::string folder_;
    std::deque<std::uint64_t> starts_;  // ascending
    std::uint64_t end_ = 0;
};

}  // namespace kvstore::cli::redis
