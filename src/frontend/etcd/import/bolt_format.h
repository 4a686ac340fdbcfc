// The layout of a bbolt database, which is the format of etcd's snapshots.
//
//     page     id (8 bytes), flags (2), count (2), further pages that it covers (4), its elements
//     meta     pages 0 and 1: magic (4), version (4), page size (4), flags (4), the root bucket,
//              free list (8), page count (8), transaction (8), FNV-1a of all before it (8)
//     branch   element: offset of its key (4), key size (4), page (8)
//     leaf     element: flags (4), offset of its key (4), key size (4), value size (4)
//     bucket   root page (8), sequence (8). With root page 0, its only page follows
//
// Numbers are little-endian, and an offset counts from its element.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"

namespace kvstore::etcd::bolt {

inline constexpr std::size_t kPageHeaderBytes = 16;
inline constexpr std::size_t kElementBytes = 16;
inline constexpr std::size_t kBucketHeaderBytes = 16;
inline constexpr std::size_t kMetaBytes = 64;
inline constexpr std::uint32_t kMagic = 0xed0cdaed;
inline constexpr std::uint32_t kVersion = 2;

// Flags of a page.
inline constexpr std::uint16_t kBranchPage = 0x01;
inline constexpr std::uint16_t kLeafPage = 0x02;
inline constexpr std::uint16_t kMetaPage = 0x04;
inline constexpr std::uint16_t kFreeListPage = 0x10;
// The flag of a leaf's element whose value is a bucket.
inline constexpr std::uint32_t kBucketElement = 0x01;

[[nodiscard]] inline std::uint64_t fnv1a(ByteView bytes) {
    std::uint64_t hash = 0xcbf29ce484222325;
    for (const char byte : bytes) {
        hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
    }
    return hash;
}

}  // namespace kvstore::etcd::bolt
