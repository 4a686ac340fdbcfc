// The Watch service. One coroutine answers the requests of a stream in their order, since clients
// match responses by it. Another gives the watches their turns.
#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "env/timer.h"
#include "frontend/etcd/internal/methods.h"
#include "frontend/etcd/internal/request_queue.h"
#include "frontend/etcd/internal/watch_response.h"

namespace kvstore::etcd {
namespace {

constexpr std::int64_t kAllWatches = -1;
constexpr std::size_t kWatchesMax = 100'000;  // of one stream
constexpr std::size_t kWatchMemoryBytes = 1024;
// A turn ends behind the revision that passes it.
constexpr std::size_t kTurnBytes = 256U << 10U;
constexpr std::size_t kTurnsAtOnceMax = 1024;
constexpr Duration kNotifyInterval = std::chrono::seconds(5);
// How long a progress request may hold events back. etcd too gives no answer while a watch is behind.
constexpr Duration kProgressTimeout = std::chrono::seconds(1);
// How long a new watch waits for a leader before it does without.
constexpr Duration kConfirmTimeout = std::chrono::seconds(2);
constexpr Duration kReopenPause = std::chrono::milliseconds(100);

KeyRange watched_range(const pb::WatchCreateRequest& request) {
    return range_of(request.key().empty() ? ByteView("\0", 1) : request.key(), request.range_end());
}

// Lifetime  In the frame of its call.
class WatchStream {
public:
    // With an error in `login`, watches are refused until a login succeeds.
    WatchStream(Call& call, Status login)
        : call_(call),
          exchange_(call.exchange()),
          login_(std::move(login)),
          requests_(call),
          has_room_(call.env().scheduler),
          progress_ended_(call.env().scheduler),
          progress_timer_(call.env().clock),
          answering_(call.env().scheduler),
          metrics_(call.shared().calls) {
        metrics_.watch_streams.add(1);
    }
    WatchStream(const WatchStream&) = delete;
    WatchStream& operator=(const WatchStream&) = delete;
    ~WatchStream() {
        metrics_.watch_streams.add(-1);
        metrics_.watchers.add(-std::ssize(watches_));
    }

    Done serve() {
        answering_.spawn(answer_all());
        const Status served = co_await give_turns();
        is_ending_ = true;
        has_room_.set();
        end_progress();
        co_await requests_.stop();
        co_await answering_.close();
        co_return served;
    }

private:
    struct Entry {
        pb::WatchCreateRequest request;  // with the id that it got
        Revision read_floor;             // when it was created
        Revision known;                  // the shard has it
        std::unique_ptr<kv::Watch> watch;
        // It takes nothing more until the progress request ends.
        bool is_at_goal = false;
        // One at a time, so that a client that does not read gets no backlog.
        bool has_mark = false;
        bool is_behind_clear = false;  // it has passed a delete of all keys
        bool is_queued = false;
        bool has_sent = false;  // since the last progress notification was due
    };
    using EntryPtr = std::shared_ptr<Entry>;

    // Adjacent progress requests that are not answered yet. No later event is sent meanwhile.
    struct Progress {
        Revision goal;
        std::size_t request_count = 0;
        std::size_t behind_count = 0;
    };

    // ---- requests ----

    async::Task<void> answer_all() {
        requests_end_ = co_await answer_until_end();
        exchange_.nudge();
    }

