// A look at RocksDB's manifest, the list of its tables, before RocksDB opens it.
//
// RocksDB takes a record with a damaged length or type for the end that a crash left. It then opens
// an older state and removes every table that this state does not name. It does the same with a
// manifest that was cut short, so the file `manifest-end` says how long the manifest is at least:
//
//     size (8 bytes), the manifest's name, CRC-32C of both (4 bytes)
//
// That file is replaced by a rename after the manifest is durable, and is not synced. One that is
// missing, torn or of another manifest says nothing.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <rocksdb/env.h>

#include "base/status.h"

namespace kvstore::storage::sorted {

// Finds such a record or such a flush, and leaves missing files and checksums to RocksDB. Blocks.
// Errors: kCorruption with file and offset.
Status check_manifest(rocksdb::Env* env, const std::string& directory);

// Notes that the first `size` bytes of the manifest `name` are durable, if the disk has room. Blocks.
void note_manifest_end(const std::string& directory, std::string_view name, std::uint64_t size);

}  // namespace kvstore::storage::sorted
