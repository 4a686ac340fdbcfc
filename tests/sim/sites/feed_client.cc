#include "sim/sites/feed_client.h"

#include "base/parse.h"
#include "http/client.h"
#include "http/json.h"

namespace kvstore::storm {

using std::chrono::milliseconds;

void FeedClient::apply(const boost::json::object& event) {
    if (on_event) {
        on_event(event);
        return;
    }
    const Answer change{.body = event};
    const std::string type = change.text("type");
    if (type == "copied") {
        return;
    }
    const std::string key = change.text("key");
    const std::uint64_t version = parse_uint64(change.text("version")).value_or(0);
    std::set<std::uint64_t>& seen = versions_[key];
    if (seen.insert(version).second && version != *seen.rbegin()) {
        world_.fail("the feed delivered a change of " + key + " after a later one");
    }
    if (type == "put" || type == "copy") {
        values.insert(keys[key] = change.text("value"));
    } else {
        keys.erase(key);
    }
}

async::Task<void> FeedClient::read_once() {
    env::Env& env = world_.client_env();
    http::Client client(env, world_.address_in(site_));
    const async::Deadline leaves =
        async::Deadline::after(env.clock.now(), milliseconds(world_.random.between(300, 6000)));
    const http::ClientRequest request{.target = "/v1/feeds/" + feed_ + "/events"};
    const Result<http::Response> head = co_await client.open_stream(request, leaves);
    if (head.ok() && head->status == 410) {
        world_.fail("the feed is lost: " + head->body);
    }
    boost::json::object acknowledgement;
    for (Bytes text; head.ok() && head->status == 200;) {
        const Result<Bytes> piece = co_await client.read(leaves);
        if (!piece.ok() || piece->empty()) {
            break;
        }
        text += *piece;
        for (std::size_t end = 0; (end = text.find("\n\n")) != Bytes::npos;
             text.erase(0, end + 2)) {
            const std::size_t data = text.find("data: ") + 6;
            const boost::json::object message =
                *http::parse_json_object(text.substr(data, text.find('\n', data) - data));
            if (message.contains("epoch")) {
                acknowledgement["epoch"] = message.at("epoch");
            }
            if (message.contains("events")) {
                for (const boost::json::value& event : message.at("events").as_array()) {
                    apply(event.as_object());
                }
                acknowledgement["position"] = message.at("position");
            }
        }
        if (acknowledgement.contains("position") && world_.random.chance(1, 3)) {
            co_await world_.call(site_, "POST", "/v1/feeds/" + feed_ + "/ack", acknowledgement);
        }
    }
}

async::Task<void> FeedClient::run() {
    for (;;) {
        co_await read_once();
        co_await world_.client_env().clock.sleep(
            milliseconds(world_.random.between(100, is_steady ? 200 : 12'000)));
    }
}

}  // namespace kvstore::storm
