// Encryption at rest of one data directory: its keys, turning it on, and rotation.
//
// An epoch is in the file `keys`, durably, before any file uses it, and leaves it after no file does.
// See docs/internals/encryption.md.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "admin/key_rotation.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/status.h"
#include "env/env.h"
#include "env/worker.h"
#include "server/data_directory.h"
#include "server/encryption/key_service.h"
#include "server/encryption/keys_file.h"
#include "storage/sealed/sealed_env.h"
#include "storage/sealed_directory.h"

namespace kvstore::server {

struct EncryptionOptions {
    std::string key{};  // as in key_locator.h
    std::string
        previous_key{};  // is tried if `key` is wrong, and then replaced by it; may be empty
    bool waits = false;  // unlock() waits for a key service that is down
    KeyAccess access{};
};

// Lifetime  Outlives everything built on env(); it may be destroyed after the runtime.
// Runs on   The main core.
class Encryption final : public admin::KeyRotation {
public:
    // Calls nothing yet. Errors: kInvalidArgument with the name of the setting.
    static Result<std::unique_ptr<Encryption>> make(env::Env& plain,
                                                    const EncryptionOptions& options);
    // Without keys; make() is the way.
    Encryption(env::Env& plain, bool waits);
    virtual ~Encryption() = default;

    // The world in which the directory's files are plain to see, after unlock().
    [[nodiscard]] env::Env& env() const { return sealed_.env(); }

    // Unwraps the keys. A directory without data gets its first one.
    // Requires: the directory is locked.
    // Errors:   kInvalidArgument: it holds plain data, or the key is wrong. kCorruption: the file
    //           `keys` is lost or damaged. Those of KeyService; kDiskFull, kIoError.
    async::Task<Status> unlock(DataDirectory* directory);

    // Encrypts a directory on which no node runs, or goes on with that. Harmless when it is done.
    // Errors: as unlock() and storage::seal_directory().
    async::Task<Status> enable(DataDirectory* directory);

    // Both require that unlock() has succeeded.
    [[nodiscard]] admin::EncryptionStatus status() const override;
    async::Task<Status> rotate() override;

    // Goes on with a rotation that a stop has interrupted. Requires: stop() follows.
    void resume();
    async::Task<void> stop();

private:
    async::Task<Status> check_is_plain(const DataDirectory* directory) const;
    async::Task<Status> create_keys(bool is_converting);
    // Returns: false if there is no file `keys`.
    async::Task<Result<bool>> load_keys();
    async::Task<Status> save_keys(KeysFile keys, crypto::SecretKey last_key);
    async::Task<Status> mark(DataDirectory* directory) const;
    async::Task<Result<Bytes>> wrap(crypto::SecretKey key);
    // Wraps it again where it was the previous key's.
    async::Task<Result<crypto::SecretKey>> unwrap(Bytes* wrapped);
    async::Task<Status> try_unlock(DataDirectory* directory);
    async::Task<Status> begin_epoch();
    async::Task<Status> end_old_epoch();
    async::Task<void> finish_rotation();

    storage::SealedEnv sealed_;
    std::unique_ptr<KeyService> service_;
    std::unique_ptr<KeyService> previous_;  // may be null
    bool waits_;

    std::uint64_t store_ = 0;
    KeysFile keys_;
    std::optional<crypto::SecretKey> last_key_;
    bool is_rotating_ = false;
    storage::RewrapProgress progress_;
    Status trouble_;
    env::Worker worker_;
};

// Encryption::unlock(), or for null a check that the directory is not encrypted.
// Errors: also kInvalidArgument: it is encrypted, and no key was given.
async::Task<Status> unlock_directory(Encryption* encryption,
                                     env::Disk* disk,
                                     DataDirectory* directory);

}  // namespace kvstore::server
