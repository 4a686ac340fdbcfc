#include "cli/redis/key_scan.h"

#include <algorithm>
#include <utility>

#include "base/parse.h"
#include "cli/terminal/output.h"

namespace kvstore::cli::redis {
namespace {

constexpr std::size_t kScanCountMax = 2000;
// The server holds all replies of a page in memory, so the count follows the size of the values.
constexpr std::size_t kScanPageBytes = 4U << 20U;

// Each has a line such as "db3:keys=1,expires=0".
std::set<std::uint64_t> databases_in(ByteView info) {
    constexpr ByteView kStart = "\ndb";
    std::set<std::uint64_t> databases;
    for (std::size_t at = info.find(kStart); at != ByteView::npos; at = info.find(kStart)) {
        info.remove_prefix(at + kStart.size());
        if (const auto number = parse_uint64(info.substr(0, info.find(':')))) {
            databases.insert(*number);
        }
    }
    return databases;
}

}  // namespace

ByteView info_field(ByteView info, ByteView name) {
    const std::string start = "\n" + std::string(name) + ":";
    const std::size_t at = info.find(start);
    const ByteView rest = at != ByteView::npos ? info.substr(at + start.size()) : ByteView();
    return rest.substr(0, rest.find('\r'));
}

async::Task<Status> SourceScan::start() {
    Requests requests = make_request({"INFO", "keyspace"});
    requests.add({"FUNCTION", "DUMP"});
    requests.add({"PEXPIRETIME", "any"});
    KVSTORE_CO_TRY(Replies replies, co_await connection_.exchange(0, &requests));
    const auto is_unknown = [](const Reply& reply) {
        return reply.is_error() && status_of_error(reply.text).code() == Code::kUnimplemented;
    };
    has_exact_times_ = !is_unknown(replies[2]);
    if (!replies[1].is_error()) {
        libraries_ = replies[1].text;
    } else if (has_exact_times_) {  // older versions have no functions
        write_error("warning: " + connection_.server().name +
                    " refuses FUNCTION DUMP, so its functions are left out\n");
    }
    replies.resize(1);
    KVSTORE_CO_TRY_OK(connection_.check(replies));
    databases_ = databases_in(replies[0].text);
    if (!databases_.empty()) {
        database_ = *databases_.begin();
    }
    co_return Status();
}

async::Task<Result<Replies>> SourceScan::ask(Requests requests) {
    KVSTORE_CO_TRY_OK(connection_.check_open());
    KVSTORE_CO_TRY(Replies replies, co_await connection_.exchange(*database_, &requests));
    KVSTORE_CO_TRY_OK(connection_.check(replies));
    co_return replies;
}

async::Task<Result<std::vector<DumpedKey>>> SourceScan::next() {
    Requests scan = make_request({"SCAN", cursor_, "COUNT", std::to_string(count_)});
    KVSTORE_CO_TRY(const Replies page, co_await ask(std::move(scan)));
    const Replies& names = page[0][1].items;
    Requests reads;
    for (const Reply& name : names) {
        reads.add({"DUMP", name.text});
        reads.add({has_exact_times_ ? "PEXPIRETIME" : "PTTL", name.text});
    }
    KVSTORE_CO_TRY(Replies values, co_await ask(std::move(reads)));

    constexpr std::int64_t kNoKey = -2;
    const auto origin_ms =
        static_cast<std::int64_t>(has_exact_times_ ? 0 : to_unix_ms(env_.clock.wall_now()));
    std::vector<DumpedKey> keys;
    std::size_t bytes = 1;
    for (std::size_t i = 0; i < names.size(); ++i) {
        const std::int64_t time_ms = values[(2 * i) + 1].number;
        bytes += values[2 * i].text.size();
        if (values[2 * i].kind == Reply::Kind::kText && time_ms != kNoKey) {
            const std::int64_t at_ms = origin_ms + std::min(time_ms, INT64_MAX - origin_ms);
            keys.push_back({.key = names[i].text,
                            .payload = std::move(values[2 * i].text),
                            .expires_at_ms = time_ms < 0 ? std::nullopt : std::optional(at_ms)});
        }
    }
    count_ = std::clamp<std::size_t>(
        count_ * kScanPageBytes / bytes, 1, std::min(2 * count_, kScanCountMax));
    cursor_ = page[0][0].text;
    if (cursor_ == "0") {
        const auto next = databases_.upper_bound(*database_);
        database_ = next != databases_.end() ? std::optional(*next) : std::nullopt;
        count_ = 1;
    }
    co_return keys;
}

async::Task<Result<std::vector<Bytes>>> TargetScan::next() {
    Requests scan = make_request({"SCAN", cursor_, "COUNT", std::to_string(kScanCountMax)});
    KVSTORE_CO_TRY(const Replies page, co_await connection_.call(database_, std::move(scan)));
    cursor_ = page[0][0].text;
    is_done_ = cursor_ == "0";
    std::vector<Bytes> keys;
    for (const Reply& key : page[0][1].items) {
        keys.push_back(key.text);
    }
    co_return keys;
}

}  // namespace kvstore::cli::redis
