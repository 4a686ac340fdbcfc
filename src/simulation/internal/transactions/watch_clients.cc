#include "simulation/internal/transactions/watch_clients.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "kv/txn/snapshot.h"
#include "kv/watch/watch.h"
#include "simulation/internal/transactions/list_clients.h"

namespace kvstore::simulation::internal::transactions {
namespace {

constexpr Duration kStayMax = std::chrono::seconds(4);
constexpr Duration kWatchRest = std::chrono::milliseconds(100);

// The time of a watcher on one node.
struct Visit {
    Caller* caller = nullptr;
    Watcher* watcher = nullptr;  // null once the client has given it up
    Duration stay{};
    std::uint64_t deliveries_max = 0;
    std::uint32_t mark_count = 0;
    bool ends_at_mark = false;
};

// A key that a transaction changes twice counts as it is in the end.
history::Delivery delivery_of(const kv::WatchBatch& batch) {
    history::Delivery delivery;
    for (const kv::WatchEvent& event : batch.events) {
        std::erase_if(delivery.changes, [&event](const auto& old) { return old.key == event.key; });
        const bool is_put = event.kind == mvcc::Change::Kind::kPut;
        delivery.changes.push_back({.key = Bytes(event.key),
                                    .order = event.record.mod_revision.value(),
                                    .content = is_put ? Bytes(event.record.value) : Bytes()});
    }
    return delivery;
}

// Lifetime  Of one visit. Its node waits for its end before it stops.
// Runs on   The core of its desk.
class Follower {
public:
    Follower(Desk desk, std::shared_ptr<Visit> visit)
        : desk_(std::move(desk)),
          env_(desk_.kv->env()),
          visit_(std::move(visit)),
          woken_(env_.scheduler) {
        ++desk_.member->watch_count;
    }
    Follower(const Follower&) = delete;
    Follower& operator=(const Follower&) = delete;
    ~Follower() { --desk_.member->watch_count; }

    // Returns: whether a mark came.
    async::Task<Result<bool>> follow() {
        KVSTORE_CO_TRY_OK(co_await open());
        const MonotonicTime end = env_.clock.now() + visit_->stay;
        while (goes_on() && visit_->deliveries_max > 0 && env_.clock.now() < end &&
               (!visit_->ends_at_mark || mark_count_ == 0)) {
            if (visit_->mark_count > 0 &&
                (visit_->ends_at_mark || visit_->caller->random().chance(1, 4))) {
                --visit_->mark_count;
                KVSTORE_CO_TRY_OK(co_await ask_for_mark());
                continue;
            }
            KVSTORE_CO_TRY(const bool has_taken, take());
            if (!has_taken) {
                co_await wait();
            }
        }
        co_return mark_count_ > 0;
    }

private:
    [[nodiscard]] bool goes_on() const {
        return visit_->watcher != nullptr && desk_.member->state == Member::State::kUp;
    }

    async::Task<Status> open() {
        if (!goes_on()) {
            co_return Status();
        }
        const Watcher& watcher = *visit_->watcher;
        range_ = {watcher.stream.from, watcher.stream.to};
        kv::WatchRequest request{.from = range_.from, .to = range_.to};
        if (!watcher.position.empty()) {
            KVSTORE_CO_TRY(request.position, kv::Position::parse(watcher.position));
        }
        Callback<void()> on_ready = [this] {
            may_have_more_ = true;
            woken_.set();
        };
        const MonotonicTime called = visit_->caller->stamp();
        KVSTORE_CO_TRY(watch_,
                       co_await desk_.kv->watches().open(
                           desk_.context, desk_.keyspace, request, std::move(on_ready)));
        if (goes_on() && watcher.position.empty()) {
            visit_->watcher->stream.earliest = called;
            visit_->watcher->stream.latest = visit_->caller->stamp();
            visit_->watcher->position = watch_->position().text();
        }
        co_return Status();
    }