    Done answer_until_end() {
        while (!is_ending_) {
            KVSTORE_CO_TRY(std::vector<pb::WatchRequest> requests, co_await requests_.take());
            if (requests.empty() || is_ending_) {
                break;
            }
            has_room_.reset();
            exchange_.nudge();
            co_await has_room_;
            if (!login_.ok()) {
                login_ = co_await call_.begin(Need::kKeyspace);
            }
            // It is newer than all of these requests.
            Result<kv::ReplicaStatus> status = kv::ReplicaStatus();
            bool is_confirmed = true;
            if (!login_.ok()) {
                status = login_;
            } else if (!std::ranges::all_of(requests, &pb::WatchRequest::has_cancel_request)) {
                status = co_await load_start(&is_confirmed);
            }
            for (auto next = requests.begin(); next != requests.end() && !is_ending_;) {
                const auto other = std::find_if_not(
                    next, requests.end(), std::mem_fn(&pb::WatchRequest::has_progress_request));
                if (other == next) {
                    KVSTORE_CO_TRY_OK(co_await answer(&*next++, &status));
                    continue;
                }
                const auto count = static_cast<std::size_t>(other - std::exchange(next, other));
                if (status.ok() && is_confirmed) {
                    begin_progress(status->revision, count);
                    co_await progress_ended_;
                    co_await async::next_turn(call_.env().scheduler);
                }
            }
        }
        co_return Status();
    }

    // Without a leader, watches begin at what this node has, as in etcd. `is_confirmed` is then
    // cleared, because a progress response must cover every acknowledged write.
    async::Task<Result<kv::ReplicaStatus>> load_start(bool* is_confirmed) {
        if (call_.requires_leader()) {
            co_return co_await call_.load_status(kv::Consistency::kLinearizable);
        }
        kv::CallContext brief = call_.context();
        brief.deadline = call_.deadline_within(kConfirmTimeout);
        auto confirmed = co_await call_.shared().keyspace.load_status(brief, call_.keyspace());
        if (confirmed.ok()) {
            co_return confirmed;
        }
        *is_confirmed = false;
        for (;;) {
            auto local = co_await call_.load_status(kv::Consistency::kEventual);
            if (!kv::is_outage(local.status()) || is_ending_) {
                co_return local;
            }
            co_await call_.env().clock.sleep(kReopenPause);
        }
    }

    Done answer(pb::WatchRequest* request, const Result<kv::ReplicaStatus>* status) {
        if (request->has_cancel_request()) {
            if (const auto found = watches_.find(request->cancel_request().watch_id());
                found != watches_.end()) {
                end(found->second, pb::WatchResponse());
            }
        } else if (request->has_create_request()) {
            Status created = status->status();
            if (created.ok()) {
                created = co_await create(std::move(*request->mutable_create_request()), &**status);
            }
            co_return created.ok() ? Status() : refuse(created);
        }
        co_return Status();
    }

    // Errors: kInternal with etcd's reason; those of Access::open_watch().
    Done create(pb::WatchCreateRequest request, const kv::ReplicaStatus* status) {
        const KeyRange range = watched_range(request);
        if (request.start_revision() < 0) {
            co_return Status(Code::kInternal,
                             "etcdserver: mvcc: required revision has been compacted");
        }
        KVSTORE_CO_TRY_OK(call_.check(Verb::kRead, range));
        if (is_empty(range)) {
            co_return Status(Code::kInternal, "mvcc: watcher range is empty");
        }
        KVSTORE_CO_TRY_OK(choose_id(request));
        const Revision start = request.start_revision() > 0 ? revision_of(request.start_revision())
                                                            : status->revision.next();
        const auto entry = std::make_shared<Entry>(Entry{.request = std::move(request),
                                                         .read_floor = status->read_floor,
                                                         .known = status->revision,
                                                         .watch = nullptr});
        KVSTORE_CO_TRY_OK(co_await open(entry, Revision(start.value() - 1)));
        metrics_.watchers.add(watches_.emplace(entry->request.watch_id(), entry).second ? 1 : 0);
        held_bytes_ += memory_of(*entry);
        exchange_.keep(held_bytes_);
        pb::WatchResponse created;
        created.set_created(true);
        send(entry->request.watch_id(), status->revision, created);
        if (const Revision oldest = std::max(status->read_floor, status->compacted.next());
            start < oldest) {
            end_as_compacted(entry, oldest);
        } else {
            enqueue(entry);
        }
        co_return Status();
    }

