// The machine's files outside the data directory.
#pragma once

#include <memory>
#include <string>

#include "async/scheduler.h"
#include "base/status.h"
#include "env/disk.h"

namespace kvstore::posix {

// A disk whose root is "/". It has threads of its own, so a mount that hangs holds up no data.
//
// Lifetime  Ends before the scheduler, with no call under way.
// Runs on   The scheduler's core.
class OutsideDisk {
public:
    explicit OutsideDisk(async::Scheduler& scheduler);
    OutsideDisk(const OutsideDisk&) = delete;
    OutsideDisk& operator=(const OutsideDisk&) = delete;
    ~OutsideDisk();

    [[nodiscard]] env::Disk& disk();

private:
    struct State;
    std::unique_ptr<State> state_;
};

// Makes a path absolute and follows its links, as far as it exists. Blocks.
// Errors: kIoError, kInvalidArgument.
Result<std::string> resolve_path(const std::string& path);

}  // namespace kvstore::posix
