// How an LSM engine is opened. The engine itself stands in internal/.
#include "storage/lsm/internal/lsm_engine.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "storage/engines.h"
#include "storage/lsm/internal/database.h"
#include "storage/lsm/internal/lsm_shared.h"

namespace kvstore::storage {
namespace {

std::string parent_of(const std::string& path) {
    const std::size_t slash = path.rfind('/');
    return slash == std::string::npos ? std::string() : path.substr(0, slash);
}

// Whether there is a database to open; else one may be made. RocksDB would make one without asking
// wherever the file that names its manifest is gone, and then remove the tables of the old one.
// Errors: kCorruption: there was a database.
async::Task<Result<bool>> has_database(env::Disk* disk, std::string directory, bool must_exist) {
    const std::string current = directory + "/CURRENT";
    KVSTORE_CO_TRY(const bool is_there, co_await disk->exists(current));
    if (is_there) {
        co_return true;
    }
    auto listed = co_await disk->list(directory);
    KVSTORE_CO_TRY(const std::vector<env::DirectoryEntry> entries, std::move(listed));
    const bool has_tables = std::ranges::any_of(
        entries, [](const env::DirectoryEntry& entry) { return entry.name.ends_with(".sst"); });
    if (must_exist || has_tables) {
        co_return Status(
            Code::kCorruption,
            current + " is missing" + (has_tables ? ", though there are tables beside it" : ""));
    }
    co_return false;
}

}  // namespace

async::Task<Result<std::unique_ptr<Engine>>> open_lsm_engine(env::Env* env,
                                                             std::string directory,
                                                             LsmEngineOptions options) {
    const std::string path = env->disk.native_path(directory);
    if (path.empty()) {
        co_return Status(Code::kUnimplemented,
                         "the lsm engine needs a real disk: " + directory + " has no native path");
    }
    KVSTORE_CO_TRY_OK(co_await env->disk.create_directories(directory));
    KVSTORE_CO_TRY_OK(co_await env->disk.sync_directory(parent_of(directory)));
    KVSTORE_CO_TRY(options.must_hold_data,
                   co_await has_database(&env->disk, directory, options.must_hold_data));
    if (options.shared == nullptr) {
        options.shared = make_lsm_shared(LsmSharedOptions{});
    }

    std::optional<Result<std::unique_ptr<lsm::Database>>> opened;
    Callback<void()> work(
        [&path, &options, &opened] { opened.emplace(lsm::Database::open(path, options)); });
    co_await env->disk.run_blocking(std::move(work));
    KVSTORE_ASSERT(opened.has_value());
    KVSTORE_CO_TRY(std::unique_ptr<lsm::Database> database, *std::move(opened));

    auto engine = std::make_unique<lsm::LsmEngine>(env, std::move(database), directory, options);
    engine->resume_purges();
    co_return std::unique_ptr<Engine>(std::move(engine));
}

}  // namespace kvstore::storage
