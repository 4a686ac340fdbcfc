// Records of sealed segments (version 2): the payload is encrypted, and a tag ends it.
//
// Each life of a segment has a key of its own, and no sequence is written twice in one life. So the
// sequence is the nonce. The tag covers bytes 8 to 31 of the header too. The checksum covers the
// ciphertext, so a torn record fails its checksum, and one that only fails its tag was changed.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/status.h"
#include "storage/sealed/keyring.h"
#include "storage/wal/internal/record_buffer.h"
#include "storage/wal/record.h"
#include "storage/wal/segment.h"

namespace kvstore::storage {

// Returns: the front of a new segment's header sector. With a keyring, `header` gets a new key.
// Requires: as Keyring::make_header().
[[nodiscard]] Bytes begin_segment_life(SegmentHeader& header, Keyring* keyring);

// Reads a header sector. With a keyring only sealed segments are taken, without one only plain ones.
// Errors: kCorruption.
[[nodiscard]] Result<SegmentHeader> open_segment_header(ByteView sector, const Keyring* keyring);

// Makes the payload in `buffer` a record for `offset`. Sets length, mark and checksum in `header`.
// Returns: the bytes to write.
[[nodiscard]] ByteView finish_record(RecordBuffer& buffer,
                                     RecordHeader& header,
                                     const SegmentHeader& segment,
                                     std::uint64_t offset);

// Returns: the items of a whole record, in `record` or in `room`. `cipher` is null for a plain one.
// Errors:  kCorruption.
[[nodiscard]] Result<ByteView> open_record(crypto::Aead* cipher, ByteView record, Bytes& room);

}  // namespace kvstore::storage
