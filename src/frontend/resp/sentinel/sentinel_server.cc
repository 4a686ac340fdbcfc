#include "frontend/resp/sentinel/sentinel_server.h"

#include <chrono>
#include <utility>

#include "base/assert.h"
#include "frontend/resp/sentinel/sentinel_session.h"

namespace kvstore::resp {
namespace {

std::string words_of(const env::Address& address) {
    return address.host + " " + std::to_string(address.port);
}

}  // namespace

SentinelServer::SentinelServer(access::Access& access, Options options)
    : access_(access), options_(std::move(options)), logins_(access.env().scheduler) {}

SentinelServer::~SentinelServer() {
    KVSTORE_ASSERT(sessions_.empty());
}

std::unique_ptr<env::ConnectionHandler> SentinelServer::accept(env::Connection& connection) {
    if (logins_.is_closing() || sessions_.size() >= options_.connections_max) {
        return nullptr;
    }
    auto session = std::make_unique<SentinelSession>(*this, connection, ++last_id_);
    sessions_.emplace(last_id_, session.get());
    return session;
}

void SentinelServer::update(SentinelView view) {
    const SentinelView before = std::exchange(view_, std::move(view));
    if (!before.entry || !view_.entry ||
        words_of(before.entry->address) == words_of(view_.entry->address)) {
        return;
    }
    const std::string old_master = options_.service + " " + words_of(before.entry->address);
    publish("+switch-master", old_master + " " + words_of(view_.entry->address));
    // The patterns of node-redis match only this one.
    publish("+sdown", "master " + old_master);
}

void SentinelServer::publish(std::string_view channel, const std::string& message) {
    // A session that closes removes itself.
    for (auto next = sessions_.begin(); next != sessions_.end();) {
        (next++)->second->deliver(channel, message);
    }
}

void SentinelServer::close_all() {
    for (auto next = sessions_.begin(); next != sessions_.end();) {
        (next++)->second->close();
    }
}

async::Task<void> SentinelServer::stop() {
    close_all();
    co_await logins_.close();
    while (!sessions_.empty()) {
        close_all();
        co_await access_.env().clock.sleep(std::chrono::milliseconds(1));
    }
}

}  // namespace kvstore::resp
