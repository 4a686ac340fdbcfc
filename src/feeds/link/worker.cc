#include "feeds/link/worker.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "env/retry.h"
#include "feeds/deliver/feed_actions.h"
#include "feeds/link/link_rows.h"
#include "feeds/link/ordered_copy.h"
#include "feeds/link/pumps.h"
#include "feeds/link/two_way_check.h"

namespace kvstore::feeds {
namespace {

using Kind = Request::Kind;
using Stage = LinkOwner::Stage;

constexpr Duration kRoundInterval = std::chrono::seconds(1);
constexpr Duration kQuietInterval = std::chrono::minutes(1);
constexpr env::RetryPolicy kLinkRetries{.pause_first = std::chrono::milliseconds(200),
                                        .pause_max = std::chrono::seconds(5)};

Status fell_behind_status(const std::string& whose) {
    return {Code::kCompacted, "the changes of " + whose + " are no longer held"};
}

// One attempt to run a link, from the stage that its row has.
//
// Both sites store a token, which each round replaces:
//   1. this site stores the next token. It has merged everything up to the pull's position by then
//   2. the remote site stores that token, and that position
//   3. this site stores the token as confirmed, and the push's position from before step 2
// So a site that is set back to an earlier state has another token than its peer expects.
class Session {
public:
    Session(Shared& shared, std::string name, env::Worker& outer)
        : shared_(shared),
          name_(std::move(name)),
          id_(shared.env().entropy.next()),
          signal_(shared.env()),
          outer_(outer, [this] { stop_.request_stop(); }),
          listener_(stop_, [this] { signal_.notify(); }) {}

    // Returns: ok if the link is to be started again at once, or has stopped.
    async::Task<Status> run();
    // Stores why run() has ended, and what follows from that.
    async::Task<void> store_end(Status why);
    [[nodiscard]] bool has_run() const { return has_run_; }

private:
    using Edit = Callback<Status(LinkRecord& link, LinkOwner& owner, metadata::Transaction& rows)>;

    [[nodiscard]] LinkOwner& owner() { return *link_.owner; }  // NOLINT(*-optional-access)
    [[nodiscard]] std::uint64_t token_after(std::uint64_t token) const {
        return (((token >> 32U) + 1) << 32U) | (shared_.env().entropy.next() >> 32U);
    }
    [[nodiscard]] bool should_be_ordered() const {
        return link_.definition.direction != Direction::kBoth &&
               link_.peer_level >= mvcc::kOrderedLinkLevel;
    }
    async::Task<Status> start();
    async::Task<Status> save(Edit edit);
    // Steps 2 and 3 of a round. `edit` is stored with the confirmed token.
    async::Task<Status> sync(Kind kind, const Progress* pulled, Edit edit);
    async::Task<Status> check_remote_strings();
    async::Task<Status> add_remote_side();
    async::Task<Status> admit_two_way();
    async::Task<Status> begin_rejoin_here();
    async::Task<Status> send_unsent();
    async::Task<Status> start_copy();
    async::Task<Status> exchange_changes();
    async::Task<Status> run_round(Progress* pushed, Progress* pulled);
    async::Task<void> run_rounds(PumpContext* context, Progress* pushed, Progress* pulled);
    Status store_push(metadata::Transaction& rows, LinkOwner& owner, const Progress& pushed);

