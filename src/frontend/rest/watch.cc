// GET /v1/watch/{prefix}: changes as server-sent events, or as the messages of a WebSocket.
#include "kv/watch/watch.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "async/sync.h"
#include "base/json_escape.h"
#include "base/parse.h"
#include "env/timer.h"
#include "frontend/rest/event_source.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/keys.h"
#include "frontend/rest/internal/route.h"
#include "http/feed.h"
#include "kv/types/summary.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

// Of text that is written at once, and of a slice of a value. Slices of base64 join without padding.
constexpr std::size_t kPieceBytes = 3 * (std::size_t{8} << 10U);
constexpr Duration kRecountPause = std::chrono::seconds(1);

std::string_view type_of(mvcc::Change::Kind kind) {
    switch (kind) {
        case mvcc::Change::Kind::kDelete: return "delete";
        case mvcc::Change::Kind::kExpire: return "expire";
        case mvcc::Change::Kind::kClear: return "clear";
        default: return "put";
    }
}

bool has_large_value(const kv::WatchEvent& event) {
    return event.kind == mvcc::Change::Kind::kPut &&
           kv::shown_value(event.record.kind, event.record.value).size() > kPieceBytes;
}

// Without a large value.
json::object object_of(const kv::WatchEvent& event, std::uint64_t now_ms) {
    json::object object;
    object["type"] = type_of(event.kind);
    http::put_bytes(object, "key", event.key);
    if (event.kind == mvcc::Change::Kind::kClear) {
        http::put_bytes(object, "end", event.end);
    }
    if (has_large_value(event)) {
        put_record(object, {}, event.record, now_ms);
        object.erase("value");
    } else if (event.kind == mvcc::Change::Kind::kPut) {
        put_record(object, event.record.value, event.record, now_ms);
    } else {
        object["mod_revision"] = event.record.mod_revision.value();
        object["version"] = std::to_string(event.record.version.raw());
    }
    return object;
}

// Each member is followed by a comma.
void append_members(std::string& to, const json::object& members) {
    if (!members.empty()) {
        to.append(json::serialize(members), 1);
        to.back() = ',';
    }
}

bool continues_a_letter(char byte) {
    return (static_cast<unsigned char>(byte) & 0xc0U) == 0x80U;
}

// Writes `ready`, an event for each transaction, `progress` in silence, and `end`. A large
// transaction is written in pieces, at the pace of the client.
//
// Lifetime  Ends before its Kv.
// Runs on   The core of that Kv.
class WatchFeed final : public http::Feed {
public:
    static constexpr Duration kSilenceMax = std::chrono::seconds(15);

    // With `joins`, an event takes further transactions that are waiting, while it is small.
    WatchFeed(access::Access& access, bool is_websocket, bool joins)
        : access_(access),
          is_websocket_(is_websocket),
          joins_(joins),
          recount_timer_(access.env().clock) {}

    // Errors: those of kv::Watch::open().
    async::Task<Status> open(kv::CallContext context,
                             kv::KeyspaceHandle keyspace,
                             kv::WatchRequest request);
    // Requires: open() has succeeded.
    async::Task<void> run(http::FeedOutlet* outlet) override;

private:
    [[nodiscard]] std::string closing() const {
        return event_closing(watch_->position().text(), is_websocket_);
    }
    void write_notice(std::string_view event, const boost::json::object& members);
    async::Task<Status> write_change();
    async::Task<Status> write_batch(std::string* text);
    async::Task<Status> write_large_value(std::string* text, ByteView value);
    async::Task<Status> flush(std::string* text);
    void count_batch(std::size_t bytes);

    access::Access& access_;
    const bool is_websocket_;
    const bool joins_;
    bool is_ready_ = false;               // the watch had news since the last take began
    http::FeedOutlet* outlet_ = nullptr;  // during run()
    std::unique_ptr<kv::Watch> watch_;
    kv::WatchBatch batch_;      // empty between two transactions
    env::Timer recount_timer_;  // runs while the batch is counted
};

async::Task<Status> WatchFeed::open(kv::CallContext context,
                                    kv::KeyspaceHandle keyspace,
                                    kv::WatchRequest request) {
    Callback<void()> tell = [this] {
        is_ready_ = true;
        if (outlet_ != nullptr) {
            outlet_->nudge();
        }
    };
    KVSTORE_CO_TRY(
        watch_,
        co_await access_.open_watch(
            std::move(context), std::move(keyspace), std::move(request), std::move(tell)));
    co_return Status();
}

async::Task<void> WatchFeed::run(http::FeedOutlet* outlet) {
    env::Clock& clock = access_.env().clock;
    outlet_ = outlet;
    write_notice("ready", {});
    MonotonicTime written_at = clock.now();
    Status going;
    while (going.ok()) {
        is_ready_ = false;
        const Result<bool> taken = watch_->take(batch_);
        if (!taken.ok()) {
            going = taken.status();
            batch_.clear();
        } else if (*taken) {
            going = co_await write_change();
            written_at = clock.now();
        } else if (clock.now() >= written_at + kSilenceMax) {
            write_notice("progress", {});
            written_at = clock.now();
        } else if (is_ready_) {
            co_await async::next_turn(access_.env().scheduler);
        } else {
            going = co_await outlet->pause(written_at + kSilenceMax - clock.now());
        }
        if (going.ok()) {
            going = co_await outlet->wait_for_room();
        }
    }
    // Nothing can follow a transaction that was cut off. Clients drop it, and never see its position.
    if (batch_.events.empty()) {
        write_notice("end", http::problem_object(going));
    }
    recount_timer_.cancel();
    outlet_ = nullptr;
}

