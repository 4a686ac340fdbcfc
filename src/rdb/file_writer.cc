#include "rdb/file_writer.h"

#include <utility>

#include "base/coding.h"
#include "rdb/internal/checksum.h"
#include "rdb/internal/format.h"
#include "rdb/payload_reader.h"

namespace kvstore::rdb {

Status FileWriter::add_key(std::uint64_t database,
                           ByteView key,
                           std::optional<std::int64_t> expires_at_ms,
                           ByteView payload) {
    KVSTORE_TRY(const ByteView body, open(payload));
    if (body.empty()) {
        return {Code::kCorruption, "the payload has no value"};
    }
    if (std::exchange(database_, database) != database) {
        put_fixed(output_, Opcode::kDatabase);
        put_length(output_, database);
    }
    if (expires_at_ms) {
        put_fixed(output_, Opcode::kExpiryMs);
        put_fixed(output_, *expires_at_ms);
    }
    output_.push_back(body.front());
    put_string(output_, key);
    output_.append(body.substr(1));
    return {};
}

Status FileWriter::add_libraries(ByteView payload) {
    KVSTORE_TRY(const ByteView records, open(payload));
    output_.append(records);
    return {};
}

void FileWriter::finish() {
    put_header_once(kVersionRedis88);
    put_fixed(output_, Opcode::kEnd);
    put_fixed(output_, crc64(output_, checksum_));
}

Bytes FileWriter::take_output() {
    checksum_ = crc64(output_, checksum_);
    return std::exchange(output_, {});
}

Result<ByteView> FileWriter::open(ByteView payload) {
    if (!has_valid_checksum(payload)) {
        return Status(Code::kCorruption, "the checksum of the payload is wrong");
    }
    const std::size_t size = payload.size() - kFooterSize;
    put_header_once(Decoder(payload.substr(size)).fixed<std::uint16_t>());
    return payload.substr(0, size);
}

// The version decides only the numbering of encodings. As in a payload, those of a newer server
// are readable if they are known.
void FileWriter::put_header_once(std::uint16_t version) {
    if (!std::exchange(has_header_, true)) {
        output_.append(version >= kVersionValkey9 ? "VALKEY080" : "REDIS0014");
    }
}

}  // namespace kvstore::rdb