    Shared& shared_;
    const std::string name_;
    const std::uint64_t id_;
    env::Worker stop_{shared_.env()};
    env::Signal signal_;
    env::Worker::StopListener outer_;
    env::Worker::StopListener listener_;
    LinkRecord link_;  // as last stored; it has an owner once start() has succeeded
    std::unique_ptr<RemoteSite> remote_;
    Progress pulled_before_;  // as it was when the next token was stored
    bool was_restored_ = false;
    bool has_run_ = false;
};

async::Task<Status> Session::save(Edit edit) {
    LinkRecord changed;
    metadata::Edit of_rows = [&](metadata::Transaction& rows) -> Status {
        KVSTORE_TRY(changed, rows.load<LinkRecord>(name_));
        if (!changed.owner || changed.owner->worker != id_) {
            return state_conflict("the link has been changed, or has a newer worker");
        }
        KVSTORE_TRY_OK(edit(changed, *changed.owner, rows));
        rows.store(changed);
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await shared_.rows.change(std::move(of_rows)));
    link_ = std::move(changed);
    co_return Status();
}

async::Task<Status> Session::start() {
    Callback<Status(LinkRecord&)> claim = [this](LinkRecord& link) {
        if (!link.owner || link.owner->is_paused || link.owner->needs_rejoin()) {
            return state_conflict("the link has been stopped");
        }
        link.owner->worker = id_;
        if (link.owner->next_token == 0) {
            link.owner->next_token = token_after(link.token);
        }
        return Status();
    };
    KVSTORE_CO_TRY(link_, co_await shared_.rows.update(name_, std::move(claim)));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_link_keyspace(&shared_.kv, link_.definition.keyspace));
    if (origin_of(shared_.kv, *keyspace) != link_.origin) {
        was_restored_ = true;
        co_return replaced_keyspace_status();
    }
    KVSTORE_CO_TRY(remote_, co_await RemoteSite::open(&shared_, &link_, &stop_));
    co_return Status();
}

async::Task<Status> Session::sync(Kind kind, const Progress* pulled, Edit edit) {
    Request request = remote_->request(kind);
    request.token = link_.token;
    request.next_token = owner().next_token;
    request.is_reset = owner().is_reset;
    request.is_ordered = kind == Kind::kStartCopy && should_be_ordered();
    request.epoch = pulled_before_.epoch;
    request.position = pulled_before_.position;
    KVSTORE_CO_TRY(const Reply reply, co_await remote_->call(&request));
    if (reply.verdict >= Reply::Verdict::kOwnerRestored) {
        was_restored_ = true;
        co_return Status(
            Code::kConflict,
            reply.verdict == Reply::Verdict::kOwnerRestored
                ? "this site was set back to an earlier state, or a copy of it runs "
                  "elsewhere"
                : "site '" + link_.peer + "' was restored or set back, or has dropped the link");
    }
    const bool has_stored_pull = !pulled_before_.position.empty();
    const bool was_copying = pulled_before_.is_copying;
    pulled_before_ = pulled != nullptr ? *pulled : Progress();
    Edit confirm = [&](LinkRecord& link, LinkOwner& stored, metadata::Transaction& rows) {
        link.token = request.next_token;
        link.peer_level = reply.level;
        link.contact_ms = shared_.kv.now_ms();
        stored.next_token = token_after(link.token);
        stored.is_reset = false;
        stored.is_pulling_copy = has_stored_pull ? was_copying : stored.is_pulling_copy;
        return edit(link, stored, rows);
    };
    KVSTORE_CO_TRY_OK(co_await save(std::move(confirm)));
    if (owner().stage == Stage::kRunning && link_.is_ordered != should_be_ordered()) {
        co_return Status(
            Code::kCompacted,
            "the cluster version of a site has changed, so the link copies its prefix again");
    }
    // Before the copy starts, the remote site has no feed.
    co_return reply.verdict == Reply::Verdict::kFeedLost&& owner().stage == Stage::kRunning
        ? fell_behind_status("site '" + link_.peer + "'")
        : Status();
}

// ---- the stages of a rejoin ----

async::Task<Status> Session::check_remote_strings() {
    const Result<Reply> reply = co_await check_remote_site(remote_.get());
    // Version 0.3.0 refuses to check a link that it has. kBeginRejoin reports a real conflict.
    const Code code = reply.status().code();
    co_return code == Code::kAlreadyExists || code == Code::kTooLarge ? Status() : reply.status();
}

// Errors: kWrongType: the remote site has a collection, and its side of the link is removed again.
async::Task<Status> Session::add_remote_side() {
    // Another worker must repeat the search if this one stops.
    Edit keep_reset = [was_reset = owner().is_reset](LinkRecord& /*link*/,
                                                     LinkOwner& stored,
                                                     metadata::Transaction& /*rows*/) {
        stored.is_reset = was_reset;
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await sync(Kind::kBeginRejoin, /*pulled=*/nullptr, std::move(keep_reset)));
    Status checked = co_await check_remote_strings();
    if (checked.code() == Code::kWrongType) {
        const Request leave = remote_->request(Kind::kLeave);
        const Result<Reply> left = co_await remote_->call(&leave);
        KVSTORE_CO_TRY_OK(left.status().code() == Code::kNotFound ? Status() : left.status());
    }
    co_return checked;
}

// A client can create a collection until its shard has the link's rules. So the search is repeated
// after that, and before any key is copied. A new link that fails it is removed.
async::Task<Status> Session::admit_two_way() {
    // A two-way link gets `replaces` when its first rejoin has begun.
    const bool is_new = !owner().replaces;
    if (link_.definition.direction != Direction::kBoth || (!is_new && !owner().is_reset)) {
        co_return Status();
    }
    // A reset also adds the link to a remote site that has dropped it.
    auto first =
        is_new ? check_local_strings(&shared_, link_.definition, &stop_) : check_remote_strings();
    Status checked = co_await std::move(first);
    if (checked.ok()) {
        checked = co_await add_remote_side();
    }
    if (is_new && checked.code() == Code::kWrongType) {
        // This fails if the name belongs to another link by now.
        Edit store = [&checked](
                         LinkRecord& /*link*/, LinkOwner& stored, metadata::Transaction& /*rows*/) {
            stored.failure = checked;
            return Status();
        };
        KVSTORE_CO_TRY_OK(co_await save(std::move(store)));
        log_error("removing a new two-way link, because its prefix has a collection",
                  {{"link", name_}});
        KVSTORE_CO_TRY_OK(co_await remove_link(&shared_, name_));
    }
    co_return checked;
}

async::Task<Status> Session::begin_rejoin_here() {
    kv::Kv& kv = shared_.kv;
    const LinkDefinition definition = link_.definition;
    KVSTORE_CO_TRY_OK(co_await apply_rules(&shared_, definition.keyspace));
    KVSTORE_CO_TRY_OK(co_await admit_two_way());
    KVSTORE_CO_TRY(const FeedPosition position,
                   co_await start_position(&kv, feed_of(definition), Start::kCopy));
    const std::optional<RangeRevisions> exchanged = revisions_at(kv, position);
    KVSTORE_CO_TRY_OK(exchanged ? Status() : without_move(mvcc::moved_status()));
    // A client may have written before the range became read-only.
    if (!owner().replaces) {
        KVSTORE_CO_TRY_OK(co_await check_target_is_empty(
            &shared_, kv.keyspaces().find(definition.keyspace), link_));
    }
    // The remote site may take longer to respond than the history keeps the snapshot by itself.
    Edit pin = [&](LinkRecord& link, LinkOwner& /*stored*/, metadata::Transaction& rows) {
        restart_feed(rows, link.feed_name(), feed_of(definition), position);
        return Status();
    };
    if (definition.sends()) {
        KVSTORE_CO_TRY_OK(co_await save(std::move(pin)));
    }
    Edit begin = [&](LinkRecord& link, LinkOwner& stored, metadata::Transaction& /*rows*/) {
        link.exchanged = exchanged.value_or(RangeRevisions());
        stored.replaces = true;
        stored.failure = {};
        stored.stage =
            definition.direction == Direction::kBoth ? Stage::kSendUnsent : Stage::kStartCopy;
        return Status();
    };
    co_return co_await sync(Kind::kBeginRejoin, /*pulled=*/nullptr, std::move(begin));
}

Status Session::store_push(metadata::Transaction& rows, LinkOwner& owner, const Progress& pushed) {
    if (pushed.position.empty()) {
        return {};
    }
    KVSTORE_TRY(FeedRecord feed, rows.load<FeedRecord>(link_.feed_name()));
    KVSTORE_TRY_OK(acknowledge(feed, pushed.epoch, pushed.position));
    rows.store(feed);
    KVSTORE_TRY(const FeedPosition position, FeedPosition::parse(pushed.position));
    if (!position.copy_from) {
        owner.sent = revisions_at(shared_.kv, position).value_or(owner.sent);
    }
    return {};
}

async::Task<void> push_copy(PushPump* pump, env::Signal* signal, bool* is_done) {
    co_await pump->run(/*ends_with_copy=*/true);
    *is_done = true;
    signal->notify();
}

async::Task<Status> Session::send_unsent() {
    const LinkRecord link = link_;
    PumpContext context{
        .shared = shared_, .link = link, .remote = *remote_, .stop = stop_, .on_progress = signal_};
    PushPump pump(context);
    KVSTORE_CO_TRY_OK(co_await pump.open());
    async::Gate pumps(shared_.env().scheduler);
    bool is_done = false;
    pumps.spawn(push_copy(&pump, &signal_, &is_done));
    for (bool was_done = false; !was_done && !stop_.is_stopping();) {
        const MonotonicTime until = shared_.env().clock.now() + kRoundInterval;
        while (!is_done && shared_.env().clock.now() < until) {
            co_await signal_.wait(until - shared_.env().clock.now());
        }
        was_done = is_done;
        const Progress pushed = pump.progress;
        const bool is_whole = was_done && !stop_.is_stopping();
        Edit store = [&](LinkRecord& /*link*/, LinkOwner& stored, metadata::Transaction& rows) {
            stored.stage = is_whole ? Stage::kStartCopy : stored.stage;
            stored.failure = pushed.waits;
            return store_push(rows, stored, pushed);
        };
        const Status saved = co_await sync(Kind::kSync, /*pulled=*/nullptr, std::move(store));
        if (!saved.ok()) {
            context.fail(saved);
        }
    }
    co_await pumps.close();
    co_return context.failure;
}

async::Task<Status> Session::start_copy() {
    Edit started = [is_ordered = should_be_ordered()](
                       LinkRecord& link, LinkOwner& stored, metadata::Transaction& rows) {
        set_ordered(rows, link, is_ordered);
        stored.stage = Stage::kRunning;
        stored.is_pulling_copy = link.definition.receives();
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await sync(Kind::kStartCopy, /*pulled=*/nullptr, std::move(started)));
    if (link_.definition.sends()) {
        co_return Status();
    }
    co_return co_await apply_rules(&shared_, link_.definition.keyspace);
}

// ---- a running link ----

async::Task<Status> Session::run_round(Progress* pushed, Progress* pulled) {
    const Progress push_now = *pushed;
    pushed->position.clear();
    const LinkDefinition& definition = link_.definition;
    const bool is_synced = (push_now.has_caught_up || !definition.sends()) &&
                           (pulled->has_caught_up || !definition.receives());
    const Status waits = pushed->waits.ok() ? pulled->waits : pushed->waits;
    Edit store = [&](LinkRecord& /*link*/, LinkOwner& stored, metadata::Transaction& rows) {
        stored.synced_serial = is_synced ? stored.serial : stored.synced_serial;
        stored.is_pulling_copy = stored.is_pulling_copy && !is_synced;
        stored.failure = waits;
        return store_push(rows, stored, push_now);
    };
    KVSTORE_CO_TRY_OK(co_await sync(Kind::kSync, pulled, std::move(store)));
    if (pulled->position == pulled_before_.position) {
        pulled->position.clear();
    }
    has_run_ = true;
    co_return Status();
}

async::Task<void> Session::run_rounds(PumpContext* context, Progress* pushed, Progress* pulled) {
    env::Clock& clock = shared_.env().clock;
    const LinkDefinition definition = link_.definition;
    for (MonotonicTime called_at = clock.now(); !stop_.is_stopping();) {
        const bool has_synced = owner().synced_serial != owner().serial &&
                                (pushed->has_caught_up || !definition.sends()) &&
                                (pulled->has_caught_up || !definition.receives());
        const bool has_news = !pushed->position.empty() || !pulled->position.empty() ||
                              !pulled_before_.position.empty() ||
                              owner().failure.ok() != (pushed->waits.ok() && pulled->waits.ok());
        const MonotonicTime due = called_at + (has_news ? kRoundInterval : kQuietInterval);
        if (!has_synced && clock.now() < due) {
            co_await signal_.wait(due - clock.now());
            continue;
        }
        called_at = clock.now();
        Status done;
        if (has_synced || has_news) {
            done = co_await run_round(pushed, pulled);
            // The pumps decide by the level which stamps they send.
            if (done.ok() && link_.peer_level != context->link.peer_level) {
                done = {Code::kUnavailable, "the cluster version of a site has changed"};
            }
        } else {
            // It proposes no new token, so neither site has to write.
            Request ping = remote_->request(Kind::kSync);
            ping.token = ping.next_token = link_.token;
            const Result<Reply> reply = co_await remote_->call(&ping);
            shared_.contacts_ms[name_] = reply.ok() ? shared_.kv.now_ms() : link_.contact_ms;
            done = reply.ok() && (reply->verdict != Reply::Verdict::kOk ||
                                  reply->level != link_.peer_level)
                       ? Status(Code::kUnavailable, "the state of the remote site has changed")
                       : reply.status();
        }
        if (!done.ok()) {
            context->fail(done);
        }
    }
}

async::Task<Status> Session::exchange_changes() {
    // Nothing crosses before both sites are known to be in the state that they had left.
    Edit nothing = [](LinkRecord& /*link*/, LinkOwner& /*owner*/, metadata::Transaction& /*rows*/) {
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await sync(Kind::kSync, /*pulled=*/nullptr, std::move(nothing)));
    const LinkRecord link = link_;
    PumpContext context{
        .shared = shared_, .link = link, .remote = *remote_, .stop = stop_, .on_progress = signal_};
    PushPump pump(context);
    Progress pulled;
    if (link.definition.sends()) {
        KVSTORE_CO_TRY_OK(co_await pump.open());
    }
    async::Gate pumps(shared_.env().scheduler);
    if (link.definition.receives()) {
        std::optional<CopyCursor> cursor;
        if (link.is_ordered) {
            KVSTORE_CO_TRY(
                cursor, co_await read_cursor(&shared_.kv, &link, kv::Consistency::kLinearizable));
        }
        KVSTORE_CO_TRY_OK(co_await remote_->open_pull(std::move(cursor)));
        pumps.spawn(pull(&context, &pulled));
    }
    if (link.definition.sends()) {
        pumps.spawn(pump.run(/*ends_with_copy=*/false));
    }
    co_await run_rounds(&context, &pump.progress, &pulled);
    co_await pumps.close();
    co_return context.failure;
}

async::Task<Status> Session::run() {
    KVSTORE_CO_TRY_OK(co_await start());
    if (owner().stage == Stage::kBeginRejoin) {
        KVSTORE_CO_TRY_OK(co_await begin_rejoin_here());
    }
    if (owner().stage == Stage::kSendUnsent) {
        KVSTORE_CO_TRY_OK(co_await send_unsent());
    }
    if (owner().stage == Stage::kStartCopy) {
        KVSTORE_CO_TRY_OK(co_await start_copy());
    }
    if (owner().stage != Stage::kRunning) {
        co_return Status();
    }
    co_return co_await exchange_changes();
}

// A rejoin may bring back a key that a third site has deleted, so a person decides where there is one.
bool may_rejoin_alone(const metadata::Transaction& rows, const LinkRecord& link) {
    const auto also_writes = [&link](const LinkRecord& other) {
        return other.name != link.name && link.definition.overlaps(other.definition) &&
               other.definition.receives();
    };
    return link.definition.direction != Direction::kBoth ||
           std::ranges::none_of(links_in(rows, link.definition.keyspace), also_writes);
}

async::Task<void> Session::store_end(Status why) {
    const bool has_fallen_behind = why.code() == Code::kCompacted;
    if (!link_.owner ||
        (!was_restored_ && !has_fallen_behind && why.message() == owner().failure.message())) {
        co_return;
    }
    log_warning("a link has stopped", {{"link", name_}, {"reason", without_key(why).message()}});
    Edit store = [&](LinkRecord& link, LinkOwner& stored, metadata::Transaction& rows) {
        stored.failure = why;
        if (was_restored_) {
            stored.stage = Stage::kWasRestored;
        } else if (has_fallen_behind && may_rejoin_alone(rows, link)) {
            begin_rejoin(link);
        } else if (has_fallen_behind) {
            stored.stage = Stage::kFellBehind;
        }
        return Status();
    };
    static_cast<void>(co_await save(std::move(store)));  // the next attempt finds the same
}

}  // namespace

void begin_rejoin(LinkRecord& link) {
    if (link.owner) {
        link.owner->stage = Stage::kBeginRejoin;
        // It still holds while the copy of an earlier rejoin is incomplete.
        link.owner->takes_remote = link.owner->takes_remote && link.owner->is_pulling_copy;
        link.takes_local = link.takes_local && link.owner->is_pulling_copy;
        ++link.rejoin_count;
    }
}

async::Task<void> run_link(Shared* shared, std::string name, env::Worker* stop) {
    std::optional<env::Retry> retry;
    while (!stop->is_stopping()) {
        Session session(*shared, name, *stop);
        const Status ended = co_await session.run();
        if (!retry || session.has_run()) {
            retry.emplace(shared->env(), kLinkRetries);
        }
        if (!ended.ok() && !stop->is_stopping()) {
            co_await session.store_end(ended);
        }
        co_await stop->sleep(retry->take_pause().value_or(kLinkRetries.pause_max));
    }
}

}  // namespace kvstore::feeds