    // Gives the entry a new watch, unless the client cancels it meanwhile.
    // Errors: those of Access::open_watch().
    Done open(EntryPtr entry, Revision after) {
        const bool had_watch = entry->watch != nullptr;
        KeyRange range = watched_range(entry->request);
        kv::WatchRequest wanted{.from = std::move(range.from),
                                .to = std::move(range.to),
                                .after = after,
                                .known = entry->known,
                                .previous = entry->request.prev_kv() ? mvcc::Previous::kInclude
                                                                     : mvcc::Previous::kOmit};
        Callback<void()> on_ready = [this, weak = std::weak_ptr(entry)] {
            enqueue(weak.lock());
        };
        KVSTORE_CO_TRY(
            std::unique_ptr<kv::Watch> watch,
            co_await call_.access().open_watch(
                call_.context(), call_.keyspace(), std::move(wanted), std::move(on_ready)));
        if (!had_watch || entry->watch != nullptr) {
            entry->watch = std::move(watch);
            entry->has_mark = false;
        }
        co_return Status();
    }

    Status choose_id(pb::WatchCreateRequest& request) {
        if (watches_.size() >= kWatchesMax) {
            return {Code::kInternal, "a stream has at most 100,000 watches; open another stream"};
        }
        if (request.watch_id() != 0) {
            return watches_.contains(request.watch_id())
                       ? Status(Code::kInternal,
                                "mvcc: duplicate watch ID provided on the WatchStream")
                       : Status();
        }
        while (watches_.contains(next_id_)) {
            ++next_id_;
        }
        request.set_watch_id(next_id_++);
        return {};
    }

    // Returns: `why`, if it must end the stream instead.
    Status refuse(const Status& why) {
        const bool is_of_login =
            why.code() == Code::kUnauthenticated || why.code() == Code::kPermissionDenied;
        if (!is_of_login && why.code() != Code::kInternal) {
            return why;
        }
        pb::WatchResponse refusal;
        refusal.set_created(true);
        refusal.set_canceled(true);
        refusal.set_cancel_reason(is_of_login ? reason_of(call_.end_of(why))
                                              : std::string(why.message()));
        send(kAllWatches, login_.ok() ? std::nullopt : std::optional(Revision()), refusal);
        return {};
    }

    // ---- progress ----

    void begin_progress(Revision newest, std::size_t request_count) {
        const Revision goal = std::max(newest, last_sent_);
        const auto starts_later = [goal](const auto& each) {
            return each.second->request.start_revision() > number_of(goal);
        };
        if (watches_.empty() || std::ranges::any_of(watches_, starts_later)) {
            progress_ended_.set();
            return;
        }
        progress_ended_.reset();
        progress_ = {.goal = goal, .request_count = request_count, .behind_count = watches_.size()};
        ++progress_number_;
        for (const auto& [id, entry] : watches_) {
            mark_goal(*entry);
            enqueue(entry);
        }
        progress_timer_.start(call_.env().clock.now() + kProgressTimeout,
                              [this] { end_progress(); });
    }

    void mark_goal(Entry& entry) {
        if (progress_ && !std::exchange(entry.has_mark, true)) {
            entry.watch->add_mark(
                {.keyspace = call_.shard(),
                 .places = {{.shard = call_.shard(), .revision = progress_->goal}}},
                progress_number_);
        }
    }

    // Requires: all its events up to the goal are sent.
    void note_reached(Entry& entry) {
        if (progress_ && !std::exchange(entry.is_at_goal, true) && --progress_->behind_count == 0) {
            for (std::size_t i = 0; i < progress_->request_count; ++i) {
                send(kAllWatches, progress_->goal, pb::WatchResponse());
            }
            end_progress();
        }
    }

    void end_progress() {
        progress_.reset();
        progress_timer_.cancel();
        progress_ended_.set();
        for (const auto& [id, entry] : watches_) {
            if (std::exchange(entry->is_at_goal, false)) {
                enqueue(entry);
            }
        }
    }

    void notify_quiet_watches() {
        for (const auto& [id, entry] : watches_) {
            const bool was_quiet =
                !std::exchange(entry->has_sent, false) && !entry->is_queued && !entry->is_at_goal;
            if (was_quiet && entry->request.progress_notify()) {
                if (const Revision passed = passed_by(*entry);
                    number_of(passed) >= entry->request.start_revision()) {
                    send(id, passed, pb::WatchResponse());
                }
            }
        }
    }