    async::Task<Status> ask_for_mark() {
        const MonotonicTime asked = visit_->caller->stamp();
        desk_.context.deadline = async::Deadline::after(env_.clock.now(), std::chrono::seconds(1));
        KVSTORE_CO_TRY(kv::Position goal, co_await snapshot_range(desk_, range_));
        watch_->add_mark(std::move(goal), marks_asked_.size());
        marks_asked_.push_back(asked);
        may_have_more_ = true;
        co_return Status();
    }

    Result<bool> take() {
        const bool was_expected = std::exchange(may_have_more_, false);
        woken_.reset();
        KVSTORE_TRY(const bool has_taken, watch_->take(batch_));
        visit_->watcher->position = watch_->position().text();
        if (!has_taken) {
            return false;
        }
        if (!was_expected) {
            return oddity("a watch had events, but had not signaled that it was ready");
        }
        may_have_more_ = true;
        history::Delivery delivery = delivery_of(batch_);
        if (batch_.mark) {
            if (*batch_.mark != mark_count_ || mark_count_ == marks_asked_.size()) {
                return oddity("a watch sent a progress notification out of order");
            }
            delivery.mark_asked = marks_asked_[mark_count_++];
        }
        visit_->watcher->stream.deliveries.push_back(std::move(delivery));
        --visit_->deliveries_max;
        return true;
    }

    // Until the watch is ready, or it is time to look whether the node stops.
    async::Task<void> wait() {
        const env::TimerId timer =
            env_.clock.start_timer(env_.clock.now() + kWatchRest, [this] { woken_.set(); });
        co_await woken_;
        env_.clock.cancel_timer(timer);
        co_await async::next_turn(env_.scheduler);
    }

