// Where the objects of a repository lie.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::backup {

inline constexpr std::size_t kObjectBytesMax = 64U << 20U;

// Names are parts of a-z, 0-9 and '-', with '/' between them.
//
// Lifetime  No call is under way when it is destroyed.
// Runs on   One core. Calls may overlap, and each ends in bounded time.
// Errors    kUnavailable, kIoError, kDiskFull: it may work later. kPermissionDenied,
//           kInvalidArgument: a person has to repair something. Messages name the store.
class ObjectStore {
public:
    virtual ~ObjectStore() = default;

    // Stores the whole object or nothing, durably. After an error it may still appear.
    // `content` lives until the call returns.
    virtual async::Task<Status> put(std::string name, ByteView content) = 0;
    // Errors: also kNotFound; kCorruption: it is above kObjectBytesMax.
    virtual async::Task<Result<Bytes>> load(std::string name) = 0;
    // Whole names that begin with `folder` ("log/", or empty) and come behind `after`, rising.
    // They may be out of date. Returns: a page of any size; empty: there are no more.
    virtual async::Task<Result<std::vector<std::string>>> list(std::string folder,
                                                               std::string after) = 0;
    // Done when it does not exist.
    virtual async::Task<Status> remove(std::string name) = 0;
    // Whether a response so far has shown that removed objects may remain as old versions.
    [[nodiscard]] virtual bool keeps_versions() const { return false; }
    // Makes a new single file appear under its name. Other stores need nothing.
    virtual async::Task<Status> finish() { co_return Status(); }
    // Calls that wait for a network end soon, and later ones at once, with kUnavailable.
    virtual void cancel() {}
};

}  // namespace kvstore::backup
