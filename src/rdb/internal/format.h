// The numbers of the RDB format, and how its lengths and strings are written.
//
//     file     "REDIS" and 4 digits, or "VALKEY" and 3; records; Opcode::kEnd; checksum
//     record   an Opcode and its arguments, or: Encoding, key as a string, value
//     payload  Encoding, value, version (2 bytes), checksum
//     length   00 and 6 bits; 01 and 14 bits; 0x80 and 32 bits; 0x81 and 64 bits; all big-endian
//     string   a length and bytes; 0xc0 to 0xc2 and an integer of 1, 2 or 4 bytes;
//              0xc3, the compressed length, the original length, and LZF data
//
// The checksum is the CRC-64 of all bytes before it. Fixed-width numbers are little-endian, except
// in stream ids.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "rdb/internal/packed.h"
#include "rdb/item.h"

namespace kvstore::rdb {

inline constexpr std::uint16_t kVersionWithChecksum = 5;
inline constexpr std::uint16_t kVersionRedis70 = 10;
inline constexpr std::uint16_t kVersionRedis72 = 11;
inline constexpr std::uint16_t kVersionRedis74 = 12;
inline constexpr std::uint16_t kVersionRedis88 = 14;
// Valkey 7 and 8 write version 11. From this version on, numbers above 21 have their own meaning.
inline constexpr std::uint16_t kVersionValkey9 = 80;

inline constexpr std::size_t kChecksumSize = 8;
inline constexpr std::size_t kFooterSize = 2 + kChecksumSize;
inline constexpr std::size_t kStreamIdSize = 16;
inline constexpr std::uint64_t kFieldExpiryMax = (std::uint64_t{1} << 48U) - 1;
inline constexpr std::uint64_t kUnknownEntriesRead = ~std::uint64_t{0};

// The first byte of a length or string.
inline constexpr std::uint8_t kLength14 = 0x40;
inline constexpr std::uint8_t kLength32 = 0x80;
inline constexpr std::uint8_t kLength64 = 0x81;
inline constexpr std::uint8_t kInteger8 = 0xc0;
inline constexpr std::uint8_t kInteger16 = 0xc1;
inline constexpr std::uint8_t kInteger32 = 0xc2;
inline constexpr std::uint8_t kCompressed = 0xc3;

enum class Opcode : std::uint8_t {
    kKeyMetadata = 243,  // in Valkey: a slot import
    kSlotInfo = 244,
    kLibrary = 245,
    kPrereleaseFunction = 246,
    kModuleData = 247,
    kIdle = 248,
    kFrequency = 249,
    kAuxiliary = 250,
    kTableSizes = 251,
    kExpiryMs = 252,
    kExpirySeconds = 253,
    kDatabase = 254,
    kEnd = 255,
};

enum class Encoding : std::uint8_t {
    kString = 0,
    kList = 1,
    kSet = 2,
    kSortedSetText = 3,
    kHash = 4,
    kSortedSet = 5,
    kPrereleaseModule = 6,
    kModule = 7,
    kHashZipmap = 9,
    kListZiplist = 10,
    kSetIntset = 11,
    kSortedSetZiplist = 12,
    kHashZiplist = 13,
    kQuicklist = 14,
    kStream1 = 15,
    kHashListpack = 16,
    kSortedSetListpack = 17,
    kQuicklist2 = 18,
    kStream2 = 19,  // adds the counters of entries added and read
    kSetListpack = 20,
    kStream3 = 21,  // adds the active time of consumers
    kPrereleaseExpiringHash = 22,
    kPrereleaseExpiringListpack = 23,
    kExpiringHash = 24,
    kExpiringListpack = 25,
    kStream4 = 26,  // adds the state of XADD IDMP
    kStream5 = 27,  // adds entries that XNACK released
    kArray = 28,
    kValkeyExpiringHash = 128,  // stored as 22
};

// A value is a sequence of parts. A part is one element, or one packed string of several.
struct Layout {
    Encoding encoding;
    Type type;
    Packing packing;
    bool has_part_count;  // otherwise there is one part
};

// Returns: null if `code` is not a known encoding in that version's numbering.
[[nodiscard]] const Layout* find_layout(std::uint8_t code, std::uint16_t version);

void put_encoding(Bytes& to, Encoding encoding);
void put_length(Bytes& to, std::uint64_t length);
void put_string(Bytes& to, ByteView string);
void put_stream_id(Bytes& to, StreamId id);
// Appends the version and the checksum.
void put_footer(Bytes& payload, std::uint16_t version);

}  // namespace kvstore::rdb
