#include "frontend/resp/sentinel/sentinel_session.h"

#include <algorithm>
#include <array>
#include <utility>

#include "frontend/resp/internal/login.h"
#include "frontend/resp/sentinel/sentinel_replies.h"
#include "redis/arguments.h"
#include "redis/command_table.h"
#include "redis/text/glob.h"

namespace kvstore::resp {
namespace {

// These bound a session's memory, which the budget for clients does not count.
constexpr std::size_t kSentinelRequestBytesMax = 64U << 10U;
constexpr std::size_t kSentinelSubscriptionsMax = 128;
constexpr std::size_t kSentinelNameBytesMax = 256;

constexpr std::size_t kAnyCount = kSentinelRequestBytesMax;

bool is_pattern_command(ByteView name) {
    return name.front() == 'p' || name.front() == 'P';
}

}  // namespace

struct SentinelSession::Command {
    std::string_view name;
    void (SentinelSession::*run)(Arguments arguments);
    // Both count the name.
    std::size_t arguments_min = 1;
    std::size_t arguments_max = kAnyCount;
    bool needs_login = true;
    bool is_for_subscribers = false;
};

const SentinelSession::Command* SentinelSession::find_command(ByteView name) {
    using Self = SentinelSession;
    // clang-format off
    static constexpr auto kCommands = std::to_array<Command>({
        {.name = "auth", .run = &Self::auth, .arguments_min = 2, .arguments_max = 3, .needs_login = false},
        {.name = "hello", .run = &Self::hello, .needs_login = false},
        {.name = "quit", .run = &Self::quit, .needs_login = false, .is_for_subscribers = true},
        {.name = "client", .run = &Self::client, .arguments_min = 2},
        {.name = "ping", .run = &Self::ping, .arguments_max = 2, .is_for_subscribers = true},
        {.name = "role", .run = &Self::role, .arguments_max = 1},
        {.name = "info", .run = &Self::info},
        {.name = "sentinel", .run = &Self::sentinel, .arguments_min = 2},
        {.name = "subscribe", .run = &Self::subscribe, .arguments_min = 2, .is_for_subscribers = true},
        {.name = "psubscribe", .run = &Self::subscribe, .arguments_min = 2, .is_for_subscribers = true},
        {.name = "unsubscribe", .run = &Self::unsubscribe, .is_for_subscribers = true},
        {.name = "punsubscribe", .run = &Self::unsubscribe, .is_for_subscribers = true},
    });
    // clang-format on
    const auto* const found = std::ranges::find_if(kCommands, [name](const Command& each) {
        return redis::equals_ignoring_case(name, each.name);
    });
    return found != kCommands.end() ? found : nullptr;
}

// ---- the connection ----

void SentinelSession::on_input(env::Connection& /*connection*/) {
    const auto must_wait = [this] {
        return is_logging_in_ || connection_.output_size() > env::Connection::kOutputHighWater;
    };
    while (!is_closing_ && !must_wait()) {
        const ByteView input = connection_.input();
        const RequestParser::Outcome outcome =
            parser_.parse(input.substr(0, kSentinelRequestBytesMax));
        if (outcome == RequestParser::Outcome::kRequest) {
            run(parser_.arguments());
            connection_.consume(parser_.advance());
            continue;
        }
        if (outcome == RequestParser::Outcome::kError) {
            writer().error("ERR Protocol error: " + std::string(parser_.error()));
            is_closing_ = true;
        } else if (std::max(input.size(), parser_.wanted()) > kSentinelRequestBytesMax) {
            writer().error("ERR Protocol error: a request to the Sentinel port has at most 64 KiB");
            is_closing_ = true;
        }
        is_closing_ = is_closing_ || has_input_ended_;
        break;
    }
    connection_.flush_later();
    if (is_closing_) {
        connection_.consume(connection_.input().size());
        connection_.close(env::Connection::CloseMode::kAfterFlush);
    }
    // Beside TLS, the socket layer does not stop reading by itself.
    if (const bool pauses = must_wait();
        !is_closing_ && std::exchange(is_paused_, pauses) != pauses) {
        pauses ? connection_.pause_input() : connection_.resume_input();
    }
}

void SentinelSession::on_input_end(env::Connection& connection) {
    has_input_ended_ = true;
    on_input(connection);
}

void SentinelSession::on_closed(env::Connection& /*connection*/, const Status& /*reason*/) {
    is_closing_ = true;
    server_.sessions_.erase(id_);
}

void SentinelSession::close() {
    is_closing_ = true;
    connection_.close(env::Connection::CloseMode::kNow);
}

void SentinelSession::run(Arguments arguments) {
    if (arguments.empty()) {
        return;
    }
    const Command* const command = find_command(arguments.front());
    if (command == nullptr) {
        writer().error(redis::unknown_command_text(arguments) +
                       " (this is the Sentinel port; use your client's Sentinel mode)");
    } else if (arguments.size() < command->arguments_min ||
               arguments.size() > command->arguments_max) {
        writer().error(redis::wrong_arity_text(command->name));
    } else if (const Status may = command->needs_login ? check_login() : Status(); !may.ok()) {
        writer().status(may);
    } else if (takes_only_messages() && !command->is_for_subscribers) {
        writer().error("ERR Can't execute '" + std::string(command->name) +
                       "': only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT are allowed in this "
                       "context");
    } else {
        (this->*command->run)(arguments);
    }
}

// ---- logins ----

Status SentinelSession::check_login() {
    if (!server_.access_.is_guarded()) {
        return {};
    }
    access::Authenticator& logins = server_.access_.authenticator();
    if (context_.caller == nullptr) {
        context_.caller = logins.admit(origin_of(connection_));
    }
    return logins.check(context_);
}

void SentinelSession::auth(Arguments arguments) {
    begin_login(login_of_auth(arguments), std::nullopt);
}

void SentinelSession::hello(Arguments arguments) {
    HelloOptions options{.protocol = protocol_};
    if (const std::string error = take_hello_options(arguments, options); !error.empty()) {
        writer().error(error);
        return;
    }
    Greeting greeting{.protocol = options.protocol, .name = Bytes(options.name.value_or(name_))};
    if (options.login) {
        begin_login(*std::move(options.login), std::move(greeting));
    } else if (const Status may = check_login(); !may.ok()) {
        writer().status(may);
    } else {
        accept_login(std::move(greeting));
    }
}

void SentinelSession::begin_login(Login login, std::optional<Greeting> greeting) {
    if (!server_.access_.is_guarded()) {
        const std::string_view error = open_login_error(login);
        error.empty() ? accept_login(std::move(greeting)) : writer().error(error);
        return;
    }
    is_logging_in_ = true;
    // If the gate is closed, the server is about to close this session.
    server_.logins_.spawn(
        run_login(&server_, id_, origin_of(connection_), std::move(login), std::move(greeting)));
}

async::Task<void> SentinelSession::run_login(SentinelServer* server,
                                             std::uint64_t id,
                                             security::Origin origin,
                                             Login login,
                                             std::optional<Greeting> greeting) {
    auto caller = co_await log_in(&server->access_, std::move(origin), std::move(login));
    // The request must have been consumed, even if the login did not suspend.
    co_await async::next_turn(server->access_.env().scheduler);
    const auto found = server->sessions_.find(id);
    if (found == server->sessions_.end() || found->second->is_closing_) {
        co_return;
    }
    SentinelSession& session = *found->second;
    if (caller.ok()) {
        session.context_.caller = *std::move(caller);
        session.accept_login(std::move(greeting));
    } else {
        ReplyWriter reply = session.writer();
        write_login_error(reply, caller.status());
    }
    session.is_logging_in_ = false;
    session.on_input(session.connection_);
}

void SentinelSession::accept_login(std::optional<Greeting> greeting) {
    if (!greeting) {
        writer().ok();
        return;
    }
    protocol_ = greeting->protocol;
    name_ = std::move(greeting->name);
    ReplyWriter reply = writer();
    write_greeting(reply, id_, ServerMode::kSentinel);
}

// ---- commands ----

void SentinelSession::client(Arguments arguments) {
    const auto is = [arguments](std::string_view name, std::size_t count) {
        return redis::equals_ignoring_case(arguments[1], name) && arguments.size() == count;
    };
    if (is("setname", 3) && !is_client_name(arguments[2])) {
        writer().error(kBadClientName);
    } else if (is("setname", 3)) {
        name_ = arguments[2];
        writer().ok();
    } else if (is("getname", 2)) {
        name_.empty() ? writer().null() : writer().bulk(name_);
    } else if (is("id", 2)) {
        writer().integer(static_cast<std::int64_t>(id_));
    } else if (is("setinfo", 4) || redis::equals_ignoring_case(arguments[1], "tracking")) {
        // Libraries send these on every connection. This port has no client list and no keys.
        writer().ok();
    } else {
        writer().error(
            "ERR unknown subcommand or wrong number of arguments for '" +
            std::string(arguments[1].substr(0, kSentinelNameBytesMax)) +
            "'. The Sentinel port has CLIENT ID, GETNAME, SETNAME, SETINFO and TRACKING.");
    }
}

void SentinelSession::ping(Arguments arguments) {
    ReplyWriter reply = writer();
    if (takes_only_messages()) {
        reply.array(2);
        reply.bulk("pong");
        reply.bulk(arguments.size() == 2 ? arguments[1] : ByteView());
    } else {
        arguments.size() == 2 ? reply.bulk(arguments[1]) : reply.simple("PONG");
    }
}

void SentinelSession::quit(Arguments /*arguments*/) {
    writer().ok();
    is_closing_ = true;
}

void SentinelSession::role(Arguments /*arguments*/) {
    ReplyWriter reply = writer();
    reply.array(2);
    reply.bulk("sentinel");
    reply.array(1);
    reply.bulk(server_.options_.service);
}

void SentinelSession::info(Arguments /*arguments*/) {
    ReplyWriter reply = writer();
    answer_sentinel_info(server_.view_, server_.options_.service, reply);
}

void SentinelSession::sentinel(Arguments arguments) {
    ReplyWriter reply = writer();
    answer_sentinel_command(server_.view_, server_.options_.service, arguments, reply);
}

// ---- subscriptions ----

void SentinelSession::subscribe(Arguments arguments) {
    const bool is_pattern = is_pattern_command(arguments.front());
    const Arguments names = arguments.subspan(1);
    if (subscription_count() + names.size() > kSentinelSubscriptionsMax ||
        std::ranges::max(names, {}, &ByteView::size).size() > kSentinelNameBytesMax) {
        writer().error(
            "ERR a connection to the Sentinel port has at most 128 subscriptions, with names of "
            "at most 256 bytes");
        return;
    }
    for (const ByteView name : names) {
        (is_pattern ? patterns_ : channels_).emplace(name);
        confirm_subscription(is_pattern ? "psubscribe" : "subscribe", name);
    }
}

void SentinelSession::unsubscribe(Arguments arguments) {
    const bool is_pattern = is_pattern_command(arguments.front());
    const std::string_view command = is_pattern ? "punsubscribe" : "unsubscribe";
    Names& subscribed = is_pattern ? patterns_ : channels_;
    for (const ByteView name : arguments.subspan(1)) {
        subscribed.erase(Bytes(name));
        confirm_subscription(command, name);
    }
    if (arguments.size() > 1) {
        return;
    }
    if (subscribed.empty()) {
        confirm_subscription(command, std::nullopt);
    }
    while (!subscribed.empty()) {
        const auto removed = subscribed.extract(subscribed.begin());
        confirm_subscription(command, removed.value());
    }
}

void SentinelSession::confirm_subscription(std::string_view command, std::optional<ByteView> name) {
    ReplyWriter reply = writer();
    reply.push(3);
    reply.bulk(command);
    name ? reply.bulk(*name) : reply.null();
    reply.integer(static_cast<std::int64_t>(subscription_count()));
}

void SentinelSession::deliver(std::string_view channel, std::string_view message) {
    if (is_closing_ || subscription_count() == 0) {
        return;
    }
    if (!check_login().ok() || connection_.output_size() > env::Connection::kOutputHighWater) {
        close();
        return;
    }
    ReplyWriter reply = writer();
    if (channels_.contains(channel)) {
        reply.push(3);
        reply.bulk("message");
        reply.bulk(channel);
        reply.bulk(message);
    }
    for (const Bytes& pattern : patterns_) {
        if (redis::glob_matches(pattern, channel)) {
            reply.push(4);
            reply.bulk("pmessage");
            reply.bulk(pattern);
            reply.bulk(channel);
            reply.bulk(message);
        }
    }
    connection_.flush_later();
}

}  // namespace kvstore::resp
