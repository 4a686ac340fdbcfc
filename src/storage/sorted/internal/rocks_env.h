// The operating system as one RocksDB sees it: as usual, with four exceptions.
//
// RocksDB sleeps for a second on the thread of a compaction that failed, and a close would wait.
//
// An ingestion that fails removes its tables, also when only the sync of the manifest failed. The
// manifest may name them all the same, and the database would then never open again.
//
// A merge gets no file while its brake holds.
//
// It gets no file for its options (options_file.h).
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include <rocksdb/env.h>

#include "storage/sealed/keyring.h"
#include "storage/sorted/internal/merge_brake.h"

namespace kvstore::storage::sorted {

// Lifetime  Longer than the database that uses it.
// Runs on   Any thread.
class RocksEnv final : public rocksdb::EnvWrapper {
public:
    RocksEnv();
    // Seals the files of `directory`, a path below the data directory.
    RocksEnv(Keyring& keyring, std::string directory);

    // While one exists, its thread removes no table. Tables that no manifest names go later.
    class KeptTables {
    public:
        KeptTables();
        KeptTables(const KeptTables&) = delete;
        KeptTables& operator=(const KeptTables&) = delete;
        ~KeptTables();
    };

    // Ends the pause that is under way, and all later ones.
    void end_pauses() { has_ended_.store(true); }
    [[nodiscard]] MergeBrake& brake() { return brake_; }

    void SleepForMicroseconds(int microseconds) override;

private:
    explicit RocksEnv(const std::shared_ptr<rocksdb::FileSystem>& files);

    std::atomic<bool> has_ended_{false};
    MergeBrake brake_;
};

}  // namespace kvstore::storage::sorted
