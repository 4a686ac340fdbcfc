#include "frontend/resp/program_route.h"

#include <algorithm>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "redis/command_table.h"

namespace kvstore::resp {

void ProgramRoute::add(ByteView key) {
    const kv::ShardHandle& of_key = keyspace.shard_of(key);
    is_spread = is_spread || (first != nullptr && first != &of_key);
    first = first != nullptr ? first : &of_key;
}

void ProgramRoute::add(const CommandSpec& spec, Arguments arguments) {
    may_write = may_write || spec.kind == CommandKind::kWrite;
    has_read = has_read || spec.kind == CommandKind::kRead;
    is_open_ended = is_open_ended || spec.has(kFlagScript | kFlagOtherKeys) || !spec.keys.has_any();
    if (keyspace.shards().size() > 1) {
        const redis::KeyPositions positions(spec, arguments);
        for (std::size_t i = 0; i < positions.count(); ++i) {
            add(arguments[positions.at(i)]);
        }
    }
}

const kv::ShardHandle& ProgramRoute::shard() const {
    static const kv::ShardHandle kSeveral;
    if (is_spread) {
        return kSeveral;
    }
    return first != nullptr ? *first : keyspace.shards().front();
}

bool moves_by_program(Session& session) {
    return redis::moves_by_program(
        session.hub().access(), *session.keyspace(), session.has_request());
}

std::size_t returned_value_count(const CommandSpec& spec, Arguments arguments) {
    constexpr std::size_t kFirstOption = 3;  // after the name, a key and a value
    const bool has_get_option =
        spec.kind == CommandKind::kWrite && spec.keys.last == 1 &&
        arguments.size() > kFirstOption &&
        std::ranges::any_of(arguments.subspan(kFirstOption), [](ByteView option) {
            return redis::equals_ignoring_case(option, "get");
        });
    return spec.has(kFlagReturnsValues) || has_get_option
               ? redis::KeyPositions(spec, arguments).count()
               : 0;
}

bool values_fit_program(Hub& hub, std::size_t count) {
    return count * hub.access().limits().value_bytes_max < mvcc::Workspace::kReplyBytesMax;
}

bool keys_fit_program(Hub& hub, std::size_t count) {
    return 2 * count * hub.access().limits().value_bytes_max <=
           std::min(hub.options().command_bytes_max, mvcc::Workspace::kBytesMax);
}

}  // namespace kvstore::resp
