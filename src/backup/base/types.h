// The requests and results of the backup service.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "base/time.h"

namespace kvstore::backup {

// Where a repository is, and how to unlock it.
struct RepositoryLocation {
    std::string url{};           // a folder, or s3://BUCKET/PREFIX; empty: the cluster's own
    std::string key{};           // where the external key is; empty or "none": there is none
    std::string recovery_key{};  // opens it without the external key; never stored
};

// 0: as it last was; at first a day and 30 days.
struct BackupSchedule {
    Duration every{};  // between full backups
    Duration keep{};
};

// As the keyspace of a restore with users, it selects no keyspace. No keyspace can have this name,
// so a node of version 0.2 that takes over the job fails it and changes nothing.
inline constexpr std::string_view kUsersOnly = "@users";

// Long work. A cluster does one job at a time, and goes on with it when a node dies.
struct BackupRequest {
    enum class Kind : std::uint8_t {
        kCreate = 1,    // `name`, `is_incremental`
        kDelete = 2,    // `name`
        kVerify = 3,    // `from`, and `name` or `time_ms`
        kRestore = 4,   // all but `is_incremental`
        kRewrite = 5,   // every object under the newest key, and without what was erased
        kSaveFile = 6,  // `name` of a file on the asked node, `keyspace`
        kLoadFile = 7,  // `name` of such a file; otherwise as kRestore
    };

    Kind kind = Kind::kCreate;
    std::string name{};
    RepositoryLocation from{};
    std::uint64_t time_ms = 0;  // since 1970; 0: the newest moment
    std::string keyspace{};     // empty: all
    std::string as{};           // another name for the only keyspace
    Bytes prefix{};             // only these keys
    bool is_incremental = false;
    bool replaces = false;
    bool keeps_time_left = false;
    bool has_users = false;

    [[nodiscard]] bool is_users_only() const { return has_users && keyspace == kUsersOnly; }
};

struct BackupJob {
    enum class State : std::uint8_t { kRunning = 1, kDone = 2, kFailed = 3, kCancelled = 4 };

    std::uint64_t id = 0;
    BackupRequest request{};
    State state = State::kRunning;
    // Why it failed; kCorruption: the repository is damaged. While it runs: why it waits.
    Status trouble{};
    std::uint64_t bytes_done = 0;
    std::uint64_t bytes_total = 0;  // 0: not known
    std::uint64_t key_count = 0;
    std::uint64_t time_ms = 0;         // the moment that was saved, verified or restored
    std::vector<std::string> notes{};  // sentences for people: results, and each damaged object
};

// Known without asking the repository.
struct BackupStatus {
    std::string url{};  // empty: there is no repository
    bool is_encrypted = false;
    std::optional<BackupSchedule> schedule{};  // none: changes are not archived
    std::uint64_t archived_ms = 0;  // every keyspace can be restored up to here; 0: never
    std::uint64_t gap_count = 0;    // since `backup init`
    std::string trouble{};          // empty: the last round went well
    std::vector<BackupJob> jobs{};  // the last few, newest first
};

struct BackupListing {
    // Any second of it can be restored. Between two spans of a keyspace lies a gap.
    struct Span {
        std::string keyspace;
        std::uint64_t from_ms = 0;
        std::uint64_t to_ms = 0;
        bool has_full_backups_only = false;  // a quorum keyspace
        std::string end{};                   // why it ended; empty: it goes on
    };
    struct Named {
        std::string name;
        std::uint64_t time_ms = 0;
    };

    std::vector<Span> spans;  // by keyspace, then oldest first
    std::vector<Named> named;
    std::string damage;  // empty: none is known
    std::uint64_t bytes = 0;
};

}  // namespace kvstore::backup
