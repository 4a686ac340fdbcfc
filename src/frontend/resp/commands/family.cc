#include "frontend/resp/commands/family.h"

#include <array>

#include "frontend/resp/commands/collections/families.h"
#include "frontend/resp/commands/key_families.h"

namespace kvstore::resp {
namespace {

constexpr auto kCommandFamilies = std::to_array<CommandFamily>({
    {string_commands, "string", "@string"},
    {lcs_commands, "string", "@string"},
    {bitmap_commands, "bitmap", "@bitmap"},
    {hyperloglog_commands, "hyperloglog", "@hyperloglog"},
    {hash_commands, "hash", "@hash"},
    {hash_deadline_commands, "hash", "@hash"},
    {set_commands, "set", "@set"},
    {list_commands, "list", "@list"},
    {blocking_list_commands, "list", "@list"},
    {sorted_set_commands, "sorted-set", "@sortedset"},
    {sorted_set_range_commands, "sorted-set", "@sortedset"},
    {sorted_set_combination_commands, "sorted-set", "@sortedset"},
    {blocking_sorted_set_commands, "sorted-set", "@sortedset"},
    {stream_commands, "stream", "@stream"},
    {stream_read_commands, "stream", "@stream"},
    {stream_group_commands, "stream", "@stream"},
    {stream_info_commands, "stream", "@stream"},
    {geo_commands, "geo", "@geo"},
    {generic_commands, "generic", "@keyspace"},
    {sort_commands, "generic", "@list"},
    {expire_commands, "generic", "@keyspace"},
    {scan_commands, "generic", "@keyspace"},
    {wait_commands, "generic", "@connection"},
    {connection_commands, "connection", "@connection"},
    {client_commands, "connection", "@connection"},
    {consistency_commands, "cluster", "@connection"},
    {pubsub_commands, "pubsub", "@pubsub"},
    {transaction_commands, "transactions", "@transaction"},
    {scripting_commands, "scripting", "@scripting"},
    {function_commands, "scripting", "@scripting"},
    {server_commands, "server", ""},
    {acl_commands, "server", ""},
    {config_commands, "server", ""},
    {file_commands, "server", ""},
    {info_commands, "server", ""},
    {command_log_commands, "server", ""},
    {introspection_commands, "server", ""},
});

}  // namespace

const CommandTable& command_table() {
    static const CommandTable kTable(kCommandFamilies);
    return kTable;
}

}  // namespace kvstore::resp
