#include "cli/redis/import_state.h"

#include "base/fields.h"
#include "base/hash.h"

namespace kvstore::cli::redis {
namespace {

// The file is this line, a hash of the rest, and the fields.
constexpr ByteView kStateMagic = "kvstore import-redis 1\n";

void transfer_source(auto& source, auto& stream) {
    field_list(source.identity, source.replication_id)(stream);
    field_list(source.loaded.offset, source.loaded.database)(stream);
    field_list(source.applied.offset, source.applied.database)(stream);
    field_list(source.is_loaded, source.key_count, source.expired_count)(stream);
}

}  // namespace

Bytes encode_state(const ImportState& state) {
    Bytes body;
    const Footprint& footprint = state.footprint;
    put_fields(body, state.id, state.is_switching);
    put_fields(body, footprint.has_libraries, footprint.has_field_expiry, footprint.databases);
    for (const SourceState& source : state.sources) {
        transfer_source(source, body);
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
    take_fields(from, state.id, state.is_switching);
    take_fields(from, state.footprint.has_libraries, state.footprint.has_field_expiry);
    for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
        state.footprint.databases.insert(from.varint());
    }
    while (from.ok() && !from.at_end()) {
        transfer_source(state.sources.emplace_back(), from);
    }
    if (!is_whole || !from.ok()) {
        return Status(Code::kCorruption, "the file is damaged, or from another version of kvstore");
    }
    return state;
}

}  // namespace kvstore::cli::redis
