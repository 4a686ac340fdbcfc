#include "storage/wal/log_ports.h"

#include <deque>
#include <string>
#include <utility>

#include "async/scheduler.h"
#include "base/assert.h"
#include "base/atomic.h"
#include "base/containers/id_map.h"
#include "env/on_core.h"
#include "storage/planted_bugs.h"
#include "storage/wal/internal/log.h"
#include "storage/wal/log_items.h"

namespace kvstore::storage {
namespace {

constexpr std::size_t kSpareBatchesMax = 4;
constexpr std::size_t kSpareBatchBytesMax = 1U << 20U;

}  // namespace

// What one core appended in one turn.
struct LogPorts::Batch {
    struct Effect {
        GroupId group;
        std::uint64_t life = 0;  // of the group's client
        Index last;
    };

    std::uint64_t id = 0;  // the port's name for the write
    LogItems items;
    std::vector<Effect> effects;  // one for each group that appended
    std::uint64_t write = 0;      // of the log, which has the last item
};

// Runs on   Its core.
class LogPorts::Port final : public Wal, private async::TurnEndHook {
public:
    Port(env::Env& env, Desk& desk, const Published& log, std::uint64_t buffer_bytes_max)
        : env_(env), desk_(desk), log_(log), buffer_bytes_max_(buffer_bytes_max) {
        filling_->id = 1;
    }

    Status append(WalClient& client, const LogEntry& entry) override {
        KVSTORE_TRY_OK(check_append(entry.data.size(), /*ahead=*/0));
        enter(client, entry.group, entry.index);
        return filling_->items.on_entry(entry);
    }
    Status append_state(WalClient& client, const LogState& state) override {
        KVSTORE_TRY_OK(check_open());
        enter(client, state.group, members_[state.group].last);
        return filling_->items.on_state(state);
    }
    Status append_start(WalClient& client, GroupId group, Term term, Index index) override {
        KVSTORE_TRY_OK(check_open());
        enter(client, group, index);
        return filling_->items.on_start(group, term, index);
    }
    Status drop(GroupId group) override {
        KVSTORE_TRY_OK(check_open());
        members_.erase(group);
        send_soon();
        return filling_->items.on_drop(group);
    }
    void release(GroupId group, Index index) override {
        if (check_open().ok()) {
            send_soon();
            static_cast<void>(filling_->items.on_released(group, index));
        }
    }

    [[nodiscard]] Status check_append(std::size_t bytes, std::size_t ahead) const override;
    [[nodiscard]] std::uint64_t gathering_write() const override { return filling_->id; }
    [[nodiscard]] std::uint64_t durable_write() const override { return durable_write_; }
    [[nodiscard]] bool is_backed_up() const override {
        return log_.is_backed_up || unwritten_bytes() > buffer_bytes_max_;
    }
    [[nodiscard]] bool is_stalled() const override { return log_.is_stalled; }
    async::Task<Status> stop() override;

    // ---- posted by the desk ----
    void on_written(std::unique_ptr<Batch> batch);
    void on_failed(const Status& why);

private:
    struct Member {
        WalClient* client = nullptr;
        std::uint64_t life = 0;  // tells it from an earlier group of its id
        Index last;
        std::uint64_t batch = 0;  // the id of the last one with an effect of it
        std::size_t effect_slot = 0;
    };

    [[nodiscard]] Status check_open() const;
    [[nodiscard]] std::uint64_t unwritten_bytes() const {
        return sent_bytes_ + filling_->items.size();
    }
    void enter(WalClient& client, GroupId group, Index last);
    void send_soon() { env_.scheduler.at_turn_end(*this, Phase::kSubmit); }
    void run_at_turn_end() override;

    env::Env& env_;
    Desk& desk_;
    const Published& log_;
    const std::uint64_t buffer_bytes_max_;
    IdMap<GroupId, Member> members_;
    std::uint64_t next_life_ = 1;
    std::unique_ptr<Batch> filling_ = std::make_unique<Batch>();
    std::vector<std::unique_ptr<Batch>> spare_;
    std::uint64_t sent_bytes_ = 0;  // of batches that have not come back
    std::uint64_t durable_write_ = 0;
    Status failure_;
    bool is_stopping_ = false;
};

// Home's end of one port. To the log it is the client of all the port's groups.
//
// Runs on   The main core.
class LogPorts::Desk final : private WalVisitor, private WalClient {
public:
    Desk(LogPorts& all, env::CoreId core, std::uint64_t buffer_bytes_max)
        : all_(all),
          core_(core),
          port_(all.env_.cores.env_of(core), *this, all.published_, buffer_bytes_max) {}

    [[nodiscard]] Port& port() { return port_; }

    void take(std::unique_ptr<Batch> batch) {
        if (has_failed_) {
            return;
        }
        write_ = 0;
        const Status taken = batch->items.show(*this);
        if (!taken.ok()) {
            fail(taken);
            return;
        }
        batch->write = planted_bug(bugs::kCoreLogAnswersEarly) ? 0 : write_;
        taken_.push_back(std::move(batch));
        all_.publish();
        return_written();
    }

    void return_written() {
        while (!taken_.empty() && taken_.front()->write <= all_.log_.durable_write()) {
            all_.env_.cores.post(core_, [this, batch = std::move(taken_.front())]() mutable {
                port_.on_written(std::move(batch));
            });
            taken_.pop_front();
        }
    }