void WatchFeed::write_notice(std::string_view event, const json::object& members) {
    std::string text = event_opening(event, is_websocket_);
    append_members(text, members);
    outlet_->write(text + closing());
}

// Errors: those of the watch, after a whole event. Those of a wait; the batch is kept then.
async::Task<Status> WatchFeed::write_change() {
    std::string text = event_opening("change", is_websocket_) + R"("events":[)";
    Result<bool> taken = true;
    while (taken.ok() && *taken) {
        KVSTORE_CO_TRY_OK(co_await write_batch(&text));
        const bool is_small = text.size() < kPieceBytes && !recount_timer_.is_running();
        batch_.clear();
        if (!joins_ || !is_small) {
            break;
        }
        taken = watch_->take(batch_);
    }
    batch_.clear();
    if (recount_timer_.is_running()) {
        recount_timer_.cancel();
        batch_ = {};  // with its capacity
        outlet_->hold(0);
    }
    outlet_->write(text + "]," + closing());
    co_return taken.status();
}

async::Task<Status> WatchFeed::write_batch(std::string* text) {
    const std::uint64_t now_ms = access_.now_ms();
    for (const kv::WatchEvent& event : batch_.events) {
        const bool is_first = text->ends_with('[');
        if (text->size() >= kPieceBytes) {
            KVSTORE_CO_TRY_OK(co_await flush(text));
        }
        *text += is_first ? "{" : ",{";
        append_members(*text, object_of(event, now_ms));
        if (has_large_value(event)) {
            KVSTORE_CO_TRY_OK(co_await write_large_value(text, event.record.value));
        } else {
            text->back() = '}';
        }
    }
    co_return Status();
}

// As the last member of an object.
async::Task<Status> WatchFeed::write_large_value(std::string* text, ByteView value) {
    const bool is_text = is_utf8(value);
    *text += is_text ? R"("value":")" : R"("value_base64":")";
    while (!value.empty()) {
        std::size_t size = std::min(kPieceBytes, value.size());
        if (is_text) {
            while (size < value.size() && continues_a_letter(value[size])) {
                --size;
            }
            append_json_escaped(*text, value.substr(0, size));
        } else {
            *text += base64_encode(value.substr(0, size));
        }
        value.remove_prefix(size);
        KVSTORE_CO_TRY_OK(co_await flush(text));
    }
    *text += R"("})";
    co_return Status();
}

async::Task<Status> WatchFeed::flush(std::string* text) {
    if (!recount_timer_.is_running()) {
        std::size_t bytes = 0;
        for (const kv::WatchEvent& event : batch_.events) {
            bytes += event.key.size() + event.record.value.size();
        }
        count_batch(bytes);
    }
    outlet_->write_piece(std::exchange(*text, {}));
    return outlet_->wait_for_room();
}

// Watches share the bytes of a transaction, so each counts its part. That part grows as the others
// finish. One more reference may be the store's own.
void WatchFeed::count_batch(std::size_t bytes) {
    const auto sharers = batch_.kept.empty() ? 1 : std::max(batch_.kept[0].use_count() - 1, 1L);
    recount_timer_.start(access_.env().clock.now() + kRecountPause,
                         [this, bytes] { count_batch(bytes); });
    outlet_->hold((batch_.events.size() * sizeof(kv::WatchEvent)) +
                  (bytes / static_cast<std::size_t>(sharers)));
}

Result<kv::WatchRequest> read_watch(const http::Request& request) {
    kv::WatchRequest watch;
    KVSTORE_TRY(watch.from, rest_of_path(request, kWatchPrefix));
    KVSTORE_TRY(const bool is_exact, bool_parameter(request, "exact"));
    watch.to = is_exact ? watch.from + '\0' : prefix_end(watch.from);
    // A browser that connects again asks for the first URL, and adds how far it has come.
    if (const auto last = request.header("Last-Event-ID"); last && !last->empty()) {
        auto position = kv::Position::parse(*last);
        KVSTORE_TRY_OK(position.status().with_context("Last-Event-ID"));
        watch.position = *std::move(position);
        return watch;
    }
    KVSTORE_TRY(watch.position, position_of(request, "after_revision"));
    KVSTORE_TRY(const auto after, number_parameter(request, "after_revision", 0, ~0ULL));
    if (after) {
        watch.after = Revision(*after);
    }
    return watch;
}

Reply watch_keys(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(auto wanted, read_watch(request));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    KVSTORE_CO_TRY(const bool joins, bool_parameter(request, "join"));
    auto feed = std::make_shared<WatchFeed>(backend->access, request.is_websocket, joins);
    context.loan = nullptr;  // it ends with this call
    KVSTORE_CO_TRY_OK(co_await feed->open(std::move(context), keyspace, std::move(wanted)));
    co_return event_stream(std::move(feed));
}

}  // namespace

std::vector<Route> watch_routes() {
    return {as_other(row("GET /v1/watch/{name}",
                         kKeys,
                         watch_keys,
                         kRefused,
                         {kData, "Last-Event-ID: ?exact ?position ?after_revision ?join"}))};
}

}  // namespace kvstore::rest
