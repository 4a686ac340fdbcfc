#include "kv/types/position.h"

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/fields.h"
#include "base/parse.h"
#include "kv/types/options.h"
#include "replication/planted_bugs.h"

namespace kvstore::kv {
namespace {

constexpr std::uint8_t kPositionFormat = 1;
constexpr std::uint8_t kPositionOfRunFormat = 2;

Status no_position() {
    return {Code::kInvalidArgument, "the position does not come from a watch or a snapshot"};
}

}  // namespace

Position Position::in(const Keyspace& keyspace, const Options& options) {
    return {.keyspace = keyspace.info().shard,
            .places = {},
            .run = options.run,
            .cluster = options.cluster_id};
}

Result<Position> Position::parse(std::string_view text) {
    const Bytes bytes = base64_decode(text).value_or(Bytes());
    const ByteView body = ByteView(bytes).substr(0, bytes.size() - sizeof(std::uint32_t));
    if (bytes.size() < sizeof(std::uint32_t) ||
        load_fixed<std::uint32_t>(&bytes[body.size()]) != crc32c(body)) {
        return no_position();
    }
    return decode(body);
}

Result<Position> Position::decode(ByteView body) {
    Decoder from(body);
    const auto format = from.fixed<std::uint8_t>();
    const std::uint64_t run = format == kPositionOfRunFormat ? from.varint() : 0;
    Position position{.keyspace = ShardId(from.varint()), .places = {}, .run = run};
    while (from.ok() && !from.at_end()) {
        Place& place = position.places.emplace_back();
        take_fields(from, place.shard, place.revision);
        for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
            place.early.push_back(place.revision.plus(from.varint()));
        }
        if (place.shard == ShardId()) {
            position.cluster = place.revision.value();
            position.places.pop_back();
        }
    }
    return from.ok() && (format == kPositionFormat || run != 0)
               ? Result<Position>(std::move(position))
               : no_position();
}

std::string Position::text() const {
    Bytes bytes;
    put_fixed(bytes, run == 0 ? kPositionFormat : kPositionOfRunFormat);
    if (run != 0) {
        put_varint(bytes, run);
    }
    put_varint(bytes, keyspace.value());
    for (const Place& place : places) {
        put_fields(bytes, place.shard, place.revision, place.early.size());
        for (const Revision early : place.early) {
            put_varint(bytes, early.value() - place.revision.value());
        }
    }
    if (cluster != 0) {
        put_fields(bytes, ShardId(), cluster, std::size_t{0});  // no early revisions
    }
    put_fixed(bytes, crc32c(bytes));
    return base64url_encode(bytes);
}

Result<const Position::Place*> Position::place_of(const Keyspace& of,
                                                  ShardId shard,
                                                  const Options& options) const {
    if (cluster != 0 && cluster != options.cluster_id &&
        !planted_bug(bugs::kKvPositionIgnoresCluster)) {
        return Status(Code::kCompacted,
                      "the position is from another cluster, or from before `kvstore recover`; "
                      "read the keys again and continue from a new position");
    }
    if (run != options.run) {
        return Status(Code::kCompacted,
                      "the position is from before a restart, and with durability `memory` recent "
                      "history may have been lost; read the keys again");
    }
    if (keyspace != of.info().shard) {
        return Status(Code::kCompacted,
                      "the position is from another keyspace, or from an earlier '" +
                          of.info().name + "' that was dropped; read the keys again");
    }
    const auto found = std::ranges::find(places, shard, &Place::shard);
    if (found == places.end()) {
        return Status(Code::kInvalidArgument, "the position was taken for another range of keys");
    }
    return &*found;
}

}  // namespace kvstore::kv
