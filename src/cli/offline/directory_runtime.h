// The runtime of a command that works on a data directory, which may be encrypted.
#pragma once

#include <memory>
#include <string>

#include "base/status.h"
#include "cli/terminal/arguments.h"
#include "posix/outside_disk.h"
#include "posix/runtime.h"
#include "server/encryption/encryption.h"
#include "server/options.h"

namespace kvstore::cli {

inline constexpr FlagSpec kEncryptionKeyFlag{
    .name = "encryption-key",
    .value = "KEY",
    .help = "key of an encrypted data directory, as for `kvstore server` (KVSTORE_ENCRYPTION_KEY)"};

// The flag, or else its variable; empty: neither is there.
[[nodiscard]] std::string encryption_key_of(const Arguments& arguments);

class DirectoryRuntime {
public:
    explicit DirectoryRuntime(const posix::RuntimeOptions& options) : runtime_(options) {}

    // Does nothing for an empty key. Errors: as server::Encryption::make().
    Status use_key(server::EncryptionOptions options);
    // The same for a server, whose `config` is told of it.
    Status use_key_of(server::NodeOptions& config);
    // Lets a server reach backup folders, key files and AWS credentials.
    [[nodiscard]] server::MachineAccess machine_access();

    [[nodiscard]] posix::Runtime& runtime() { return runtime_; }
    [[nodiscard]] env::Env& env() { return encryption_ ? encryption_->env() : runtime_.env(); }
    // Null without a key.
    [[nodiscard]] server::Encryption* encryption() const { return encryption_.get(); }

private:
    // First, so that its envs outlive what is left on the cores.
    std::unique_ptr<server::Encryption> encryption_;
    posix::Runtime runtime_;
    posix::OutsideDisk outside_{runtime_.env().scheduler};
};

}  // namespace kvstore::cli
