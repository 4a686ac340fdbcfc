// Any bytes as an object, its name, and each kind of content.
#include <cstddef>
#include <cstdint>
#include <vector>

#include "backup/format/catalog.h"
#include "backup/format/erasure.h"
#include "backup/format/index.h"
#include "backup/internal/backup_catalog.h"
#include "base/assert.h"

namespace kvstore::backup {
namespace {

template <typename T>
void read_as(ByteView input) {
    if (const Result<T> read = decode_fields<T>(input, "input"); read.ok()) {
        const Bytes again = encode_fields(*read);
        KVSTORE_ASSERT(encode_fields(*decode_fields<T>(again, "input")) == again);
    }
}

void read_as_index(ByteView input) {
    if (Result<ArchiveIndex> index = ArchiveIndex::decode(input); index.ok()) {
        (void)index->listing();
        (void)index->objects_of(index->open);
        index->expire(UINT64_MAX);
        KVSTORE_ASSERT(ArchiveIndex::decode(index->encode()).ok());
    }
}

void read_as_settings(ByteView input) {
    const ShardId keyspace(16);
    const auto read = find_settings({{settings_row(keyspace, {}).first, Bytes(input)}}, keyspace);
    if (read.ok()) {
        const CatalogRow again = settings_row(keyspace, read->value_or(kv::KeyspaceOptions()));
        KVSTORE_ASSERT(find_settings({again}, keyspace).ok());
    }
}

void read_as_rows(ByteView input) {
    const std::vector<Erasure> all{{.keyspace = ShardId(1), .prefix = fingerprint_of({}, "")}};
    const Result<Bytes> blank = ErasedKeys({}, all, ChangeStream(), 0).blank_out(input);
    KVSTORE_ASSERT(!blank.ok() ||
                   mvcc::unpack_rows(*blank)->size() == mvcc::unpack_rows(input)->size());
}

void read_as_object(ByteView input) {
    (void)ObjectRef::parse(input);
    const Bytes stored = "kvsbak\n\x01\x04" + Bytes(input);
    const ObjectRef ref{.kind = ObjectKind::kFullBackup, .hash = object_hash(stored)};
    const DataKey key{.id = 1, .secret = crypto::SecretKey(Bytes(crypto::kSecretKeySize, 'k'))};
    (void)open_object(ref, stored, {});
    KVSTORE_ASSERT(!open_object(ref, stored, {key}).ok());
}

}  // namespace
}  // namespace kvstore::backup

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace backup = kvstore::backup;
    const kvstore::Bytes input(data, data + size);
    backup::read_as<backup::BackupCatalogRow>(input);
    backup::read_as<backup::IndexSegment>(input);
    backup::read_as<kvstore::kv::ShardPoint>(input);
    backup::read_as_index(input);
    backup::read_as_settings(input);
    backup::read_as_rows(input);
    backup::read_as_object(input);
    return 0;
}
