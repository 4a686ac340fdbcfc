#include "simulation/internal/programs/redis_client.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "base/log.h"

namespace kvstore::simulation::internal::programs {
namespace {

constexpr std::uint16_t kRedisPort = 6379;

bool is_error(const redis_protocol::Reply& reply) {
    return reply.kind == redis_protocol::Reply::Kind::kError;
}

// The clients send valid commands, and their scripts raise an error only on wrong data.
const redis_protocol::Reply* find_impossible_error(const redis_protocol::Reply& reply) {
    constexpr std::array<std::string_view, 8> kTexts{"user_script",
                                                     "BROKEN",
                                                     "page of the collection is missing",
                                                     "malformed",
                                                     "reply is unreadable",
                                                     "unknown command",
                                                     "wrong number",
                                                     "syntax error"};
    if (const auto item = std::ranges::find_if(reply.items, is_error); item != reply.items.end()) {
        return &*item;
    }
    const auto has = [&reply](std::string_view text) {
        return reply.text.contains(text);
    };
    return is_error(reply) && !has("OOM ") && std::ranges::any_of(kTexts, has) ? &reply : nullptr;
}

std::string line_of(const RespCommand& command, const redis_protocol::Reply* reply) {
    constexpr std::size_t kWordsMax = 8;
    constexpr std::size_t kWordBytesMax = 60;
    std::string line;
    for (std::size_t i = 0; i < std::min(command.size(), kWordsMax); ++i) {
        line += command[i].substr(0, std::min(kWordBytesMax, command[i].find('\n'))) + " ";
    }
    if (reply == nullptr) {
        return line + "-> no reply";
    }
    switch (reply->kind) {
        case redis_protocol::Reply::Kind::kNumber:
            return line + "-> " + std::to_string(reply->number);
        case redis_protocol::Reply::Kind::kNull: return line + "-> nil";
        case redis_protocol::Reply::Kind::kArray:
            return line + "-> " + std::to_string(reply->items.size()) + " items";
        default: return line + "-> " + reply->text;
    }
}

}  // namespace

history::MaybeValue value_in(const redis_protocol::Reply& reply) {
    return reply.kind == redis_protocol::Reply::Kind::kNull ? std::nullopt
                                                            : history::MaybeValue(reply.text);
}

history::Call Exchange::call_of(std::size_t at) const {
    history::Call one = call;
    if (call.is_ok() && is_error(replies[at])) {
        const bool is_unknown = replies[at].text.contains("outcome unknown");
        one.outcome = is_unknown ? history::Outcome::kUnknown : history::Outcome::kFailed;
    }
    return one;
}

bool Exchange::has_no_error() const {
    return call.is_ok() && std::ranges::none_of(replies, is_error);
}

async::Task<void> RedisClient::connect() {
    link_.reset();
    const Member* const member = caller_.fleet().choose(caller_.random(), &Member::is_up);
    if (member == nullptr) {
        co_return;
    }
    link_ = std::make_unique<RespLink>(caller_.env(),
                                       env::Address{.host = member->name, .port = kRedisPort});
    std::vector<RespCommand> commands{{"SELECT", "1"}};
    const auto deadline =
        async::Deadline::after(caller_.env().clock.now(), std::chrono::milliseconds(500));
    auto selecting = link_->call(std::move(commands), {}, deadline);
    const auto replies = co_await std::move(selecting);
    if (!replies.ok() || is_error(replies->front())) {
        link_.reset();
    }
}

async::Task<Exchange> RedisClient::send(std::vector<RespCommand> commands) {
    if (link_ == nullptr || !link_->is_open() || caller_.random().chance(1, 16)) {
        co_await connect();
    }
    co_return co_await send_on_same_connection(std::move(commands));
}

async::Task<Exchange> RedisClient::send_on_same_connection(std::vector<RespCommand> commands) {
    Exchange exchange{.call = {.outcome = history::Outcome::kFailed, .called = caller_.stamp()},
                      .replies = {}};
    std::string node = "no node";
    if (link_ != nullptr && link_->is_open()) {
        node = link_->server().host;
        // Some clients wait through an election, and so get the reply to a retried batch.
        const Duration timeout = caller_.some(timeout_max_ / 8, timeout_max_);
        auto calling =
            link_->call(commands, {}, async::Deadline::after(caller_.env().clock.now(), timeout));
        auto replies = co_await std::move(calling);
        exchange.call.outcome = transactions::outcome_of(replies.status());
        if (replies.ok()) {
            exchange.replies = *std::move(replies);
        }
    }
    exchange.call.returned = caller_.stamp();
    history::Operation& recorded = calls_.emplace_back();
    recorded.outcome = exchange.call_of(commands.size() - 1).outcome;
    recorded.called = exchange.call.called;
    recorded.returned = exchange.call.returned;
    for (std::size_t i = 0; i < commands.size(); ++i) {
        const redis_protocol::Reply* const reply =
            exchange.call.is_ok() ? &exchange.replies[i] : nullptr;
        log_info("simulation: Redis command",
                 {{"at", node},
                  {"what", line_of(commands[i], reply)},
                  {"call", history::call_text(exchange.call_of(i))}});
        if (const redis_protocol::Reply* const error =
                reply ? find_impossible_error(*reply) : nullptr) {
            caller_.fail("an error that no fault explains, at " + node + ": " +
                         line_of(commands[i], error));
        }
    }
    co_return exchange;
}

}  // namespace kvstore::simulation::internal::programs
