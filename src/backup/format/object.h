// One object of a repository: compressed, perhaps encrypted, and named after its hash.
//
//     8 bytes   "kvsbak\n" and the format: 2 if its rows hold a collection or a page, or if it is
//               an index with a cache, functions, or a keyspace that splits or serves etcd; else 1.
//               3 for any object that is compressed with zstd
//     1 byte    kind
//     8 bytes   id of the data key; 0: not encrypted
//     16 bytes  salt, from which the object's own key is made
//     4 bytes   size of the content
//     rest      the content as an LZ4 block or a zstd frame; encrypted: its AES-256-GCM text and
//               tag, which also covers the head
//
// Changing this layout or a struct of index.h: raise the format, and keep a reader for the old one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/level.h"
#include "base/status.h"
#include "crypto/secret_key.h"

namespace kvstore::backup {

inline constexpr std::size_t kObjectSaltSize = 16;

enum class ObjectKind : std::uint8_t {
    kNone,
    kKeys,
    kIndex,
    kIndexSegment,
    kFullBackup,
    kChanges,
    kList
};

// "log/", for example.
[[nodiscard]] std::string folder_of(ObjectKind kind);

// Orders the objects of a repository by when they were begun.
struct Serial {
    std::uint64_t term = 0;  // of the writer
    std::uint64_t number = 0;

    friend auto operator<=>(const Serial&, const Serial&) = default;
};

struct ObjectRef {
    ObjectKind kind = ObjectKind::kNone;
    Serial serial{};
    Bytes hash{};            // the first half of the object's SHA-256
    std::uint64_t size = 0;  // 0: not known

    [[nodiscard]] bool is_set() const { return kind != ObjectKind::kNone; }
    [[nodiscard]] std::string name() const;
    // Nullopt: name() gives no such name.
    [[nodiscard]] static std::optional<ObjectRef> parse(std::string_view name);

    static auto fields(auto& it) {
        return field_list(it.kind, it.serial.term, it.serial.number, it.hash, it.size);
    }
    friend bool operator==(const ObjectRef&, const ObjectRef&) = default;
};

struct DataKey {
    std::uint64_t id = 0;
    crypto::SecretKey secret;
};
// The last one seals. Empty: the repository is not encrypted.
using DataKeys = std::vector<DataKey>;

struct SealedObject {
    ObjectRef ref;
    Bytes stored;
};

enum class Codec : std::uint8_t { kLz4, kZstd };
// Below it, older programs may have to read the repository.
inline constexpr Level kZstdBackupLevel{3};

// Requires: `salt` is new, and `content` is below kObjectBytesMax.
[[nodiscard]] SealedObject seal_object(ObjectKind kind,
                                       Serial serial,
                                       ByteView content,
                                       const DataKeys& keys,
                                       ByteView salt,
                                       Codec codec = Codec::kLz4);
// Errors: kCorruption; kUnauthenticated: none of `keys` is its own; kUnimplemented: a newer format.
Result<Bytes> open_object(const ObjectRef& ref, ByteView stored, const DataKeys& keys);

[[nodiscard]] Bytes object_hash(ByteView stored);

}  // namespace kvstore::backup
