#include "admin/monitor/monitor.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <iterator>
#include <map>

namespace kvstore::admin {
namespace {

constexpr std::size_t kLogBytesMax = 64U << 10U;

template <typename Query, typename Function>
Result<Bytes> answer_with(ByteView bytes, Function function) {
    KVSTORE_TRY(const Query query, decode_fields<Query>(bytes, "the request"));
    return encode_fields(function(query));
}

}  // namespace

Monitor::Monitor(Recorder::Parts parts,
                 cluster::AllNodes& all_nodes,
                 Callback<std::string()> readiness)
    : services_(parts.services),
      registry_(parts.registry),
      all_nodes_(all_nodes),
      readiness_(std::move(readiness)),
      recorder_(parts, std::bind_front(&Monitor::share, this)) {}

void Monitor::start() {
    recorder_.start();
    all_nodes_.serve(cluster::Subject::kMonitoring,
                     [this](NodeId from, ByteView request) { return respond(from, request); });
}

async::Task<void> Monitor::stop() {
    co_await all_nodes_.stop_serving(cluster::Subject::kMonitoring);
    co_await recorder_.stop();
}

// ---- asking ----

async::Task<cluster::AllNodesResult> Monitor::call(Question question,
                                                   Bytes query,
                                                   Duration timeout) {
    query.insert(query.begin(), static_cast<char>(question));
    const async::Deadline deadline = services_.kv.deadline_after(timeout);
    cluster::AllNodesResult result = co_await all_nodes_.call(
        &services_.kv.env(), cluster::Subject::kMonitoring, std::move(query), deadline);
    std::ranges::sort(result.responses, {}, &cluster::AllNodesResult::Response::node);
    co_return result;
}

std::string Monitor::name_of(NodeId node) const {
    return node == services_.kv.self() ? services_.node.node_id
                                       : name_of_node(*services_.kv.view(), node);
}

// This node is always listed, also if it has no record or has been removed.
std::vector<MemberHealth> Monitor::list_members() const {
    kv::Kv& kv = services_.kv;
    std::vector<MemberHealth> members;
    for (const cluster::NodeRecord& node : kv.view()->metadata.nodes) {
        if (cluster::is_member(node.state) || node.id == kv.self()) {
            members.push_back({.record = node});
        }
    }
    if (kv.view()->metadata.find_node(kv.self()) == nullptr) {
        cluster::NodeRecord& own = members.emplace_back().record;
        own.id = kv.self();
        own.name = services_.node.node_id;
        own.state = cluster::NodeState::kActive;
        own.http_address = services_.node.http_address;
        own.resp_address = services_.node.resp_address;
    }
    std::ranges::sort(members, {}, [](const MemberHealth& member) { return member.record.id; });
    return members;
}

async::Task<std::shared_ptr<const ClusterHealth>> Monitor::health() {
    kv::Kv& kv = services_.kv;
    const MonotonicTime asked_at = kv.env().clock.now();
    if (health_ != nullptr && asked_at - health_asked_at_ < kTimeout) {
        co_return health_;
    }
    const bool can_ask_others = cluster::can_call_all_nodes(*kv.view());
    auto answers = co_await ask<NodeHealth>(Question::kHealth, NoFields());
    const kv::NodeJudge* const judge = kv.options().cluster.judge;
    std::vector<MemberHealth> members = list_members();
    for (MemberHealth& member : members) {
        const NodeId id = member.record.id;
        const auto found =
            std::ranges::find(answers.entries, id, &NodeAnswers<NodeHealth>::Entry::id);
        if (found != answers.entries.end()) {
            member.report = std::move(found->answer);
        } else if (id == kv.self()) {
            member.report = examine();
        } else if (judge != nullptr && !judge->is_usable(id)) {
            member.liveness = cluster::Liveness::kDead;
        } else if (can_ask_others) {
            member.liveness = cluster::Liveness::kSuspected;
        }
    }
    health_ = std::make_shared<const ClusterHealth>(
        assess_cluster(kv.view(), std::move(members), kv.self()));
    health_asked_at_ = asked_at;
    co_return health_;
}

void Monitor::share(std::uint64_t time_ms, const SeriesValues& values) {
    kv::Kv& kv = services_.kv;
    if (kv.view()->level() < kSeriesCopiesLevel) {
        return;
    }
    const kv::NodeJudge* const judge = kv.options().cluster.judge;
    std::vector<NodeId> reachable;
    for (const cluster::NodeRecord& node : kv.view()->metadata.nodes) {
        if (judge != nullptr && cluster::is_member(node.state) && judge->is_usable(node.id)) {
            reachable.push_back(node.id);
        }
    }
    const Bytes request =
        static_cast<char>(Question::kKeepSample) + encode_fields(SeriesSample::of(time_ms, values));
    for (const NodeId holder : choose_copy_holders(kv.self(), std::move(reachable))) {
        all_nodes_.send(holder, cluster::Subject::kMonitoring, request);
    }
}

async::Task<NodeAnswers<SeriesTable>> Monitor::load_series(SeriesQuery query) {
    if (services_.kv.view()->level() < kSeriesCopiesLevel) {
        co_return co_await ask<SeriesTable>(Question::kSeries, std::move(query));
    }
    auto answers = co_await ask<std::vector<NodeTable>>(Question::kAllSeries, std::move(query));
    std::map<NodeId, SeriesTable> tables;
    for (const bool takes_own : {true, false}) {
        for (const auto& entry : answers.entries) {
            for (const NodeTable& each : entry.answer) {
                if ((each.node == entry.id) == takes_own) {
                    fill_gaps(tables[each.node], each.table);
                }
            }
        }
    }
    NodeAnswers<SeriesTable> merged{.entries = {}, .missing = std::move(answers.missing)};
    for (const MemberHealth& member : list_members()) {
        if (const auto found = tables.find(member.record.id); found != tables.end()) {
            merged.entries.push_back({.id = found->first,
                                      .name = name_of(found->first),
                                      .answer = std::move(found->second)});
        }
    }
    co_return merged;
}

// ---- answering ----

// An empty response is unreadable, so the caller counts this node as missing.
async::Task<Bytes> Monitor::respond(NodeId from, ByteView request) {
    if (request.empty()) {
        co_return Bytes();
    }
    Result<Bytes> response =
        co_await answer(from, static_cast<Question>(request.front()), request.substr(1));
    co_return response.ok() ? *std::move(response) : Bytes();
}

async::Task<Result<Bytes>> Monitor::answer(NodeId from, Question question, ByteView query) {
    using std::bind_front;
    const KeyHistory* const keys = &recorder_.keys();
    switch (question) {
        case Question::kHealth: co_return encode_fields(examine());
        case Question::kSeries:
            co_return answer_with<SeriesQuery>(query,
                                               bind_front(&SeriesStore::read, &recorder_.series()));
        case Question::kAllSeries:
            co_return answer_with<SeriesQuery>(query, bind_front(&Monitor::read_all_series, this));
        case Question::kKeepSample: {
            KVSTORE_CO_TRY(const SeriesSample sample,
                           decode_fields<SeriesSample>(query, "the request"));
            copies_.add(from, sample, to_unix_ms(services_.kv.env().clock.wall_now()));
            co_return encode_fields(NoFields());
        }
        case Question::kEvents:
            co_return answer_with<EventsQuery>(query, bind_front(&Monitor::find_events, this));
        case Question::kHotKeys:
            co_return answer_with<KeyFilter>(query, bind_front(&KeyHistory::hot_keys, keys));
        case Question::kBoundCandidates:
            co_return answer_with<KeyFilter>(query,
                                             bind_front(&KeyHistory::bound_candidates, keys));
        case Question::kHeat:
            co_return answer_with<HeatQuery>(query, bind_front(&KeyHistory::heat, keys));
        case Question::kLog:
            co_return answer_with<NodeId>(query, bind_front(&Monitor::find_log, this));
        case Question::kSlowRequests: {
            KVSTORE_CO_TRY(KeyFilter filter, decode_fields<KeyFilter>(query, "the request"));
            co_return co_await find_slow_requests(std::move(filter));
        }
        case Question::kAudit: {
            KVSTORE_CO_TRY(AuditTailQuery tail,
                           decode_fields<AuditTailQuery>(query, "the request"));
            co_return co_await read_audit(std::move(tail));
        }
        case Question::kAuditCheck: co_return co_await check_audit();
        case Question::kTuning: co_return encode_fields(services_.kv.host().memory_forecast());
        case Question::kQueries: {
            KVSTORE_CO_TRY(const ShardId keyspace, decode_fields<ShardId>(query, "the request"));
            const access::QueryLog log = co_await recorder_.query_log(keyspace);
            co_return encode_fields(log);
        }
    }
    co_return Status(Code::kCorruption, "the question is not known");
}

std::vector<NodeTable> Monitor::read_all_series(const SeriesQuery& query) const {
    std::vector<NodeTable> tables = copies_.read(query);
    tables.push_back({.node = services_.kv.self(), .table = recorder_.series().read(query)});
    return tables;
}

NodeHealth Monitor::examine() {
    kv::Kv& kv = services_.kv;
    const NodeFacts& node = services_.node;
    if (services_.inspector != nullptr) {
        services_.inspector->refresh_metrics();
    }
    const NodeCheckup checkup{.name = node.node_id,
                              .readiness = readiness_(),
                              .status = {{"durability", node.durability}},
                              .metrics = registry_.read(kv.env().clock.now())};
    const auto metric = [&checkup](std::string_view name) {
        return static_cast<std::uint64_t>(std::max(0.0, checkup.metric(name)));
    };
    const auto uptime =
        std::chrono::floor<std::chrono::seconds>(kv.env().clock.now() - node.started);
    const WallTime now = kv.env().clock.wall_now();
    return {.version = node.version,
            .uptime_seconds = static_cast<std::uint64_t>(uptime.count()),
            .disk = kv.host().actor().disk(),
            .disk_bytes = metric("kvstore_disk_size_bytes"),
            .disk_free_bytes = metric("kvstore_disk_free_bytes"),
            .memory_bytes = metric("process_resident_memory_bytes"),
            .requests_per_second =
                static_cast<std::uint64_t>(std::llround(recorder_.latest()[Series::kRequests])),
            .symptoms = diagnose_node(checkup, now),
            .job_symptoms = diagnose_jobs(checkup, now),
            .replicas = recorder_.replicas(),
            .damaged = kv.host().actor().damaged_shards()};
}

std::vector<ClusterEvent> Monitor::find_events(const EventsQuery& query) const {
    std::vector<ClusterEvent> found;
    for (const ClusterEvent& event : recorder_.events()) {
        if (event.at_ms >= query.from_ms && found.size() < query.count_max) {
            found.push_back(event);
        }
    }
    return found;
}

async::Task<Bytes> Monitor::find_slow_requests(KeyFilter filter) {
    std::vector<access::SlowRequest> requests = co_await recorder_.slow_requests();
    std::erase_if(requests, [&filter](const access::SlowRequest& request) {
        return !filter.overlaps(request.ended_us / 1000, 1) ||
               !filter.takes_keyspace(request.keyspace) ||
               (filter.has_range() && (!request.has_key || !filter.takes_key(request.key)));
    });
    std::ranges::sort(requests, std::greater(), &access::SlowRequest::ended_us);
    requests.resize(std::min(requests.size(), kSlowRequestsMax));
    co_return encode_fields(requests);
}

std::string Monitor::find_log(NodeId node) const {
    if (node != services_.kv.self() || services_.inspector == nullptr) {
        return "";
    }
    std::string log = services_.inspector->report().log;
    if (log.size() > kLogBytesMax) {
        log.erase(0, log.find('\n', log.size() - kLogBytesMax) + 1);
    }
    return log;
}

async::Task<Bytes> Monitor::read_audit(AuditTailQuery query) const {
    access::Auditor& auditor = services_.policy_sync->auditor();
    AuditTail tail{.line_count = auditor.line_count()};
    const std::uint64_t searched =
        query.user.empty() ? query.count_max : AuditTailQuery::kSearchedLinesMax;
    security::AuditQuery page_query{.after = tail.line_count - std::min(tail.line_count, searched),
                                    .user = std::move(query.user)};
    for (bool has_more = true; has_more;) {
        Result<security::AuditPage> page = co_await auditor.read(page_query);
        if (!page.ok()) {
            tail.error = page.status();
            break;
        }
        std::ranges::move(page->lines, std::back_inserter(tail.lines));
        page_query.after = page->next;
        has_more = page->next != 0;
    }
    std::ranges::reverse(tail.lines);
    tail.lines.resize(std::min<std::size_t>(tail.lines.size(), query.count_max));
    // One line can be as long as a change of all rules.
    constexpr std::size_t kLinesBytesMax = 8U << 20U;
    std::size_t bytes = 0;
    std::erase_if(tail.lines, [&bytes](const std::string& line) {
        bytes += line.size();
        return bytes > kLinesBytesMax;
    });
    co_return encode_fields(tail);
}

async::Task<Bytes> Monitor::check_audit() const {
    const Result<std::uint64_t> checked = co_await services_.policy_sync->auditor().verify();
    const AuditTail tail{.error = checked.status(), .line_count = checked.ok() ? *checked : 0};
    co_return encode_fields(tail);
}

}  // namespace kvstore::admin
