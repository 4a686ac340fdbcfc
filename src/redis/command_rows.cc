#include "redis/command_rows.h"

#include <string>

#include "redis/command_table.h"

namespace kvstore::redis {

Outcome run_subcommand(KeyCall& call) {
    const std::string error = subcommand_error(call.spec(), call.arguments());
    return error.empty() ? find_subcommand(call.spec(), call.arguments())->handler(call)
                         : call.fail(error);
}

Outcome list_subcommands(KeyCall& call) {
    call.reply().array(1 + (2 * call.spec().subcommands.size()));
    call.reply().simple(upper_case(call.name()) + " <subcommand> [arguments], with one of:");
    for (const Subcommand& subcommand : call.spec().subcommands) {
        call.reply().simple(upper_case(subcommand.name));
        call.reply().simple("    " + std::string(subcommand.summary) + ".");
    }
    return Outcome::kReplied;
}

}  // namespace kvstore::redis
