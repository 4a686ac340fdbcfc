// Asks all nodes what they have recorded, and answers that question for this node.
//
// A request is a Question (1 byte) and the fields of its struct (base/fields.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "admin/monitor/recorder.h"
#include "admin/monitor/series_copies.h"
#include "base/callback.h"
#include "base/fields.h"
#include "cluster/all_nodes.h"

namespace kvstore::admin {

// The numbers are sent. A new layout needs a new number.
enum class Question : std::uint8_t {
    kHealth = 1,           // NoFields -> NodeHealth
    kSeries = 2,           // SeriesQuery -> SeriesTable
    kEvents = 3,           // EventsQuery -> ClusterEvents, the newest first
    kHotKeys = 4,          // KeyFilter -> HotKeys
    kBoundCandidates = 5,  // KeyFilter -> keys
    kHeat = 6,             // HeatQuery -> HeatCounts
    kSlowRequests = 7,     // KeyFilter -> SlowRequests, the newest first
    kLog = 8,              // NodeId -> the end of that node's log; empty from the others
    kAudit = 9,            // AuditTailQuery -> AuditTail
    kAuditCheck = 10,      // NoFields -> AuditTail without lines
    kQueries = 11,         // the id of a keyspace, or 0 for all -> access::QueryLog
    kTuning = 12,          // NoFields -> storage::MemoryForecast
    // From kSeriesCopiesLevel on.
    kKeepSample = 13,  // SeriesSample of the sender -> NoFields
    kAllSeries = 14,   // SeriesQuery -> NodeTables: the node's own, and its copies
};

struct NoFields {
    static auto fields(auto& /*it*/) { return field_list(); }
};

struct EventsQuery {
    std::uint64_t from_ms = 0;
    std::uint64_t count_max = 0;

    static auto fields(auto& it) { return field_list(it.from_ms, it.count_max); }
};

struct AuditTailQuery {
    // The lines of one user are looked for among this many.
    static constexpr std::uint64_t kSearchedLinesMax = 10'000;

    std::string user;  // empty: all
    std::uint64_t count_max = 0;

    static auto fields(auto& it) { return field_list(it.user, it.count_max); }
};

struct AuditTail {
    Status error{};
    std::uint64_t line_count = 0;  // of the whole log
    std::vector<std::string> lines{};

    static auto fields(auto& it) { return field_list(it.error, it.line_count, it.lines); }
};

template <typename Answer>
struct NodeAnswers {
    struct Entry {
        NodeId id;
        std::string name;
        Answer answer;
    };
    std::vector<Entry> entries;        // by number
    std::vector<std::string> missing;  // names

    [[nodiscard]] Answer merged() const {
        Answer all;
        for (const Entry& entry : entries) {
            all.merge(entry.answer);
        }
        return all;
    }
};

// It checks no permission.
//
// Lifetime  Owned by the node. stop() after the front ends have stopped, and before the Kv stops.
// Runs on   The main core.
class Monitor {
public:
    static constexpr Duration kTimeout = std::chrono::seconds(1);
    static constexpr std::size_t kSlowRequestsMax = 256;

    // `readiness` returns the text of /readyz?verbose.
    Monitor(Recorder::Parts parts, cluster::AllNodes& all_nodes, Callback<std::string()> readiness);

    void start();
    async::Task<void> stop();

    [[nodiscard]] Recorder& recorder() { return recorder_; }

    // Up to a second old.
    async::Task<std::shared_ptr<const ClusterHealth>> health();

    // Steps that a member has no value for are filled from copies. So a member that is missing may
    // also have an entry.
    async::Task<NodeAnswers<SeriesTable>> load_series(SeriesQuery query);

    // Below cluster version 3, all other nodes are missing.
    template <typename Answer, typename Query>
    async::Task<NodeAnswers<Answer>> ask(Question question,
                                         Query query,
                                         Duration timeout = kTimeout) {
        cluster::AllNodesResult result = co_await call(question, encode_fields(query), timeout);
        NodeAnswers<Answer> answers;
        for (const auto& [node, bytes] : result.responses) {
            if (Result<Answer> answer = decode_fields<Answer>(bytes, "an answer"); answer.ok()) {
                answers.entries.push_back(
                    {.id = node, .name = name_of(node), .answer = *std::move(answer)});
            } else {
                result.missing.push_back(node);
            }
        }
        for (const NodeId node : result.missing) {
            answers.missing.push_back(name_of(node));
        }
        co_return answers;
    }

private:
    // Returns: the responses ordered by node.
    async::Task<cluster::AllNodesResult> call(Question question, Bytes query, Duration timeout);
    [[nodiscard]] std::string name_of(NodeId node) const;
    [[nodiscard]] std::vector<MemberHealth> list_members() const;
    void share(std::uint64_t time_ms, const SeriesValues& values);

    // Errors: kCorruption: the request is unreadable.
    async::Task<Result<Bytes>> answer(NodeId from, Question question, ByteView query);
    async::Task<Bytes> respond(NodeId from, ByteView request);
    [[nodiscard]] std::vector<NodeTable> read_all_series(const SeriesQuery& query) const;
    [[nodiscard]] NodeHealth examine();
    [[nodiscard]] std::vector<ClusterEvent> find_events(const EventsQuery& query) const;
    async::Task<Bytes> find_slow_requests(KeyFilter filter);
    [[nodiscard]] std::string find_log(NodeId node) const;
    async::Task<Bytes> read_audit(AuditTailQuery query) const;
    async::Task<Bytes> check_audit() const;

    const Services& services_;
    metrics::Registry& registry_;
    cluster::AllNodes& all_nodes_;
    Callback<std::string()> readiness_;
    Recorder recorder_;
    SeriesCopies copies_;
    std::shared_ptr<const ClusterHealth> health_;
    MonotonicTime health_asked_at_;
};

}  // namespace kvstore::admin
