// Commands on the connection itself: its database, its protocol and its login.
#include <optional>
#include <string>
#include <utility>

#include "base/parse.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/login.h"
#include "frontend/resp/internal/session.h"
#include "redis/arguments.h"
#include "redis/databases.h"

namespace kvstore::resp {
namespace {

async::Task<Status> make_database(AwaitedCall* call) {
    const auto number = parse_int64(call->arguments()[1]);
    const auto database = static_cast<unsigned>(number.value_or(0));
    KVSTORE_CO_TRY(auto keyspace,
                   co_await redis::ensure_database(
                       &call->hub.executor(), call->context, database, security::Verb::kRead));
    if (call->session() != nullptr) {
        call->session()->select(database, std::move(keyspace));
    }
    call->reply.ok();
    co_return Status();
}

Outcome ping_command(KeyCall& call) {
    if (call.size() > 2) {
        return call.fail(redis::wrong_arity_text("ping"));
    }
    if (call.program() != nullptr || !Call::of(call).session().takes_only_messages()) {
        return call.size() == 2 ? call.bulk(call[1]) : call.simple("PONG");
    }
    call.reply().array(2);
    call.reply().bulk("pong");
    return call.bulk(call.size() == 2 ? call[1] : ByteView());
}

Outcome echo_command(KeyCall& call) {
    return call.bulk(call[1]);
}

Outcome quit_command(Call& call) {
    call.session().close_after_replies();
    return call.ok();
}

Outcome reset_command(Call& call) {
    // Reads that wait behind writes were asked of the database of before.
    if (call.session().has_slots()) {
        return Outcome::kNotNow;
    }
    call.session().reset();
    return call.simple("RESET");
}

Outcome select_in_program(KeyCall& call) {
    const auto number = parse_int64(call[1]);
    if (!number) {
        return call.fail("ERR value is not an integer or out of range");
    }
    return *number == call.database()
               ? call.ok()
               : call.fail("ERR SELECT of another database inside a script is not supported");
}

Outcome select_command(Call& call) {
    Session& session = call.session();
    const auto number = parse_int64(call[1]);
    if (!number) {
        return call.fail("ERR value is not an integer or out of range");
    }
    if (*number < 0 || *number > kv::kDatabaseMax ||
        (call.is_in_transaction() && !redis::is_usable_database(call.executor(), *number))) {
        return call.fail(redis::kNoSuchDatabase);
    }
    const auto database = static_cast<unsigned>(*number);
    const bool is_current = database == session.client().database;
    // One that was dropped is looked up again, and made where it does not exist.
    if (is_current && (call.is_in_transaction() || !session.keyspace()->is_dropped())) {
        return call.ok();
    }
    if (call.is_in_transaction()) {
        return call.fail("ERR SELECT of another database inside MULTI is not supported");
    }
    // Shards answer at their own pace: what was asked of one is finished before the next is asked,
    // or a read could see a write behind it.
    if (session.has_slots()) {
        return Outcome::kNotNow;
    }
    kv::KeyspaceHandle keyspace =
        call.access().find_keyspace(call.access().database_name(database));
    // A caller without rights there is refused in the same way whether it exists or not.
    if (keyspace == nullptr || (database != 0 && !call.access().authorizer().may_know(
                                                     session.reads(), keyspace->info().name))) {
        return call.await(make_database);
    }
    session.select(database, std::move(keyspace));
    return call.ok();
}

// ---- AUTH and HELLO ----

constexpr std::string_view kNoLoginInMulti = "ERR a login is not allowed inside MULTI";

void greet(Session& session, const HelloOptions& options, Bytes& to) {
    session.client().protocol = options.protocol;
    if (options.name) {
        session.client().name = *options.name;
    }
    ReplyWriter reply = session.writer(to);
    write_greeting(reply, session.id(), ServerMode::kStandalone);
}

// A failure leaves the session's caller as it was.
// Returns: false: the error was replied, or the session has ended.
async::Task<bool> log_in_session(AwaitedCall* call, Login login) {
    auto caller =
        co_await log_in(&call->hub.access(), origin_of(*call->session()), std::move(login));
    if (!caller.ok()) {
        write_login_error(call->reply, caller.status());
    } else if (call->session() != nullptr) {
        call->session()->use_caller(*std::move(caller));
        co_return true;
    }
    co_return false;
}

async::Task<Status> authenticate(AwaitedCall* call) {
    const bool is_in = co_await log_in_session(call, login_of_auth(call->arguments()));
    if (is_in) {
        call->reply.ok();
    }
    co_return Status();
}

async::Task<Status> log_in_and_greet(AwaitedCall* call) {
    HelloOptions options;
    take_hello_options(call->arguments(), options);
    const bool is_in = co_await log_in_session(call, *options.login);
    if (is_in) {
        greet(*call->session(), options, call->reply.bytes());
    }
    co_return Status();
}

Outcome auth_command(Call& call) {
    if (call.size() > 3) {
        return call.syntax_error();
    }
    if (call.access().is_guarded()) {
        return call.is_in_transaction() ? call.fail(kNoLoginInMulti) : call.await(authenticate);
    }
    const std::string_view error = open_login_error(login_of_auth(call.arguments()));
    return error.empty() ? call.ok() : call.fail(error);
}

Outcome hello_command(Call& call) {
    Session& session = call.session();
    HelloOptions options{.protocol = session.client().protocol};
    if (const std::string error = take_hello_options(call.arguments(), options); !error.empty()) {
        return call.fail(error);
    }
    if (options.login && call.access().is_guarded()) {
        return call.is_in_transaction() ? call.fail(kNoLoginInMulti) : call.await(log_in_and_greet);
    }
    if (options.login && !open_login_error(*options.login).empty()) {
        return call.fail(open_login_error(*options.login));
    }
    if (const Status may = call.access().authenticator().check(session.reads()); !may.ok()) {
        return call.fail(redis::error_text(may));
    }
    greet(session, options, call.reply().bytes());
    return Outcome::kReplied;
}

}  // namespace

CommandRows connection_commands() {
    constexpr CommandFlags kBeforeLogin =
        kAnyState | kFlagNoscript | kFlagFast | kFlagNoAuth | kFlagAllowBusy;
    // clang-format off
    return {
        {"auth", -2, kInstant, kBeforeLogin | kFlagSecret, kNoKeys, Permission::kNone, on_session<auth_command>,
         "1.0.0", "Logs in with a password, an API key or a token"},
        {"echo", 2, kInstant, kAnyState | kFlagFast, kNoKeys, Permission::kLogin, echo_command,
         "1.0.0", "Returns its argument", {}, echo_command},
        {"hello", -1, kInstant, kBeforeLogin | kFlagSecret, kNoKeys, Permission::kNone, on_session<hello_command>,
         "6.0.0", "Chooses RESP2 or RESP3, optionally logs in, and describes the server"},
        {"ping", -1, kInstant, kFlagFast | kFlagWhileSubscribed, kNoKeys, Permission::kLogin, ping_command,
         "1.0.0", "Returns PONG, or its argument", {}, ping_command},
        {"quit", -1, kInstant, kBeforeLogin | kFlagAtOnce | kFlagWhileSubscribed, kNoKeys, Permission::kNone, on_session<quit_command>,
         "1.0.0", "Ends this connection after the pending replies"},
        {"reset", 1, kInstant, kBeforeLogin | kFlagAtOnce | kFlagWhileSubscribed, kNoKeys, Permission::kNone, on_session<reset_command>,
         "6.2.0", "Returns this connection to its initial state"},
        {"select", 2, kInstant, kAnyState | kFlagFast | kFlagSelects, kNoKeys, Permission::kLogin, on_session<select_command>,
         "1.0.0", "Switches to database n: the keyspace redis/n, or default for 0", {}, select_in_program},
    };
    // clang-format on
}

}  // namespace kvstore::resp
