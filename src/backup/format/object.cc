#include "backup/format/object.h"

#include <algorithm>
#include <array>

#include <lz4.h>
#include <zstd.h>

#include "backup/base/object_store.h"
#include "backup/format/index.h"
#include "base/coding.h"
#include "base/text/ascii.h"
#include "collection/restored_header.h"
#include "crypto/aead.h"
#include "crypto/digest.h"
#include "crypto/kdf.h"
#include "mvcc/packed_rows.h"
#include "mvcc/page_key.h"
#include "security/secrets.h"

namespace kvstore::backup {
namespace {

constexpr std::string_view kObjectMagic = "kvsbak\n";
constexpr std::uint8_t kObjectFormat = 1;
// The same bytes. Older programs then ask for a newer one, instead of reporting corrupt records.
constexpr std::uint8_t kCollectionsFormat = 2;
constexpr std::uint8_t kZstdFormat = 3;
// The same bytes again, for rows that hold a header of level 4.
constexpr std::uint8_t kSizedCollectionsFormat = 4;
constexpr std::size_t kObjectHashSize = 16;
constexpr std::array<std::string_view, 7> kKindFolders{
    "none/", "keys/", "index/", "cuts/", "base/", "log/", "lists/"};

// It seals one object, so one nonce serves all.
crypto::SecretKey key_of_object(const DataKey& key, ByteView salt) {
    return crypto::derive_key(key.secret, {.salt = salt, .purpose = "kvstore backup object"});
}

std::uint8_t format_of(ObjectKind kind, ByteView content) {
    if (kind == ObjectKind::kIndex) {
        // Format 1 has nothing behind the fields.
        return decode_fields<ArchiveIndex>(content, "index").ok() ? kObjectFormat
                                                                  : kCollectionsFormat;
    }
    if (kind != ObjectKind::kFullBackup && kind != ObjectKind::kChanges) {
        return kObjectFormat;
    }
    const auto is_of_collection = [](const mvcc::PackedRow& row) {
        return row.kind == mvcc::PackedRow::Kind::kPut &&
               mvcc::decode_record(row.record).value_or(mvcc::Record()).kind !=
                   mvcc::ValueKind::kString;
    };
    const Result<std::vector<mvcc::PackedRow>> rows = mvcc::unpack_rows(content);
    return rows.ok() && std::ranges::any_of(*rows, is_of_collection) ? kCollectionsFormat
                                                                     : kObjectFormat;
}

std::uint8_t zstd_format_of(ObjectKind kind, ByteView content) {
    if (kind != ObjectKind::kFullBackup && kind != ObjectKind::kChanges) {
        return kZstdFormat;
    }
    const auto is_newer = [](const mvcc::PackedRow& row) {
        const mvcc::Record record = mvcc::decode_record(row.record).value_or(mvcc::Record());
        return row.kind == mvcc::PackedRow::Kind::kPut && mvcc::pages_id_of(record) != 0 &&
               collection::header_of_level_3(record.value) != record.value;
    };
    const Result<std::vector<mvcc::PackedRow>> rows = mvcc::unpack_rows(content);
    return rows.ok() && std::ranges::any_of(*rows, is_newer) ? kSizedCollectionsFormat
                                                             : kZstdFormat;
}

// Returns: the size that it has added. `to` gets room for a tag behind that.
std::size_t append_compressed(ByteView content, Codec codec, Bytes& to) {
    const std::size_t begin = to.size();
    const int plain_size = static_cast<int>(content.size());
    const std::size_t room = std::max(ZSTD_compressBound(content.size()),
                                      static_cast<std::size_t>(LZ4_compressBound(plain_size)));
    to.resize(begin + room + crypto::kTagSize);
    const std::size_t size =
        codec == Codec::kZstd
            ? ZSTD_compress(&to[begin], room, content.begin(), content.size(), /*level*/ 1)
            : static_cast<std::size_t>(LZ4_compress_default(
                  content.begin(), &to[begin], plain_size, static_cast<int>(room)));
    KVSTORE_ASSERT(size > 0 && size <= room);
    return size;
}

// Returns: whether it has filled `content` exactly.
bool decompress_object(ByteView body, std::uint8_t format, Bytes& content) {
    if (format >= kZstdFormat) {
        return ZSTD_decompress(content.data(), content.size(), body.begin(), body.size()) ==
               content.size();
    }
    const int size = static_cast<int>(content.size());
    return LZ4_decompress_safe(body.begin(), content.data(), static_cast<int>(body.size()), size) ==
           size;
}

Status damaged_object(const ObjectRef& ref, std::string_view how) {
    return {Code::kCorruption, "object " + ref.name() + " " + std::string(how)};
}

}  // namespace

Bytes object_hash(ByteView stored) {
    return crypto::sha256(stored).substr(0, kObjectHashSize);
}

std::string folder_of(ObjectKind kind) {
    const auto at = static_cast<std::size_t>(kind);
    return std::string(kKindFolders[at < kKindFolders.size() ? at : 0]);
}

std::string ObjectRef::name() const {
    return folder_of(kind) + hex_number(serial.term) + "-" + hex_number(serial.number) + "-" +
           hex_text(hash);
}

std::optional<ObjectRef> ObjectRef::parse(std::string_view name) {
    const std::string_view folder = name.substr(0, name.find('/') + 1);
    std::string digits(name.substr(folder.size()));
    std::erase(digits, '-');
    const Bytes bytes = security::parse_hex_text(digits).value_or(Bytes());
    Decoder from(bytes);
    const ObjectRef ref{.kind = static_cast<ObjectKind>(std::ranges::find(kKindFolders, folder) -
                                                        kKindFolders.begin()),
                        .serial = {.term = from.big_endian64(), .number = from.big_endian64()},
                        .hash = Bytes(from.bytes(kObjectHashSize))};
    return from.at_end() && ref.is_set() && ref.name() == name ? std::optional(ref) : std::nullopt;
}

SealedObject seal_object(ObjectKind kind,
                         Serial serial,
                         ByteView content,
                         const DataKeys& keys,
                         ByteView salt,
                         Codec codec) {
    KVSTORE_ASSERT(content.size() < kObjectBytesMax);
    KVSTORE_ASSERT(salt.size() == kObjectSaltSize);
    Bytes head(kObjectMagic);
    put_fixed(head,
              codec == Codec::kZstd ? zstd_format_of(kind, content) : format_of(kind, content));
    put_fixed(head, kind);
    put_fixed(head, keys.empty() ? std::uint64_t{0} : keys.back().id);
    head += salt;
    put_fixed(head, static_cast<std::uint32_t>(content.size()));

    Bytes stored = head;
    std::size_t size = append_compressed(content, codec, stored);
    char* const body = stored.data() + head.size();
    if (!keys.empty()) {
        crypto::Aead(key_of_object(keys.back(), salt)).seal({}, head, ByteView(body, size), body);
        size += crypto::kTagSize;
    }
    stored.resize(head.size() + size);
    return {
        .ref = {.kind = kind, .serial = serial, .hash = object_hash(stored), .size = stored.size()},
        .stored = std::move(stored)};
}

Result<Bytes> open_object(const ObjectRef& ref, ByteView stored, const DataKeys& keys) {
    Decoder from(stored);
    if (object_hash(stored) != ref.hash || from.bytes(kObjectMagic.size()) != kObjectMagic) {
        return damaged_object(ref, "is corrupt, or was replaced by another object");
    }
    const auto format = from.fixed<std::uint8_t>();
    if (format < kObjectFormat || format > kSizedCollectionsFormat) {
        return Status(Code::kUnimplemented,
                      "a newer kvstore has written this backup; use that version");
    }
    const auto kind = from.fixed<ObjectKind>();
    const auto key_id = from.fixed<std::uint64_t>();
    const ByteView salt = from.bytes(kObjectSaltSize);
    const auto size = from.fixed<std::uint32_t>();
    ByteView body = from.rest();
    if (!from.ok() || kind != ref.kind || size >= kObjectBytesMax) {
        return damaged_object(ref, "has an invalid header");
    }
    Bytes opened;
    if (key_id != 0 || !keys.empty()) {
        const auto key = std::ranges::find(keys, key_id, &DataKey::id);
        if (key == keys.end()) {
            return Status(Code::kUnauthenticated,
                          "object " + ref.name() + " was not written with this key");
        }
        opened.resize(body.size() - std::min(body.size(), crypto::kTagSize));
        const ByteView head = stored.substr(0, stored.size() - body.size());
        if (opened.empty() ||
            !crypto::Aead(key_of_object(*key, salt)).open({}, head, body, opened.data())) {
            return damaged_object(ref, "was changed");
        }
        body = opened;
    }
    Bytes content(size, '\0');
    if (!decompress_object(body, format, content)) {
        return damaged_object(ref, "cannot be decompressed");
    }
    return content;
}

}  // namespace kvstore::backup