    Desk desk_;
    env::Env& env_;
    std::shared_ptr<Visit> visit_;
    KeyRange range_;
    async::Event woken_;
    bool may_have_more_ = true;
    std::vector<MonotonicTime> marks_asked_;
    std::size_t mark_count_ = 0;  // that have come
    kv::WatchBatch batch_;
    std::unique_ptr<kv::Watch> watch_;  // last, since it calls back
};

async::Task<Result<bool>> follow_here(Desk desk, std::shared_ptr<Visit> visit) {
    Follower follower(std::move(desk), std::move(visit));
    co_return co_await follower.follow();
}

}  // namespace

KeyRange WatchClients::draw_range() {
    Random& random = caller_.random();
    if (random.chance(1, 2)) {
        return {};
    }
    const std::uint64_t first = caller_.any_shard();
    const std::uint64_t last = random.between(first, caller_.shards() - 1);
    // At a border of shards, or among the lists.
    return {random.chance(1, 2) ? border_of(first) : key_of(first, Family::kList, 0, 1),
            random.chance(1, 2) ? border_of(last + 1) : key_of(last, Family::kList, 3, 1)};
}

void WatchClients::start(const kv::Position& origin) {
    watchers_.push_back({.stream = {}, .position = origin.text()});
    for (std::uint64_t left = caller_.random().between(1, 2); left > 0; --left) {
        begin_one();
    }
}

void WatchClients::begin_one() {
    const KeyRange range = draw_range();
    watchers_.push_back({.stream = {.from = range.from, .to = range.to}});
    caller_.spawn(watch(&watchers_.back()));
}

async::Task<void> WatchClients::watch(Watcher* watcher) {
    co_await caller_.sleep(caller_.some(Duration(0), std::chrono::seconds(2)));
    if (caller_.random().chance(1, 2)) {
        const Terms terms{.name = "a snapshot"};
        const KeyRange range{watcher->stream.from, watcher->stream.to};
        const auto taken = co_await caller_.call(terms, snapshot_range, range);
        if (taken.result.ok()) {
            watcher->stream.earliest = taken.call.called;
            watcher->stream.latest = taken.call.returned;
            watcher->position = taken.result->text();
        }
    }
    while (!caller_.is_stopping()) {
        if (watcher->is_lost()) {
            co_return begin_one();
        }
        const bool is_fine = co_await visit(watcher, /*ends_at_mark=*/false);
        // One that falls behind meets whole transactions in the history of its shards.
        if (!is_fine || caller_.random().chance(1, 8)) {
            co_await caller_.sleep(caller_.some(kWatchRest, 5 * kWatchRest));
        }
    }
}

async::Task<bool> WatchClients::visit(Watcher* watcher, bool ends_at_mark) {
    Random& random = caller_.random();
    const auto visit = std::make_shared<Visit>();
    visit->caller = &caller_;
    visit->watcher = watcher;
    visit->ends_at_mark = ends_at_mark;
    visit->stay = ends_at_mark ? kStayMax : caller_.some(kWatchRest, kStayMax);
    visit->deliveries_max = ends_at_mark ? ~0ULL : random.between(1, random.chance(1, 2) ? 4 : 40);
    visit->mark_count = ends_at_mark ? 1 : static_cast<std::uint32_t>(random.below(6) / 2);
    const Terms terms{.name = "a watch", .may_be_hasty = false, .stay = visit->stay};
    const auto done = co_await caller_.call(terms, follow_here, visit);
    visit->watcher = nullptr;
    watcher->compacted_count += done.result.status().code() == Code::kCompacted ? 1U : 0U;
    co_return done.result.ok() && (*done.result || !ends_at_mark);
}

async::Task<void> WatchClients::catch_up() {
    for (Watcher& watcher : watchers_) {
        for (bool is_done = false; !is_done && !watcher.is_lost();) {
            is_done = co_await visit(&watcher, /*ends_at_mark=*/true);
            co_await caller_.sleep(kWatchRest);
        }
    }
}

std::uint64_t WatchClients::delivery_count() const {
    std::uint64_t count = 0;
    for (const Watcher& watcher : watchers_) {
        count += watcher.stream.deliveries.size();
    }
    return count;
}

history::CheckReport WatchClients::judge_lists(const std::vector<history::Commit>& commits) const {
    std::vector<history::WatchStream> streams;
    for (const Watcher& watcher : watchers_) {
        for (history::Delivery& delivery : streams.emplace_back(watcher.stream).deliveries) {
            std::erase_if(delivery.changes,
                          [](const auto& change) { return !is_of(Family::kList, change.key); });
            for (history::KeyChange& change : delivery.changes) {
                change.order = parse_list(std::exchange(change.content, Bytes())).size();
            }
        }
    }
    return history::check_watches(commits, streams);
}

history::CheckReport WatchClients::judge_all(const Reply<Values>& end) const {
    if (watchers_.front().is_lost()) {
        return {};
    }
    std::vector<history::Commit> commits;
    Values replayed;
    for (const history::Delivery& delivery : watchers_.front().stream.deliveries) {
        commits.push_back({.latest = end.call.returned, .changes = delivery.changes});
        for (const history::KeyChange& change : delivery.changes) {
            replayed.insert_or_assign(change.key, change.content);
        }
    }
    std::erase_if(replayed, [](const auto& row) { return row.second.empty(); });
    std::vector<history::WatchStream> streams(watchers_.size());
    std::ranges::transform(watchers_, streams.begin(), &Watcher::stream);
    history::CheckReport report = history::check_watches(commits, streams);
    if (const auto [told, stored] = std::ranges::mismatch(replayed, *end.result);
        told != replayed.end() || stored != end.result->end()) {
        const bool is_told_first =
            stored == end.result->end() || (told != replayed.end() && told->first < stored->first);
        report.add(history::Violation{is_told_first ? told->first : stored->first,
                                      "its changes do not lead to what it holds in the end",
                                      {},
                                      {}});
    }
    return report;
}

}  // namespace kvstore::simulation::internal::transactions
