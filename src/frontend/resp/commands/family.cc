#include "frontend/resp/commands/family.h"

#include <array>

#include "redis/commands/collections/families.h"
#include "redis/commands/key_families.h"

namespace kvstore::resp {
namespace {

constexpr auto kCommandFamilies = std::to_array<redis::CommandFamily>({
    {redis::string_commands, "string", "@string"},
    {redis::lcs_commands, "string", "@string"},
    {redis::bitmap_commands, "bitmap", "@bitmap"},
    {redis::hyperloglog_commands, "hyperloglog", "@hyperloglog"},
    {redis::hash_commands, "hash", "@hash"},
    {redis::hash_deadline_commands, "hash", "@hash"},
    {redis::set_commands, "set", "@set"},
    {redis::list_commands, "list", "@list"},
    {redis::blocking_list_commands, "list", "@list"},
    {redis::sorted_set_commands, "sorted-set", "@sortedset"},
    {redis::sorted_set_range_commands, "sorted-set", "@sortedset"},
    {redis::sorted_set_combination_commands, "sorted-set", "@sortedset"},
    {redis::blocking_sorted_set_commands, "sorted-set", "@sortedset"},
    {redis::stream_commands, "stream", "@stream"},
    {redis::stream_read_commands, "stream", "@stream"},
    {redis::stream_group_commands, "stream", "@stream"},
    {redis::stream_info_commands, "stream", "@stream"},
    {redis::geo_commands, "geo", "@geo"},
    {redis::generic_commands, "generic", "@keyspace"},
    {redis::sort_commands, "generic", "@list"},
    {redis::expire_commands, "generic", "@keyspace"},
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

const redis::CommandTable& command_table() {
    static const redis::CommandTable kTable(kCommandFamilies);
    return kTable;
}

}  // namespace kvstore::resp
