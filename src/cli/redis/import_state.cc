#include "cli/redis/import_state.h"

#include "base/coding.h"
#include "base/hash.h"

namespace kvstore::cli::redis {
namespace {

// The file is this line, a hash of the rest, and the fields.
constexpr ByteView kStateMagic = "kvstore import-redis 1\n";

}  // namespace

Bytes encode_state(const ImportState& state) {
    Bytes body;
    put_varint(body, state.id);
    put_varint(body, state.is_switching ? 1 : 0);
    put_varint(body, state.footprint.has_libraries ? 1 : 0);
    put_varint(body, state.footprint.has_field_expiry ? 1 : 0);
    put_varint(body, state.footprint.databases.size());
    for (const std::uint64_t database : state.footprint.databases) {
        put_varint(body, database);
    }
    for (const SourceState& source : state.sources) {
        put_length_prefixed(body, source.identity);
        put_length_prefixed(body, source.replication_id);
        put_varint(body, source.loaded.offset);
        put_varint(body, source.loaded.database);
        put_varint(body, source.applied.offset);
        put_varint(body, source.applied.database);
        put_varint(body, source.is_loaded ? 1 : 0);
        put_varint(body, source.key_count);
        put_varint(body, source.expired_count);
    }
    Bytes bytes(kStateMagic);
    put_fixed(bytes, hash64(body));
    return bytes + body;
}

Result<ImportState> decode_state(ByteView bytes) {
    Decoder from(bytes);
    const bool has_magic = from.bytes(kStateMagic.size()) == kStateMagic;
    const auto hash = from.fixed<std::uint64_t>();
    const bool is_whole = has_magic && hash == hash64(from.rest());
    ImportState state;
    state.id = from.varint();
    state.is_switching = from.varint() != 0;
    state.footprint.has_libraries = from.varint() != 0;
    state.footprint.has_field_expiry = from.varint() != 0;
    for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
        state.footprint.databases.insert(from.varint());
    }
    while (from.ok() && !from.at_end()) {
        state.sources.push_back({.identity = std::string(from.length_prefixed()),
                                 .replication_id = std::string(from.length_prefixed()),
                                 .loaded = {.offset = from.varint(), .database = from.varint()},
                                 .applied = {.offset = from.varint(), .database = from.varint()},
                                 .is_loaded = from.varint() != 0,
                                 .key_count = from.varint(),
                                 .expired_count = from.varint()});
    }
    if (!is_whole || !from.ok()) {
        return Status(Code::kCorruption, "the file is damaged, or from another version of kvstore");
    }
    return state;
}

}  // namespace kvstore::cli::redis
