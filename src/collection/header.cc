#include "collection/header.h"

#include <optional>

#include "base/coding.h"
#include "collection/internal/header_codec.h"

namespace kvstore::collection {

std::string_view event_name(Event event) {
    switch (event) {
        case Event::kNone: break;
        case Event::kHset: return "hset";
        case Event::kHdel: return "hdel";
        case Event::kHincrby: return "hincrby";
        case Event::kHincrbyfloat: return "hincrbyfloat";
        case Event::kSadd: return "sadd";
        case Event::kSrem: return "srem";
        case Event::kSpop: return "spop";
        case Event::kSinterstore: return "sinterstore";
        case Event::kSunionstore: return "sunionstore";
        case Event::kSdiffstore: return "sdiffstore";
        case Event::kRestore: return "restore";
        case Event::kLpush: return "lpush";
        case Event::kRpush: return "rpush";
        case Event::kLpop: return "lpop";
        case Event::kRpop: return "rpop";
        case Event::kLinsert: return "linsert";
        case Event::kLset: return "lset";
        case Event::kLrem: return "lrem";
        case Event::kLtrim: return "ltrim";
        case Event::kZadd: return "zadd";
        case Event::kZincr: return "zincr";
        case Event::kZrem: return "zrem";
        case Event::kZremrangebyscore: return "zremrangebyscore";
        case Event::kZremrangebyrank: return "zremrangebyrank";
        case Event::kZremrangebylex: return "zremrangebylex";
        case Event::kZpopmin: return "zpopmin";
        case Event::kZpopmax: return "zpopmax";
        case Event::kZinterstore: return "zinterstore";
        case Event::kZunionstore: return "zunionstore";
        case Event::kZdiffstore: return "zdiffstore";
        case Event::kZrangestore: return "zrangestore";
        case Event::kXadd:
        case Event::kXaddAndXtrim: return "xadd";
        case Event::kXtrim: return "xtrim";
        case Event::kXdel: return "xdel";
        case Event::kXsetid: return "xsetid";
        case Event::kXgroupCreate: return "xgroup-create";
        case Event::kXgroupSetid: return "xgroup-setid";
        case Event::kXgroupDestroy: return "xgroup-destroy";
        case Event::kXgroupCreateconsumer: return "xgroup-createconsumer";
        case Event::kXgroupDelconsumer: return "xgroup-delconsumer";
        case Event::kHexpire: return "hexpire";
        case Event::kHpersist: return "hpersist";
        case Event::kHexpired: return "hexpired";
        case Event::kGeoradiusstore: return "georadiusstore";
        case Event::kGeosearchstore: return "geosearchstore";
        case Event::kSortstore: return "sortstore";
    }
    return {};
}

std::uint64_t id_of(ByteView header) noexcept {
    Decoder from(header);
    return (from.fixed<std::uint8_t>() & kHasIdFlag) != 0 ? from.fixed<std::uint64_t>() : 0;
}

bool has_dropped_pages(ByteView header) noexcept {
    return !header.empty() && (static_cast<std::uint8_t>(header.front()) & kHasDroppedFlag) != 0;
}

bool has_type(ByteView header, Type type) noexcept {
    const std::optional<Header> decoded = decode_header(header);
    return decoded && decoded->type == type;
}

std::uint64_t length_of(ByteView header) noexcept {
    const std::optional<Header> decoded = decode_header(header);
    return decoded ? decoded->roots[0].size : 0;
}

std::optional<std::uint64_t> size_of(ByteView header) noexcept {
    const std::optional<Header> decoded = decode_header(header);
    if (!decoded || (decoded->paging.id != 0 && !decoded->paging.has_bytes)) {
        return std::nullopt;
    }
    return header.size() + decoded->paging.bytes;
}

std::uint64_t next_deadline_of(ByteView header) noexcept {
    if (!has_more_flag(header)) {
        return 0;
    }
    const std::optional<Header> decoded = decode_header(header);
    return decoded && decoded->type == Type::kTable ? Decoder(decoded->fields).big_endian64() : 0;
}

bool must_be_deleted(ByteView header) noexcept {
    const std::optional<Header> decoded = decode_header(header);
    return decoded && decoded->roots[0].size == 0 && !layout_of(decoded->type).may_be_empty;
}

std::vector<EventRun> events_of(ByteView header) {
    const std::optional<Header> decoded = decode_header(header);
    if (!decoded || decoded->events.size == 0) {
        return {};
    }
    std::vector<EventRun> runs;
    for (Decoder from(decoded->events.earlier); !from.at_end();) {
        const auto event = static_cast<Event>(from.fixed<std::uint8_t>());
        runs.push_back({.event = event, .count = static_cast<std::uint32_t>(from.varint())});
    }
    runs.push_back(decoded->events.last);
    return runs;
}

bool has_room_for_event(ByteView header) noexcept {
    const std::optional<Header> decoded = decode_header(header);
    return decoded ? decoded->events.size < kEventRunsMax : header.empty();
}

bool has_room_for_event(ByteView header, Event event) noexcept {
    Header decoded;
    return decode_header(header, decoded) ? decoded.events.has_room_for(event) : header.empty();
}

}  // namespace kvstore::collection
