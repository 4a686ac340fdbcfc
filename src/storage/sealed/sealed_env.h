// The world of a node whose data directory is encrypted.
//
// Its disk seals the files that find_sealed_name() knows, and passes all others through. The log and
// RocksDB seal their own bytes, with the keyring that they find behind the disk.
#pragma once

#include <memory>
#include <vector>

#include "env/env.h"
#include "storage/sealed/keyring.h"

namespace kvstore::storage {

// Null: `disk` is not that of a SealedEnv.
[[nodiscard]] Keyring* find_keyring(env::Disk& disk);

// Lifetime  Outlives everything built on env(). It may be destroyed after the runtime.
// Runs on   Made on the main core. Each core reaches its own part through env().cores.
class SealedEnv {
public:
    explicit SealedEnv(env::Env& plain);
    SealedEnv(const SealedEnv&) = delete;
    SealedEnv& operator=(const SealedEnv&) = delete;
    ~SealedEnv();

    // Both of the main core. No sealed file can be used before the keyring has an epoch.
    [[nodiscard]] env::Env& env() const;
    [[nodiscard]] env::Env& plain() const { return plain_; }
    [[nodiscard]] Keyring& keyring() { return keyring_; }

private:
    class Core;

    env::Env& plain_;
    Keyring keyring_;
    std::vector<std::unique_ptr<Core>> cores_;
};

}  // namespace kvstore::storage
