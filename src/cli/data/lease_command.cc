// lease grant, keep-alive, revoke, show, list.
#include <algorithm>

#include "base/parse.h"
#include "cli/client/client_command.h"
#include "cli/client/lease_calls.h"
#include "cli/data/commands.h"
#include "cli/terminal/output.h"
#include "cli/terminal/shown_text.h"
#include "kv/lease/leases.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

Duration span_of(const json::object& lease, std::string_view name) {
    return std::chrono::milliseconds(number_of(lease, name));
}

std::string lease_line(const ClientSession& session, const json::object& lease) {
    if (session.format == OutputFormat::kJson) {
        return json_line(lease);
    }
    std::string line = shown_text(bytes_of(lease, "lease").value_or("")) + "\tttl " +
                       format_duration(span_of(lease, "ttl_ms"));
    if (lease.contains("left_ms")) {
        line += "\tleft " + format_duration(span_of(lease, "left_ms"));
    }
    return line + "\n";
}

CommandTask run_lease_grant(ClientSession* session) {
    const auto ttl = parse_lease_time(session->word(0), std::chrono::milliseconds(kv::kLeaseMsMin));
    if (!ttl.ok()) {
        co_return report_usage(*session, ttl.status().message());
    }
    KVSTORE_CO_TRY(const auto lease, co_await grant_lease(&session->api, *ttl));
    write_output(session->format == OutputFormat::kJson
                     ? json_line(lease)
                     : shown_text(bytes_of(lease, "lease").value_or("")) + "\n");
    co_return ExitCode::kOk;
}

// Prints one line only: a reader that falls behind must not hold up the renewals.
async::Task<Status> lease_keep(ClientSession* session, std::string id) {
    ApiClient* const client = &session->api;
    const Duration timeout = session->api.options().timeout;
    KVSTORE_CO_TRY(const auto lease, co_await renew_lease(client, id, timeout));
    write_output(lease_line(*session, lease));
    const Duration ttl = span_of(lease, "ttl_ms");
    while (!session->arguments.has("once")) {
        const Duration age = session->env.clock.boot_now() - client->sent_at();
        co_await session->env.clock.sleep(std::max((ttl / 4) - age, Duration::zero()));
        // The first timeout is short, so that a silent node is left before the lease expires.
        auto kept = co_await renew_lease(client, id, ttl / 2);
        if (is_temporary(kept.status())) {
            kept = co_await renew_lease(client, id, std::max(ttl / 2, timeout));
        }
        if (!kept.ok()) {
            co_return Status(kept.status().code(), std::string(kept.status().message()));
        }
    }
    co_return Status();
}

async::Task<Status> lease_revoke(ClientSession* session, std::string id) {
    KVSTORE_CO_TRY_OK(co_await revoke_lease(&session->api, id));
    write_output(session->format == OutputFormat::kJson ? "{\"revoked\":\"" + id + "\"}\n"
                                                        : "OK\n");
    co_return Status();
}

// Prints page by page: the lease, then a line for each key.
async::Task<Status> lease_show(ClientSession* session, std::string id) {
    std::optional<Bytes> from;
    do {
        Target target = session->api.target("/v1/leases/" + id);
        if (session->arguments.has("keys")) {
            target.add("keys", "true");
        }
        if (from) {
            target.add("from", *from);
        }
        KVSTORE_CO_TRY(json::object page,
                       co_await session->api.read(target, RetryMode::kFastFailover));
        std::string keys;
        for (const json::object* key : items_of(page, "keys")) {
            keys += session->format == OutputFormat::kJson
                        ? json_line(*key)
                        : shown_text(bytes_of(*key, "key").value_or("")) + "\n";
        }
        const bool is_first = !from;
        from = bytes_of(page, "next");
        for (const char* const member : {"keys", "next", "next_base64"}) {
            page.erase(member);
        }
        if (!write_output((is_first ? lease_line(*session, page) : "") + keys)) {
            break;
        }
    } while (from);
    co_return Status();
}

CommandTask run_lease_list(ClientSession* session) {
    std::optional<Bytes> after;
    do {
        Target target = session->api.target("/v1/leases");
        if (after) {
            target.add("after", *after);
        }
        KVSTORE_CO_TRY(const auto page,
                       co_await session->api.read(target, RetryMode::kFastFailover));
        std::string text;
        for (const json::object* lease : items_of(page, "leases")) {
            text += lease_line(*session, *lease);
        }
        after = write_output(text) ? bytes_of(page, "next") : std::nullopt;
    } while (after);
    co_return ExitCode::kOk;
}

template <async::Task<Status> (*Work)(ClientSession*, std::string)>
CommandTask run_with_lease(ClientSession* session) {
    const auto id = parse_lease_id(session->word(0));
    if (!id.ok()) {
        co_return report_usage(*session, id.status().message());
    }
    KVSTORE_CO_TRY_OK(co_await Work(session, *id));
    co_return ExitCode::kOk;
}

}  // namespace

Commands lease_commands() {
    return {
        {.words = "lease",
         .group = CommandGroup::kCoordination,
         .summary = "Manage leases, which expire groups of keys",
         .description = "A lease is a TTL that several keys share (`put --lease ID`). The keys are "
                        "deleted when the lease expires or is revoked. Exit code 3 means that the "
                        "lease no longer exists."},
        {.words = "lease grant",
         .summary = "Create a lease",
         .arguments = "TIME",
         .description = "Creates a lease that expires after TIME, and prints its ID.",
         .examples = {{"Create a lease of 30 seconds.", "kvstore lease grant 30s"}},
         .handler = with_client<run_lease_grant>()},
        {.words = "lease keep-alive",
         .summary = "Renew a lease until interrupted",
         .arguments = "ID",
         .flags = {{"once", "", "renew the lease once and exit"}},
         .description = "Renews the lease each time a quarter of its TTL has passed.",
         .examples = {{"Keep a lease alive.", "kvstore lease keep-alive 1f6c02d94be7a310"}},
         .handler = with_client<run_with_lease<lease_keep>>()},
        {.words = "lease revoke",
         .summary = "Delete a lease and its keys",
         .arguments = "ID",
         .description = "Revokes the lease now and deletes all keys that are attached to it.",
         .examples = {{"Revoke a lease.", "kvstore lease revoke 1f6c02d94be7a310"}},
         .handler = with_client<run_with_lease<lease_revoke>>()},
        {.words = "lease show",
         .aliases = {"timetolive"},
         .summary = "Show a lease",
         .arguments = "ID",
         .flags = {{"keys", "", "also list the keys of the lease"}},
         .description = "Prints the TTL of the lease and the time until it expires.",
         .examples = {{"Show a lease and its keys.", "kvstore lease show 1f6c02d94be7a310 --keys"}},
         .handler = with_client<run_with_lease<lease_show>>()},
        {.words = "lease list",
         .summary = "List the leases of a keyspace",
         .description = "Prints the ID, the TTL and the remaining time of each lease.",
         .examples = {{"List all leases.", "kvstore lease list"}},
         .handler = with_client<run_lease_list>()}};
}

}  // namespace kvstore::cli
