#include "cost_meter.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "env/network.h"
#include "process_counters.h"
#include "redis_protocol/reader.h"
#include "sim/give_up.h"
#include "sim/metered_cluster.h"

namespace kvstore::storm {
namespace {

constexpr std::string_view kHistoryMetric = "kvstore_storage_history_bytes";
constexpr Duration kCommandTimeMax = std::chrono::seconds(60);
// Background work has ended when nothing is logged for this long. By then, every core has also
// reported the size of its history.
constexpr Duration kQuietTime = std::chrono::milliseconds(1'100);

// A flush or the end of old history would be charged to whichever command meets it.
void without_flushes(server::NodeOptions& settings) {
    constexpr std::uint64_t kNeverReached = 4ULL << 30U;
    settings.lsm_memory_bytes = kNeverReached;
    settings.host.cuts = storage::CutOptions::with_cuts_of(kNeverReached);
    settings.host.snapshot_interval = Duration();
    settings.host.wal.segment_bytes = 4U << 20U;
    settings.host.log_segments_max = kNeverReached / settings.host.wal.segment_bytes;
    settings.kv.defaults.history = std::chrono::hours(24);
}

Bytes encode_pipeline(const CostPipeline& pipeline) {
    Bytes bytes;
    for (const CostCommand& command : pipeline) {
        bytes += "*" + std::to_string(command.words.size()) + "\r\n";
        for (const Bytes& word : command.words) {
            bytes += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
        }
    }
    return bytes;
}

// Keeps only how each reply begins, so that a long one adds no cost of the client's.
class ReplyHeads {
public:
    struct Head {
        Bytes error;
        bool is_empty = false;  // null, or an array without items
    };

    // Returns: how many bytes it has used.
    std::size_t read(ByteView input) {
        redis_protocol::Reader reader(input, redis_protocol::kNoLimits);
        std::size_t used = 0;
        for (redis_protocol::Token token; reader.read(token);) {
            used = input.size() - reader.rest().size();
            const std::int64_t items =
                token.type == '*' ? std::max<std::int64_t>(token.number, 0) : 0;
            if (missing_tokens_ == 0) {
                heads_.push_back(
                    {.error = {},
                     .is_empty = token.is_null() || (token.type == '*' && items == 0)});
                missing_tokens_ = 1;
            }
            if (token.type == '-') {
                heads_.back().error = token.text;
            }
            missing_tokens_ += items - 1;
        }
        return used;
    }

    [[nodiscard]] bool has(std::size_t count) const {
        return heads_.size() >= count && missing_tokens_ == 0;
    }
    std::vector<Head> take() { return std::exchange(heads_, {}); }

private:
    std::vector<Head> heads_;
    std::int64_t missing_tokens_ = 0;
};

std::optional<std::string> find_fault(const CostCommand& command, const ReplyHeads::Head& head) {
    if (head.error.empty() != command.must_fail && (!head.is_empty || command.may_be_null)) {
        return std::nullopt;
    }
    std::string text;
    for (std::size_t i = 0; i < std::min<std::size_t>(command.words.size(), 4); ++i) {
        text += command.words[i].substr(0, 40) + " ";
    }
    if (head.error.empty()) {
        return text + (command.must_fail ? "did not fail" : "returned nothing");
    }
    return text + "failed: " + head.error;
}

}  // namespace

class CostMeter::Client {
public:
    explicit Client(MeteredCluster& cluster) {
        const auto deadline = async::Deadline::after(cluster.world().now(), kCommandTimeMax);
        const auto connected = cluster.world().block_on(
            cluster.client(),
            cluster.client().env().network.connect(
                cluster.first_address(), std::make_unique<Handler>(state_), deadline));
        if (!connected.ok()) {
            give_up("cannot connect: " + connected.status().to_string());
        }
        state_->connection = *connected;
    }
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;
    ~Client() {
        if (state_->connection != nullptr) {
            state_->connection->close(env::Connection::CloseMode::kNow);
        }
    }

    void send(const CostPipeline& pipeline) {
        state_->connection->output() += encode_pipeline(pipeline);
        state_->connection->flush_later();
    }
    [[nodiscard]] ReplyHeads& replies() { return state_->replies; }

private:
    // Shared with the handler, which may live longer.
    struct State {
        env::Connection* connection = nullptr;
        ReplyHeads replies;
    };

