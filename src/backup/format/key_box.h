// The data keys of a repository, as it stores them. A master key seals them all; the external key
// and the recovery key each open the master key. A rotation makes a new box.
#pragma once

#include <array>
#include <string>

#include "async/task.h"
#include "backup/base/store_provider.h"
#include "backup/base/types.h"
#include "backup/format/object.h"
#include "base/fields.h"
#include "env/entropy.h"

namespace kvstore::backup {

struct KeyBox {
    std::uint64_t generation = 0;  // 0: the repository is not encrypted
    Bytes wrapped_master{};        // by the external key
    Bytes salt{};
    Bytes sealed_master{};  // by the recovery key
    Bytes sealed_keys{};

    // Everything hangs on it, so it is stored twice. The objects are the same at every call.
    [[nodiscard]] std::array<SealedObject, 2> objects() const;

    static auto fields(auto& it) {
        return field_list(
            it.generation, it.wrapped_master, it.salt, it.sealed_master, it.sealed_keys);
    }
    friend bool operator==(const KeyBox&, const KeyBox&) = default;
};

[[nodiscard]] std::string draw_recovery_key(env::Entropy& entropy);

// Adds a key to `keys`, and locks all with both keys of `location`.
// Errors: kInvalidArgument: that is no recovery key. Those of Outside::wrap().
async::Task<Result<KeyBox>> make_key_box(StoreProvider* provider,
                                         env::Entropy* entropy,
                                         RepositoryLocation location,
                                         DataKeys keys);

// By the recovery key of `location` if it has one, else by its external key.
// Errors: kInvalidArgument: the key is absent or wrong. kCorruption. Those of Outside::unwrap().
async::Task<Result<DataKeys>> open_key_box(StoreProvider* provider,
                                           KeyBox box,
                                           RepositoryLocation location);

}  // namespace kvstore::backup
