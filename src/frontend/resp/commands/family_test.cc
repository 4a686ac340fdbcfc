#include "frontend/resp/commands/family.h"

#include <cstdlib>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/testing/resp_fixture.h"
#include "redis/command_rules.h"
#include "redis/command_table.h"
#include "redis/key_flags.h"

namespace kvstore::resp {
namespace {

using testing::HasSubstr;

// ---- the rules for a row ----

void expect_name_and_summary(std::string_view name, std::string_view summary) {
    EXPECT_EQ(name, redis::lower_case(name)) << "write the name in lower case";
    EXPECT_FALSE(summary.empty() || summary.ends_with('.') || summary.size() > 90)
        << name << ": write a summary of at most 90 characters, without a full stop";
}

TEST(RespRows, HaveANameAndASummary) {
    for (const CommandSpec& spec : command_table().all()) {
        EXPECT_EQ(command_table().find(redis::upper_case(spec.name)), &spec);
        expect_name_and_summary(spec.name, spec.summary);
        for (const Subcommand& subcommand : spec.subcommands) {
            expect_name_and_summary(subcommand.name, subcommand.summary);
        }
        EXPECT_TRUE(spec.subcommands.empty() || spec.subcommands.back().name == kHelp.name)
            << spec.name << ": end the subcommands with kHelp";
    }
}

TEST(RespRows, AgreeWithThemselves) {
    for (const CommandSpec& spec : command_table().all()) {
        SCOPED_TRACE(spec.name);
        const bool has_keys = spec.keys.has_any();
        EXPECT_TRUE(spec.kind != kRead || (has_keys && spec.has(kFlagReadonly)))
            << "a kRead command has keys and kFlagReadonly";
        EXPECT_TRUE(spec.kind != kWrite || spec.has(kFlagWrite | kFlagEndsMulti | kFlagScript))
            << "a kWrite command has kFlagWrite, or CLIENT PAUSE WRITE would not delay it";
        EXPECT_TRUE(spec.keys.first == 0 || spec.keys.step > 0) << "keys need a step";
        EXPECT_TRUE(!has_keys || spec.permission == Permission::kKeys ||
                    spec.permission == Permission::kKeyNames)
            << "a command with keys has Permission::kKeys or kKeyNames";
        EXPECT_TRUE(!spec.has(kFlagAdmin) || redis::cluster_verb_of(spec.permission))
            << "a command with kFlagAdmin needs a permission on the cluster";
        EXPECT_EQ(spec.permission == Permission::kNone,
                  spec.has(kFlagNoAuth) || spec.name == "discard")
            << "only a command with kFlagNoAuth may run before a login";
    }
}

TEST(RespRows, WithKeysHaveKeyFlags) {
    for (const CommandSpec& spec : command_table().all()) {
        std::vector<ByteView> seconds{"key"};
        if (!spec.subcommands.empty()) {
            seconds.clear();
            for (const Subcommand& subcommand :
                 spec.subcommands.first(spec.subcommands.size() - 1)) {
                seconds.push_back(subcommand.name);
            }
        }
        for (const ByteView second : seconds) {
            const std::vector<ByteView> request{spec.name, second};
            EXPECT_TRUE(!spec.keys.has_any() || redis::find_key_flags(spec, request))
                << spec.name << " " << second << ": add it to key_flags.cc";
        }
    }
}

std::string_view cluster_permission(const std::vector<ByteView>& request) {
    const auto verb =
        redis::cluster_verb_of(permission_of(*command_table().find(request[0]), request));
    return verb ? security::verb_name(*verb) : "";
}

TEST(RespRows, ASubcommandHasItsOwnPermissionOrThatOfItsCommand) {
    EXPECT_EQ(cluster_permission({"CONFIG", "Get", "x"}), "observe");
    EXPECT_EQ(cluster_permission({"CONFIG", "HELP"}), "observe");
    EXPECT_EQ(cluster_permission({"CONFIG", "SET", "x", "y"}), "operate");
    EXPECT_EQ(cluster_permission({"CONFIG", "NOSUCH"}), "operate");
    EXPECT_EQ(cluster_permission({"CONFIG"}), "operate");
    EXPECT_EQ(cluster_permission({"CLIENT", "KILL"}), "operate");
    EXPECT_EQ(cluster_permission({"CLIENT", "ID"}), "");
    EXPECT_EQ(cluster_permission({"ACL", "GETUSER", "x"}), "secure");
    EXPECT_EQ(cluster_permission({"GET", "kill"}), "");
}

// ---- what clients are shown ----

using RespFamilies = RespFixture;

TEST_F(RespFamilies, HelpShowsTheSummaryOfEachSubcommand) {
    EXPECT_THAT(call("CLIENT HELP"), HasSubstr("+SETNAME\r\n+    Names this connection.\r\n"));
    EXPECT_EQ(call("CLIENT HELP ME"),
              "-ERR wrong number of arguments for 'client|help' command\r\n");
}

TEST_F(RespFamilies, ConfigShowsTheSettingsOfTheNodeAndDoesNotChangeThem) {
    stop();
    options_ = Options();
    options_.node_settings = {{"limits.value_bytes_max", "16MiB"}};
    start();

    EXPECT_EQ(call("CONFIG GET limits.*"),
              "*2\r\n$22\r\nlimits.value_bytes_max\r\n$5\r\n16MiB\r\n");
    EXPECT_THAT(call("CONFIG SET limits.value_bytes_max 1"), HasSubstr("immutable config"));
}

// ---- docs/reference/redis-commands.md ----

constexpr std::string_view kIntroduction = R"(# Redis commands

<!-- Generated from the rows in src/redis/ and src/frontend/resp/. Update it with `./dev test frontend.resp --rewrite`. -->

These are all commands that kvstore knows. [Redis clients](redis.md) describes the limits, and the differences from Redis.

* **Arguments** counts the words after the name.
* **Permission** applies in a cluster with [access rules](permissions.md). `list`, `read` and `write` are needed on the command's keys,
  and `publish` on its channel.
  A write that returns, tests or copies stored data, such as GETSET, INCR or RENAME, also needs `read`.
* A command with subcommands also has `HELP`, which lists them.
)";

std::string_view permission_text(const CommandSpec& spec, Permission permission) {
    switch (permission) {
        case Permission::kNone: return "none";
        case Permission::kLogin: return "a login";
        case Permission::kKeys:
            if (spec.has(kFlagEndsMulti)) {
                return "those of the queued commands";
            }
            return spec.has(kFlagWrite) ? "`write`" : "`read`";
        case Permission::kKeyNames: return "`list`";
        case Permission::kAllKeyNames: return "`list` on the whole database";
        case Permission::kAllDatabases: return "`write` on every database";
        case Permission::kReadPolicy: return "`audit` or `secure`";
        case Permission::kChangePolicy:
        case Permission::kSecure: return "`secure`";
        case Permission::kPublish: return "`publish`";
        case Permission::kObserveChannels: return "`observe`, or a permission on the channels";
        case Permission::kObserve: return "`observe`";
        case Permission::kOperate: return "`operate`";
        case Permission::kBackup: return "`backup`";
    }
    return {};
}

std::string table_line(const CommandSpec& spec, const Subcommand& row, int name_count) {
    std::ostringstream line;
    line << "| `" << (name_count > 1 ? redis::upper_case(spec.name) + " " : "")
         << redis::upper_case(row.name) << "` | " << std::abs(row.arity) - name_count
         << (row.arity < 0 ? " or more" : "") << " | "
         << permission_text(spec, row.permission.value_or(spec.permission)) << " | " << row.summary
         << ((row.flags & kFlagNoMulti) != 0 ? ". Not allowed inside MULTI" : "") << ". |\n";
    return line.str();
}

std::string reference_page() {
    std::vector<std::string_view> groups;
    std::map<std::string_view, std::map<std::string_view, std::string>> lines;  // by group and name
    for (const CommandSpec& spec : command_table().all()) {
        if (!lines.contains(spec.group)) {
            groups.push_back(spec.group);
        }
        std::string& text = lines[spec.group][spec.name];
        const Subcommand own{spec.name, spec.arity, spec.handler, spec.summary, {}, spec.flags};
        text = table_line(spec, own, 1);
        for (const Subcommand& subcommand : spec.subcommands) {
            text += subcommand.name == kHelp.name ? "" : table_line(spec, subcommand, 2);
        }
    }
    std::string page(kIntroduction);
    for (const std::string_view group : groups) {
        page += "\n## " + redis::upper_case(group.substr(0, 1)) + std::string(group.substr(1)) +
                "\n\n| command | arguments | permission | what it does |\n|---|---|---|---|\n";
        for (const auto& [name, text] : lines[group]) {
            page += text;
        }
    }
    return page;
}

TEST(RespRows, TheReferencePageIsCurrent) {
    const std::string path =
        std::string(KVSTORE_MODULE_DIR) + "/../../../docs/reference/redis-commands.md";
    if (std::getenv("KVSTORE_REWRITE") != nullptr) {
        std::ofstream(path) << reference_page();
    }
    std::stringstream stored;
    stored << std::ifstream(path).rdbuf();
    EXPECT_EQ(stored.str(), reference_page())
        << "docs/reference/redis-commands.md is stale; run `./dev test frontend.resp --rewrite`";
}

}  // namespace
}  // namespace kvstore::resp