    // ---- events ----

    // `entry` may be null.
    void enqueue(const EntryPtr& entry) {
        if (entry != nullptr && !std::exchange(entry->is_queued, true)) {
            ready_.push_back(entry);
            exchange_.nudge();
        }
    }

    Done give_turns() {
        env::Clock& clock = call_.env().clock;
        MonotonicTime notify_at = clock.now() + kNotifyInterval;
        while (!requests_end_ || (requests_end_->ok() && !watches_.empty())) {
            KVSTORE_CO_TRY_OK(co_await exchange_.wait_for_room());
            has_room_.set();
            KVSTORE_CO_TRY_OK(login_.ok() ? call_.check_keyspace() : Status());
            if (clock.now() >= notify_at) {
                notify_quiet_watches();
                notify_at = clock.now() + kNotifyInterval;
            }
            if (ready_.empty()) {
                KVSTORE_CO_TRY_OK(co_await exchange_.pause(notify_at - clock.now()));
                continue;
            }
            for (std::size_t left = std::min(ready_.size(), kTurnsAtOnceMax); left > 0; --left) {
                KVSTORE_CO_TRY_OK(co_await exchange_.wait_for_room());
                const EntryPtr entry = ready_.front().lock();
                ready_.pop_front();
                const Status taken =
                    entry != nullptr && entry->watch != nullptr ? give_turn(entry) : Status();
                if (!taken.ok()) {
                    KVSTORE_CO_TRY_OK(co_await end_failed(entry, taken));
                }
            }
            if (!ready_.empty()) {
                co_await async::next_turn(call_.env().scheduler);
            }
        }
        co_return *requests_end_;
    }

    // Errors: those of Watch::take(); kCompacted also for a delete of all keys, which names none.
    Status give_turn(const EntryPtr& entry) {
        entry->is_queued = false;
        if (entry->is_at_goal) {
            return {};
        }
        EventResponse response(call_, entry->request, entry->read_floor);
        kv::WatchBatch batch;
        bool has_reached = false;
        Result<bool> taken = true;
        while (!has_reached && response.seen_bytes() < kTurnBytes) {
            taken = entry->watch->take(batch);
            if (!taken.ok() || !*taken) {
                break;
            }
            if (batch.mark) {
                entry->has_mark = false;
                has_reached = progress_ && batch.mark == progress_number_;
                if (!has_reached) {
                    mark_goal(*entry);
                }
            } else if (std::ranges::count(
                           batch.events, mvcc::Change::Kind::kClear, &kv::WatchEvent::kind) > 0) {
                entry->is_behind_clear = true;
                taken = Status(Code::kCompacted, "all keys were deleted");
                break;
            } else {
                response.add(batch);
            }
        }
        if (const Revision sent = response.send(); sent != Revision()) {
            last_sent_ = std::max(last_sent_, sent);
            entry->has_sent = true;
        }
        KVSTORE_TRY_OK(taken.status());
        if (has_reached) {
            note_reached(*entry);
        } else if (*taken) {
            enqueue(entry);
        }
        return {};
    }

    // Returns: an error if the whole stream must end.
    Done end_failed(EntryPtr entry, Status why) {
        if (why.code() == Code::kPermissionDenied) {
            pb::WatchResponse refusal;
            refusal.set_cancel_reason(reason_of(call_.end_of(why)));
            end(entry, std::move(refusal));
            co_return Status();
        }
        KVSTORE_CO_TRY_OK(call_.check_keyspace());
        if (why.code() == Code::kUnavailable && !call_.requires_leader()) {
            co_return co_await reopen(std::move(entry));
        }
        if (why.code() != Code::kCompacted && why.code() != Code::kUnauthenticated) {
            call_.note_outage();
        }
        if (why.code() != Code::kCompacted) {
            // Clients resume their watches after UNAVAILABLE, and log in again for that.
            co_return Status(Code::kUnavailable, std::string(why.message()));
        }
        const Revision failed =
            entry->is_behind_clear ? passed_by(*entry) : passed_by(*entry).next();
        KVSTORE_CO_TRY(const kv::ReplicaStatus status,
                       co_await call_.load_status(kv::Consistency::kEventual));
        end_as_compacted(entry,
                         std::max({failed.next(), status.read_floor, status.retained.next()}));
        co_return Status();
    }