    class Handler final : public env::ConnectionHandler {
    public:
        explicit Handler(std::shared_ptr<State> state) : state_(std::move(state)) {}
        void on_input(env::Connection& connection) override {
            connection.consume(state_->replies.read(connection.input()));
        }
        void on_closed(env::Connection& /*connection*/, const Status& /*reason*/) override {
            state_->connection = nullptr;
        }

    private:
        std::shared_ptr<State> state_;
    };

    std::shared_ptr<State> state_ = std::make_shared<State>();
};

CostMeter::CostMeter(std::size_t size, const std::vector<std::string>& fill)
    : scale_{.size = size} {
    set_log_level(LogLevel::kOff);
    cluster_ = std::make_shared<MeteredCluster>(MeteredCluster::Options{
        .cores = 2, .shards = 2, .last_node_leads = true, .adjust = without_flushes});
    Client client(*cluster_);
    send(client, {{.words = {"SELECT", "1"}}});
    for (const std::string& line : fill) {
        const bool is_repeated = line.contains(" [ ");
        for (std::size_t round = 0; round < (is_repeated ? kFillRounds : 1); ++round) {
            const CostScale part{.size = size, .first_repeat = round * size / kFillRounds};
            send(client, expand_cost_line(line, part).measured);
        }
    }
    finish_background_work();
}

CostMeter::~CostMeter() {
    sim::internal::bury(std::move(cluster_));
    set_log_level(LogLevel::kInfo);
}

Cost CostMeter::measure(const std::string& line) {
    ++scale_.run;
    const CostScript script = expand_cost_line(line, scale_);
    Client client(*cluster_);
    send(client, {{.words = {"SELECT", "1"}}});
    if (!script.before.empty()) {
        send(client, script.before);
        finish_background_work();
    }

    const std::uint64_t history = cluster_->sum(kHistoryMetric);
    Cost cost = totals();
    reset_memory_peak();
    longest_turn_ = 0;
    send(client, script.measured);
    const std::uint64_t memory = memory_peak();
    for (const auto& [name, total] : totals()) {
        cost[name] = total - cost[name];
    }
    cost["memory"] = memory;
    finish_background_work();
    cost["turn"] = longest_turn_;
    cost["history"] = std::max(cluster_->sum(kHistoryMetric), history) - history;

    if (!script.after.empty()) {
        send(client, script.after);
        finish_background_work();
    }
    return cost;
}

void CostMeter::send(Client& client, const CostPipeline& pipeline) {
    client.send(pipeline);
    work_before_turn_ = work_done();
    const auto is_answered = [&] {
        note_turn();
        return client.replies().has(pipeline.size());
    };
    if (!cluster_->world().run_until(is_answered, kCommandTimeMax)) {
        give_up(pipeline.back().words.front() + " got no reply");
    }
    const std::vector<ReplyHeads::Head> heads = client.replies().take();
    for (std::size_t i = 0; i < pipeline.size(); ++i) {
        if (auto fault = find_fault(pipeline[i], heads[i])) {
            wrong_replies_.insert(*std::move(fault));
        }
    }
    run_for(MeteredCluster::kTrailingTime);
}

void CostMeter::run_for(Duration span) {
    work_before_turn_ = work_done();
    const auto never = [this] {
        note_turn();
        return false;
    };
    cluster_->world().run_until(never, span);
}

void CostMeter::finish_background_work() {
    for (bool is_quiet = false; !is_quiet;) {
        const std::uint64_t entries = cluster_->sum("kvstore_wal_entries_total");
        run_for(kQuietTime);
        is_quiet = cluster_->sum("kvstore_wal_entries_total") == entries;
    }
}

// The world calls its predicate after each event, and a core's turn is one event.
void CostMeter::note_turn() {
    const std::uint64_t work = work_done();
    longest_turn_ = std::max(longest_turn_, work - std::exchange(work_before_turn_, work));
}

Cost CostMeter::totals() {
    return {{"log", cluster_->sum("kvstore_wal_bytes_written_total")},
            {"frames", cluster_->sum("kvstore_rpc_frames_sent_total")},
            {"work", work_done()}};
}

}  // namespace kvstore::storm
