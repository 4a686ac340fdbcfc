// Where a program goes, by the keys that it names.
#pragma once

#include <cstddef>

#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"

namespace kvstore::resp {

// Lifetime  Until the caller suspends. The keyspace is not dropped.
struct ProgramRoute {
    void add(ByteView key);
    void add(const CommandSpec& spec, Arguments arguments);
    // Null: it needs several.
    [[nodiscard]] const kv::ShardHandle& shard() const;

    const kv::Keyspace& keyspace;
    const kv::ShardHandle* first = nullptr;
    bool is_spread = false;
    bool may_write = false;
    bool has_read = false;       // a command or a transaction that only reads
    bool is_open_ended = false;  // it may use other keys too
};

// As moves_by_program() of key_call.h, for this connection.
[[nodiscard]] bool moves_by_program(Session& session);

// Whether its reply depends on the client's node, as that of OBJECT IDLETIME does.
[[nodiscard]] inline bool reads_local_state(const CommandSpec& spec) {
    return spec.kind == CommandKind::kRead && !spec.subcommands.empty();
}
// How many whole values the reply can hold.
[[nodiscard]] std::size_t returned_value_count(const CommandSpec& spec, Arguments arguments);
// Whether so many values always fit the reply of a program. Plain commands have a higher limit.
[[nodiscard]] bool values_fit_program(Hub& hub, std::size_t count);
// Whether a program can always hold the old and the new values of so many keys.
[[nodiscard]] bool keys_fit_program(Hub& hub, std::size_t count);

}  // namespace kvstore::resp