    // A watch of kv gives up after ten seconds without a leader. Its successor waits on.
    Done reopen(EntryPtr entry) {
        const Revision passed = passed_by(*entry);
        // A watch that begins in the future has passed revisions that do not exist.
        if (number_of(passed) >= entry->request.start_revision()) {
            entry->known = std::max(entry->known, passed);
        }
        const Status opened = co_await open(entry, passed);
        if (!opened.ok()) {
            co_return Status(Code::kUnavailable, std::string(opened.message()));
        }
        if (entry->watch != nullptr) {
            mark_goal(*entry);
            enqueue(entry);
        }
        co_return Status();
    }

    // `oldest` is the first revision from which a watch would work.
    void end_as_compacted(const EntryPtr& entry, Revision oldest) {
        pb::WatchResponse response;
        response.set_compact_revision(number_of(oldest));
        end(entry, std::move(response));
    }

    // Does nothing for a watch that has ended.
    // NOLINTNEXTLINE(*-value-param): it erases the caller's pointer
    void end(EntryPtr entry, pb::WatchResponse response) {
        if (std::exchange(entry->watch, nullptr) == nullptr) {
            return;
        }
        response.set_canceled(true);
        send(entry->request.watch_id(),
             response.compact_revision() != 0 ? std::optional(Revision()) : std::nullopt,
             response);
        metrics_.watchers.add(watches_.erase(entry->request.watch_id()) > 0 ? -1 : 0);
        held_bytes_ -= memory_of(*entry);
        exchange_.keep(held_bytes_);
        note_reached(*entry);
        exchange_.nudge();
    }

    // Nullopt: the newest revision that this node knows.
    void send(std::int64_t id, std::optional<Revision> revision, pb::WatchResponse response) {
        revision ? call_.put_header(*revision, *response.mutable_header())
                 : call_.put_header(*response.mutable_header());
        response.set_watch_id(id);
        exchange_.write(response.SerializeAsString());
    }

    [[nodiscard]] static Revision passed_by(const Entry& entry) {
        return entry.watch->position().places.at(0).revision;
    }
    // The bounds are in the request, in the check of permissions and in the watch.
    [[nodiscard]] static std::size_t memory_of(const Entry& entry) {
        return kWatchMemoryBytes + (3 * entry.request.ByteSizeLong());
    }

    Call& call_;
    http::Exchange& exchange_;
    Status login_;
    std::map<std::int64_t, EntryPtr> watches_;
    std::deque<std::weak_ptr<Entry>> ready_;
    std::int64_t next_id_ = 0;
    std::size_t held_bytes_ = 0;
    Revision last_sent_;  // of any event

    RequestQueue<pb::WatchRequest> requests_;
    std::optional<Status> requests_end_;
    async::Event has_room_;  // for responses; only give_turns() may wait on the exchange
    bool is_ending_ = false;

    std::optional<Progress> progress_;
    std::uint64_t progress_number_ = 0;
    async::Event progress_ended_;
    env::Timer progress_timer_;
    async::Gate answering_;
    CallMetrics& metrics_;
};

}  // namespace

// Clients expect a failed login in the response to a watch, and not as the end of the stream.
Done watch(Call* call) {
    Status begun;
    if (!call->try_begin(Need::kKeyspace)) {
        begun = co_await call->begin(Need::kKeyspace);
    }
    if (!begun.ok() && begun.code() != Code::kUnauthenticated &&
        begun.code() != Code::kPermissionDenied) {
        co_return begun;
    }
    WatchStream stream(*call, std::move(begun));
    co_return co_await stream.serve();
}

}  // namespace kvstore::etcd
