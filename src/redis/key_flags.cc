#include "redis/key_flags.h"

#include <algorithm>
#include <array>
#include <string>

#include "redis/command_table.h"

namespace kvstore::redis {
namespace {

constexpr std::string_view kKeyInspected = "RO";
constexpr std::string_view kKeyRead = "RO access";
constexpr std::string_view kKeyExtended = "RW insert";
constexpr std::string_view kKeyUpdated = "RW update";
constexpr std::string_view kKeyReadAndUpdated = "RW access update";
constexpr std::string_view kKeyReduced = "RW delete";
constexpr std::string_view kKeyPopped = "RW access delete";
constexpr std::string_view kKeyCreated = "OW insert";
constexpr std::string_view kKeyReplaced = "OW update";
constexpr std::string_view kKeyRemoved = "RM delete";

constexpr KeyFlags for_all_keys(std::string_view flags) {
    return {.first = flags, .others = flags};
}

struct KeyFlagsRow {
    KeyFlags flags;
    std::string_view commands;  // with blanks between them
};

// A read that is not listed has kKeyRead.
constexpr auto kKeyFlagsRows = std::to_array<KeyFlagsRow>({
    {for_all_keys(kKeyInspected),
     "exists hexists hlen hstrlen llen memory object scard sismember strlen touch type watch xlen "
     "zcard"},
    {for_all_keys(kKeyRead), "eval_ro evalsha_ro fcall_ro xreadgroup"},
    {for_all_keys(kKeyExtended),
     "append hsetnx linsert lpush lpushx pfadd rpush rpushx sadd xgroup|create "
     "xgroup|createconsumer"},
    {for_all_keys(kKeyUpdated),
     "expire expireat geoadd hexpire hexpireat hmset hpersist hpexpire hpexpireat hset hsetex lset "
     "persist pexpire pexpireat setrange xack xadd xclaim xgroup|setid xsetid zadd"},
    {for_all_keys(kKeyReadAndUpdated),
     "bitfield decr decrby eval evalsha fcall getex getset hgetex hincrby hincrbyfloat incr incrby "
     "incrbyfloat move setbit zincrby"},
    {for_all_keys(kKeyReduced),
     "delex delifeq hdel lrem ltrim srem xautoclaim xdel xgroup|delconsumer xgroup|destroy xtrim "
     "zrem zremrangebylex zremrangebyrank zremrangebyscore"},
    {for_all_keys(kKeyPopped),
     "blmpop blpop brpop bzmpop bzpopmax bzpopmin getdel hgetdel lmpop lpop rpop spop zmpop "
     "zpopmax "
     "zpopmin"},
    {for_all_keys(kKeyCreated), "msetnx setnx"},
    {for_all_keys(kKeyReplaced), "mset msetex psetex restore setex"},
    {for_all_keys(kKeyRemoved), "del remove unlink"},
    {for_all_keys("RW access"), "pfcount"},
    {{kKeyReplaced, kKeyRead},
     "bitop geosearchstore sdiffstore sinterstore sunionstore zdiffstore zinterstore zrangestore "
     "zunionstore"},
    {{kKeyRead, kKeyReplaced}, "copy georadius georadiusbymember sort"},
    {{kKeyPopped, kKeyExtended}, "blmove brpoplpush lmove rpoplpush smove"},
    {{kKeyPopped, kKeyReplaced}, "rename"},
    {{kKeyPopped, kKeyCreated}, "renamenx"},
    {{"RW access insert", kKeyRead}, "pfmerge"},
});

std::optional<KeyFlags> find_listed_key_flags(const std::string& name) {
    const std::string word = " " + name + " ";
    for (const KeyFlagsRow& row : kKeyFlagsRows) {
        if ((" " + std::string(row.commands) + " ").contains(word)) {
            return row.flags;
        }
    }
    return std::nullopt;
}

std::string_view key_flags_of_set(Arguments arguments) {
    std::string_view flags = kKeyReplaced;
    for (std::size_t at = 3; at < arguments.size(); ++at) {
        const std::string option = lower_case(arguments[at]);
        if (option == "get") {
            return kKeyReadAndUpdated;
        }
        if (option == "ifeq" || option == "ifne") {
            flags = kKeyUpdated;
            ++at;
        }
    }
    return flags;
}

bool is_bitfield_write(ByteView argument) {
    return equals_ignoring_case(argument, "set") || equals_ignoring_case(argument, "incrby");
}

}  // namespace

std::optional<KeyFlags> find_key_flags(const CommandSpec& spec, Arguments arguments) {
    const std::string name(spec.name);
    if (name == "set") {
        return for_all_keys(key_flags_of_set(arguments));
    }
    if (name == "bitfield" && std::ranges::none_of(arguments.subspan(2), is_bitfield_write)) {
        return for_all_keys(kKeyRead);
    }
    if (name == "delex" && arguments.size() == 2) {
        return for_all_keys(kKeyRemoved);
    }
    std::optional<KeyFlags> flags = find_listed_key_flags(name);
    if (const Subcommand* const subcommand = find_subcommand(spec, arguments);
        !flags && subcommand != nullptr) {
        flags = find_listed_key_flags(name + "|" + std::string(subcommand->name));
    }
    return !flags && spec.kind == CommandKind::kRead ? for_all_keys(kKeyRead) : flags;
}

}  // namespace kvstore::redis
