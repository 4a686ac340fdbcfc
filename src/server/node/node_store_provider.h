// The stores and external keys that the backups of a real node may use.
#pragma once

#include <memory>
#include <string>

#include "backup/base/store_provider.h"
#include "backup/stores/file_shelf.h"
#include "env/env.h"
#include "server/encryption/key_service.h"
#include "server/options.h"

namespace kvstore::server {

// Completes a client's text with the node's settings. Errors: kInvalidArgument.
Result<KeyLocator> resolve_backup_key(std::string text, const config::BackupKeySettings& settings);

// Lifetime  Owned by the node, and outlives its stores. stop() before destruction.
// Runs on   The main core.
// Never     Lets a client choose an address, a library or a file to send, nor a folder that
//           overlaps the data directory.
class NodeStoreProvider final : public backup::StoreProvider {
public:
    NodeStoreProvider(env::Env& env, const NodeOptions& config)
        : env_(env), config_(config), shelf_(env) {}

    async::Task<void> start();
    async::Task<void> stop() { return shelf_.stop(); }

    async::Task<Result<std::unique_ptr<backup::ObjectStore>>> open_store(
        std::string url, backup::Opening opening) override;
    // Errors: also kInvalidArgument for a new file in an encrypted data directory.
    async::Task<Result<std::unique_ptr<backup::ObjectStore>>> open_file(
        std::string name, backup::Opening opening) override;
    async::Task<Result<Bytes>> wrap(std::string locator, crypto::SecretKey key) override;
    async::Task<Result<Bytes>> unwrap(std::string locator, Bytes wrapped) override;

private:
    [[nodiscard]] Status check_has_machine() const;
    // Returns: a path on the machine's disk.
    async::Task<Result<std::string>> resolve_folder(std::string url);
    async::Task<Result<std::unique_ptr<KeyService>>> open_key_service(std::string text);

    env::Env& env_;
    const NodeOptions& config_;
    backup::FileShelf shelf_;
};

}  // namespace kvstore::server