    void fail(const Status& why) {
        if (!std::exchange(has_failed_, true)) {
            taken_.clear();
            all_.env_.cores.post(
                core_, [this, failure = why.with_unknown_effect()] { port_.on_failed(failure); });
        }
    }

private:
    Status on_entry(const LogEntry& entry) override {
        return noted(all_.log_.append_accepted(*this, entry));
    }
    Status on_state(const LogState& state) override {
        return noted(all_.log_.append_state(*this, state));
    }
    Status on_start(GroupId group, Term term, Index index) override {
        return noted(all_.log_.append_start(*this, group, term, index));
    }
    Status on_drop(GroupId group) override { return noted(all_.log_.drop(group)); }
    Status on_released(GroupId group, Index last) override {
        all_.log_.release(group, last);
        return {};
    }
    Status noted(Status appended) {
        write_ = all_.log_.gathering_write();
        return appended;
    }

    // The watcher is told both, once for all groups.
    void on_durable(Index /*last*/) override {}
    void on_log_failed(const Status& /*why*/) override {}

    LogPorts& all_;
    const env::CoreId core_;
    std::deque<std::unique_ptr<Batch>> taken_;
    std::uint64_t write_ = 0;  // of the last item of the batch that is being taken
    bool has_failed_ = false;
    alignas(64) Port port_;
};

// ---- a port ----

Status LogPorts::Port::check_open() const {
    if (!failure_.ok()) {
        return {Code::kUnavailable, "the log has failed: " + std::string(failure_.message())};
    }
    return is_stopping_ ? Status(Code::kUnavailable, "the log is stopping") : Status();
}

Status LogPorts::Port::check_append(std::size_t bytes, std::size_t ahead) const {
    KVSTORE_TRY_OK(check_open());
    KVSTORE_TRY_OK(Log::check_size(bytes));
    return Log::check_room({.gathered = unwritten_bytes(),
                            .gathered_max = buffer_bytes_max_,
                            .is_stalled = log_.is_stalled,
                            .room = log_.room},
                           unwritten_bytes() + ahead + kEntryHeadBytesMax + bytes);
}

void LogPorts::Port::enter(WalClient& client, GroupId group, Index last) {
    Member& member = members_[group];
    if (member.life == 0) {
        member.life = next_life_++;
    }
    member.client = &client;
    member.last = last;
    if (member.batch != filling_->id) {
        member.batch = filling_->id;
        member.effect_slot = filling_->effects.size();
        filling_->effects.push_back({.group = group, .life = member.life, .last = {}});
        send_soon();
    }
    filling_->effects[member.effect_slot].last = last;
}

void LogPorts::Port::run_at_turn_end() {
    if (filling_->items.size() == 0) {
        return;
    }
    if (spare_.empty()) {
        spare_.push_back(std::make_unique<Batch>());
    }
    std::unique_ptr<Batch> full = std::exchange(filling_, std::move(spare_.back()));
    spare_.pop_back();
    filling_->id = full->id + 1;
    sent_bytes_ += full->items.size();
    env_.cores.post(env::kHomeCore, [desk = &desk_, batch = std::move(full)]() mutable {
        desk->take(std::move(batch));
    });
}

void LogPorts::Port::on_written(std::unique_ptr<Batch> batch) {
    KVSTORE_ASSERT(batch->id == durable_write_ + 1);
    durable_write_ = batch->id;
    sent_bytes_ -= batch->items.size();
    for (const Batch::Effect& effect : batch->effects) {
        const auto member = members_.find(effect.group);
        if (member != members_.end() && member->second.life == effect.life) {
            member->second.client->on_durable(effect.last);
        }
    }
    if (spare_.size() < kSpareBatchesMax && batch->items.size() <= kSpareBatchBytesMax) {
        batch->items.clear();
        batch->effects.clear();
        spare_.push_back(std::move(batch));
    }
}

void LogPorts::Port::on_failed(const Status& why) {
    failure_ = why;
    // A client may drop its group while it is told.
    for (auto at = members_.begin(); at != members_.end();) {
        const GroupId group = at->first;
        at->second.client->on_log_failed(failure_);
        at = members_.upper_bound(group);
    }
}

async::Task<Status> LogPorts::Port::stop() {
    is_stopping_ = true;
    members_.clear();
    run_at_turn_end();
    const auto arrive = [] {
        return true;
    };
    co_await env::call_on_core(&env_, env::kHomeCore, arrive);  // behind the last batch
    co_return failure_;
}

// ---- all ports ----

LogPorts::LogPorts(env::Env& home, HomeWal& log, const WalOptions& options)
    : env_(home), log_(log) {
    for (std::uint32_t core = 1; core < home.cores.count(); ++core) {
        desks_.push_back(
            std::make_unique<Desk>(*this, env::CoreId(core), options.buffer_bytes_max));
    }
    log_.set_watcher(this);
    publish();
    // A log that has failed already tells no watcher.
    if (const Status open = log_.check_append(0, 0); open.code() == Code::kUnavailable) {
        on_log_failed(open);
    }
}

LogPorts::~LogPorts() {
    log_.set_watcher(/*watcher=*/nullptr);
}

Wal& LogPorts::of(env::CoreId core) const {
    if (core == env::kHomeCore) {
        return log_;
    }
    return desks_[core.value() - 1]->port();
}

void LogPorts::on_log_changed() {
    publish();
    for (const std::unique_ptr<Desk>& desk : desks_) {
        desk->return_written();
    }
}

void LogPorts::on_log_failed(const Status& why) {
    for (const std::unique_ptr<Desk>& desk : desks_) {
        desk->fail(why);
    }
}

void LogPorts::publish() {
    store_if_changed(published_.room, log_.room());
    store_if_changed(published_.is_stalled, log_.is_stalled());
    store_if_changed(published_.is_backed_up, log_.is_backed_up());
}

}  // namespace kvstore::storage
