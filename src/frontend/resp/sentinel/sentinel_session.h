// One connection to the Sentinel port.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string_view>

#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/login.h"
#include "frontend/resp/sentinel/sentinel_server.h"

namespace kvstore::resp {

// Lifetime    Owned by its connection. The server outlives it.
// Invariants  no request is parsed while a login is in progress, so replies stay in order
class SentinelSession final : public env::ConnectionHandler {
public:
    SentinelSession(SentinelServer& server, env::Connection& connection, std::uint64_t id)
        : server_(server), connection_(connection), id_(id) {}

    void on_input(env::Connection& connection) override;
    void on_output_drained(env::Connection& connection) override { on_input(connection); }
    void on_input_end(env::Connection& connection) override;
    void on_closed(env::Connection& connection, const Status& reason) override;

    // Sends the message once for each subscription that matches. It may close the connection.
    void deliver(std::string_view channel, std::string_view message);
    void close();

private:
    using Names = std::set<Bytes, std::less<>>;
    struct Command;

    static const Command* find_command(ByteView name);
    void run(Arguments arguments);
    Status check_login();
    [[nodiscard]] ReplyWriter writer() {
        return {connection_.output(), protocol_, /*errors=*/nullptr};
    }
    [[nodiscard]] std::size_t subscription_count() const {
        return channels_.size() + patterns_.size();
    }
    // In RESP2 a reply looks like a message, so a subscriber may use only a few commands.
    [[nodiscard]] bool takes_only_messages() const {
        return protocol_ == redis::Protocol::kResp2 && subscription_count() > 0;
    }

    void auth(Arguments arguments);
    void hello(Arguments arguments);
    void client(Arguments arguments);
    void ping(Arguments arguments);
    void quit(Arguments arguments);
    void role(Arguments arguments);
    void info(Arguments arguments);
    void sentinel(Arguments arguments);
    void subscribe(Arguments arguments);
    void unsubscribe(Arguments arguments);

    // What HELLO changes once its login has succeeded.
    struct Greeting {
        redis::Protocol protocol;
        Bytes name;
    };
    void begin_login(Login login, std::optional<Greeting> greeting);
    // It holds no pointer to the session, which may end meanwhile.
    static async::Task<void> run_login(SentinelServer* server,
                                       std::uint64_t id,
                                       security::Origin origin,
                                       Login login,
                                       std::optional<Greeting> greeting);
    void accept_login(std::optional<Greeting> greeting);
    void confirm_subscription(std::string_view command, std::optional<ByteView> name);

    SentinelServer& server_;
    env::Connection& connection_;
    const std::uint64_t id_;
    RequestParser parser_;
    redis::Protocol protocol_ = redis::Protocol::kResp2;
    kv::CallContext context_;
    Bytes name_;
    Names channels_;
    Names patterns_;
    bool is_logging_in_ = false;
    bool is_paused_ = false;
    bool has_input_ended_ = false;
    bool is_closing_ = false;
};

}  // namespace kvstore::resp
