// Hot keys, the heat map and slow requests, of all nodes. A caller sees a key only with `list` on it.
#include <algorithm>
#include <array>
#include <functional>
#include <iterator>
#include <utility>

#include "admin/internal/families.h"
#include "admin/monitor/monitor.h"
#include "admin/operations/monitoring.h"
#include "base/reason.h"

namespace kvstore::admin {
namespace {

// Below this share of the requests, a key may be in the sample by chance.
constexpr double kHotShareMin = 0.01;

// Errors: kNotFound: there is no such keyspace. kInvalidArgument.
Result<KeyFilter> filter_of(const Call& call, std::uint64_t default_window_ms) {
    const Fields& fields = call.fields();
    KeyFilter filter{
        .until_ms = fields.number("until_ms").value_or(to_unix_ms(call.env().clock.wall_now()) + 1),
        .keyspace = fields.text("keyspace"),
        .from = fields.text("from"),
        .to = fields.text("to")};
    const std::uint64_t window_ms = fields.duration_ms("window", default_window_ms);
    filter.from_ms = filter.until_ms - std::min(filter.until_ms, window_ms);
    if (fields.has("keyspace") &&
        call.services().access.find_keyspace(filter.keyspace) == nullptr) {
        return Status(Code::kNotFound,
                      "no keyspace '" + filter.keyspace + "'; see `kvstore keyspace list`")
            .with_reason(Reason::kUnknownKeyspace);
    }
    return filter;
}

// Adds the keyspace, the key's shard, and the key if the caller may see it.
// Returns: false if the item must be left out. A caller could find a hidden key by trying ranges.
bool put_key(const Call& call,
             const KeyFilter& filter,
             const std::string& keyspace,
             const std::pair<ByteView, bool>& key_and_truncated,
             json::object& item) {
    const auto [key, is_truncated] = key_and_truncated;
    item["keyspace"] = keyspace;
    if (const auto* const shard = call.services().kv.view()->map->find(keyspace, key)) {
        item["shard"] = shard->id.value();
    }
    if (!may_list(call, keyspace, key)) {
        return !filter.has_range();
    }
    http::put_bytes(item, "key", key);
    if (is_truncated) {
        item["truncated"] = true;
    }
    return true;
}

Reply list_hot_keys(Call* call) {
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    KVSTORE_CO_TRY(const KeyFilter filter, filter_of(*call, 30'000));
    const auto answers = co_await monitor->ask<HotKeys>(Question::kHotKeys, filter);
    const HotKeys hot = answers.merged();
    json::array keys;
    for (const access::KeySample& sample : hot.keys) {
        const double share = static_cast<double>(sample.reads + sample.writes) /
                             static_cast<double>(std::max<std::uint64_t>(hot.total, 1));
        json::object item{{"percent", rounded_number(100 * share)},
                          {"reads_per_second", per_second(hot, sample.reads)},
                          {"writes_per_second", per_second(hot, sample.writes)},
                          {"written_bytes_per_second", per_second(hot, sample.written_bytes)}};
        if ((share >= kHotShareMin || filter.has_range()) &&
            put_key(*call, filter, sample.keyspace, {sample.key, sample.is_truncated}, item)) {
            keys.push_back(std::move(item));
        }
    }
    co_return json::object{{"keys", std::move(keys)},
                           {"requests_per_second", per_second(hot, hot.total)},
                           {"missing", json::value_from(answers.missing)}};
}

async::Task<std::vector<Bytes>> find_bounds(Call* call, Monitor* monitor, KeyFilter filter) {
    auto answers = co_await monitor->ask<std::vector<Bytes>>(Question::kBoundCandidates, filter);
    std::vector<Bytes> keys;
    for (auto& entry : answers.entries) {
        std::ranges::move(entry.answer, std::back_inserter(keys));
    }
    std::erase_if(keys, [&](const Bytes& key) {
        return key.empty() || !may_list(*call, filter.keyspace, key);
    });
    co_return choose_bounds(std::move(keys), HeatQuery::kRowsMax - 1);
}

Reply show_heat(Call* call) {
    constexpr std::array<std::string_view, 4> kMeasures{
        "requests", "reads", "writes", "written_bytes"};
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    KVSTORE_CO_TRY(KeyFilter filter, filter_of(*call, 300'000));
    filter.keyspace = filter.keyspace.empty() ? "default" : filter.keyspace;
    HeatQuery query{.steps = TimeSteps::before(
                        filter.until_ms, filter.until_ms - filter.from_ms, KeyHistory::kStepMs),
                    .keyspace = filter.keyspace,
                    .bounds = {}};
    KVSTORE_CO_TRY(query.measure, choice_of<HeatMeasure>(call->fields(), "measure", kMeasures));
    query.bounds = co_await find_bounds(call, monitor, std::move(filter));
    const auto answers = co_await monitor->ask<HeatCounts>(Question::kHeat, query);
    json::array rows;
    for (std::size_t at = 0; at <= query.bounds.size(); ++at) {
        std::vector<std::uint64_t> counts(query.steps.count);
        for (const auto& entry : answers.entries) {
            if (at < entry.answer.size() && entry.answer[at].size() == counts.size()) {
                std::ranges::transform(counts, entry.answer[at], counts.begin(), std::plus());
            }
        }
        json::object row{{"counts", json::value_from(counts)}};
        http::put_bytes(row, "start", at > 0 ? query.bounds[at - 1] : Bytes());
        rows.push_back(std::move(row));
    }
    co_return json::object{{"from_ms", query.steps.from_ms},
                           {"step_ms", query.steps.step_ms},
                           {"rows", std::move(rows)},
                           {"missing", json::value_from(answers.missing)}};
}

Reply list_slow_requests(Call* call) {
    using access::SlowRequest;
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    KVSTORE_CO_TRY(const KeyFilter filter, filter_of(*call, UINT64_MAX));
    const auto answers =
        co_await monitor->ask<std::vector<SlowRequest>>(Question::kSlowRequests, filter);
    std::vector<std::pair<const SlowRequest*, const std::string*>> all;
    for (const auto& entry : answers.entries) {
        for (const SlowRequest& request : entry.answer) {
            all.emplace_back(&request, &entry.name);
        }
    }
    std::ranges::sort(all, std::greater(), [](const auto& each) { return each.first->ended_us; });
    const std::uint64_t limit = call->fields().number("limit").value_or(100);
    json::array requests;
    for (auto each = all.begin(); each != all.end() && requests.size() < limit; ++each) {
        const SlowRequest& request = *each->first;
        json::object item{{"at_ms", request.ended_us / 1000},
                          {"duration_us", request.duration_us},
                          {"node", *each->second},
                          {"operation", request.operation},
                          {"keyspace", request.keyspace},
                          {"user", request.user},
                          {"trace_id", request.trace_id},
                          {"pipelined", request.pipelined}};
        if (!request.has_key ||
            put_key(*call, filter, request.keyspace, {request.key, request.is_truncated}, item)) {
            requests.push_back(std::move(item));
        }
    }
    co_return json::object{{"requests", std::move(requests)},
                           {"missing", json::value_from(answers.missing)}};
}

}  // namespace

std::vector<Operation> activity_operations() {
    constexpr Field kKeyspace{"keyspace", kText, "only this keyspace", kQuery};
    constexpr Field kWindow = window_field(KeyHistory::kWindowMsMax);
    constexpr Field kUntil{"until_ms", kNumber, "the end of the window [now]", kQuery};
    constexpr Field kFrom{"from", kText, "the first key", kQuery};
    constexpr Field kTo{"to", kText, "the end of the keys, exclusive", kQuery};
    // clang-format off
    return {
        {.name = "listHotKeys", .permission = kObserve, .handler = list_hot_keys,
         .route = "GET /v1/activity/hot", .help = "List the keys with the most requests",
         .fields = {kKeyspace, kWindow, kUntil, kFrom, kTo}, .http = kOwnNames},
        {.name = "showHeat", .permission = kObserve, .handler = show_heat,
         .route = "GET /v1/activity/heat", .help = "Show the requests by key range and time",
         .fields = {{"keyspace", kText, "the keyspace [default]", kQuery}, kWindow,
                    {"measure", kText, "requests, reads, writes or written_bytes", kQuery}},
         .http = kOwnNames},
        {.name = "listSlowRequests", .permission = kObserve, .handler = list_slow_requests,
         .route = "GET /v1/activity/slow", .help = "List the requests that took 50 ms or more",
         .fields = {kKeyspace, kWindow, kUntil, kFrom, kTo,
                    {.name = "limit", .type = kNumber, .help = "how many to return [100]",
                     .place = kQuery, .min = 1, .max = Monitor::kSlowRequestsMax}},
         .http = kOwnNames},
    };
    // clang-format on
}

}  // namespace kvstore::admin
