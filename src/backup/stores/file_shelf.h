// The folder files/ of a data directory. Each of its files is a store (file_table.h).
#pragma once

#include <memory>
#include <string>

#include "async/sync.h"
#include "backup/base/store_provider.h"
#include "env/env.h"

namespace kvstore::backup {

inline constexpr const char* kShelfFolder = "files";

// A new file grows in files/.aside/ until finish(). Destroying its store before that removes it.
//
// Lifetime  Outlives its stores. stop() before destruction.
// Runs on   One core.
class FileShelf {
public:
    explicit FileShelf(env::Env& env) : env_(env), removals_(env.scheduler) {}

    // Removes the unfinished files that a crash has left. Requires: no store is open.
    async::Task<void> remove_leftovers();
    // As Outside::open_file(). An existing file cannot be changed.
    async::Task<Result<std::unique_ptr<ObjectStore>>> open(std::string name, Opening opening);
    async::Task<void> stop() { return removals_.close(); }

private:
    env::Env& env_;
    async::Gate removals_;
};

}  // namespace kvstore::backup
