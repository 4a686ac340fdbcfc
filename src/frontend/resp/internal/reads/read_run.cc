#include "frontend/resp/internal/reads/read_run.h"

#include <algorithm>
#include <array>
#include <forward_list>
#include <utility>

#include "base/assert.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/runs.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/program_route.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/field_timers.h"
#include "redis/command_table.h"

namespace kvstore::resp {
namespace {

// The replies with such values are collected, and appended to the output in one piece.
constexpr std::size_t kShortValueBytesMax = 1024;
// Of the replies that a run writes before it is their turn.
constexpr std::size_t kBufferedReplyBytesMax = 64U << 10U;
// A read of several collections with larger headers runs as a program.
constexpr std::size_t kCopiedHeaderBytesMax = 1U << 20U;
// A read that returns more does not become a program, whose reply is copied more often.
constexpr std::size_t kProgramValueBytesMax = 64U << 10U;

bool is_short_string(const redis::LoadedRecord& record) {
    return record && record->kind == mvcc::ValueKind::kString &&
           record->value.size() <= kShortValueBytesMax;
}

// A read of key names gets no header.
bool may_have_pages(const redis::LoadedRecord& record) {
    return record && record->kind != mvcc::ValueKind::kString &&
           (record->value.empty() || mvcc::pages_id_of(*record) != 0);
}

bool reads_only_first_key(const Request& request) {
    return request.spec->keys.first == 1 && has_one_key(request);
}

Arguments keys_of_request(const Request& request) {
    return reads_only_first_key(request) ? Arguments(request.first + 1, 1)
                                         : keys_of_read(*request.spec, request.arguments());
}

// Stores the keys of the first reads that have one key each and need the same permission.
// Returns: how many; at most kv::kRunKeysMax.
std::size_t collect_keys(Requests requests, ByteView* keys) {
    const Request* next = requests.data();
    const Request* const end = next + std::min(requests.size(), kv::kRunKeysMax);
    const Permission permission = next->spec->permission;
    while (next != end && reads_only_first_key(*next) && next->spec->permission == permission) {
        const Request model = *next;
        do {
            *keys++ = first_key(*next++);
        } while (next != end && is_alike(*next, model));
    }
    return static_cast<std::size_t>(next - requests.data());
}

// These two make pointers into `from` point into its copy `to`.
void rebase(std::span<ByteView> views, const char* from, const char* to) {
    for (ByteView& view : views) {
        view = {to + (view.data() - from), view.size()};
    }
}

void rebase(std::span<Request> requests, const ByteView* from, const ByteView* to) {
    for (Request& request : requests) {
        request.first = to + (request.first - from);
    }
}

// Appends `added` to `items`, and updates `users`, of which the last `new_count` point into `added`.
template <typename Item, typename User>
void append_and_rebase(std::vector<Item>& items,
                       std::span<const Item> added,
                       std::span<User> users,
                       std::size_t new_count) {
    const std::size_t size = items.size();
    if (size + added.size() > items.capacity()) {
        std::vector<Item> larger;
        larger.reserve((2 * size) + added.size());
        larger.assign(items.begin(), items.end());
        rebase(users.first(users.size() - new_count), items.data(), larger.data());
        items.swap(larger);
    }
    items.insert(items.end(), added.begin(), added.end());
    rebase(users.last(new_count), added.data(), items.data() + size);
}

}  // namespace

Arguments keys_of_read(const CommandSpec& spec, Arguments arguments) {
    const redis::KeyPositions positions(spec, arguments);
    const std::size_t count = positions.count();
    if (count == 0) {
        return {};
    }
    KVSTORE_ASSERT(positions.at(count - 1) - positions.at(0) == count - 1);
    return arguments.subspan(positions.at(0), count);
}

bool is_batched_read(const CommandSpec& spec, Arguments arguments) {
    if (spec.kind != CommandKind::kRead || spec.has(kFlagBlocks | kFlagOtherKeys)) {
        return false;
    }
    if (!spec.subcommands.empty() && (!redis::subcommand_error(spec, arguments).empty() ||
                                      redis::subcommand_has(spec, arguments, kFlagAwaits))) {
        return false;
    }
    return spec.keys.first == 1 || !keys_of_read(spec, arguments).empty();
}

kv::ReadOptions read_options_of(Session& session) {
    return {.account = &session.account(),
            .values_bytes_max = session.hub().budget().bytes_max(),
            .always_uses_session = session.allows_stale_reads()};
}

// ---- requests ----

std::size_t ReadRun::byte_count() const {
    return (requests_.capacity() * sizeof(Request)) + (arguments_.capacity() * sizeof(ByteView)) +
           bytes_.capacity() + (refusals_.capacity() * sizeof(Refusal)) + batch_.held_bytes();
}

void ReadRun::append(Requests requests) {
    const Arguments arguments(requests.front().first,
                              requests.back().first + requests.back().count);
    requests_.insert(requests_.end(), requests.begin(), requests.end());
    append_and_rebase(arguments_, arguments, std::span(requests_), requests.size());
    append_and_rebase(bytes_, bytes_of(requests), std::span(arguments_), arguments.size());
    pending_ = requests_;
}

void ReadRun::keep() {
    if (requests_.empty()) {
        append(pending_);
    }
    if (!batch_.is_waiting() && !batch_.is_done()) {
        batch_.keep();
    }
}

void ReadRun::clear() {
    batch_.clear();
    pending_ = {};
    refusals_.clear();
    if (!requests_.empty()) {
        requests_.clear();
        arguments_.clear();
        bytes_.clear();
    }
}

// ---- keys ----

void ReadRun::start(Session& session, const kv::CallContext& context, kv::ReadWaiter& waiter) {
    session_ = &session;
    waiter_ = &waiter;
    began_ = session.hub().env().clock.now();
    refusals_.clear();
    session.hub().access().begin_reads(
        batch_, context, session.keyspace(), read_options_of(session));
    ByteView* const keys = session.hub().scratch_read_keys().data();
    const Request* const end = pending_.data() + pending_.size();
    for (const Request* next = pending_.data(); next != end;) {
        const std::size_t count = collect_keys({next, end}, keys);
        const std::size_t added =
            count > 0 ? batch_.add_each({keys, count}, next->spec->read_verb()) : 0;
        if (added == 0) {
            add_whole({next++, end});
        }
        next += added;
    }
    std::ranges::reverse(refusals_);
}

bool ReadRun::is_audited(const Request& request) const {
    const Arguments keys = keys_of_request(request);
    access::Access& access = session_->hub().access();
    return access.is_guarded() && access.authorizer().count_unaudited(session_->reads(),
                                                                      request.spec->read_verb(),
                                                                      *session_->keyspace(),
                                                                      keys) < keys.size();
}

// Adds the first read, which has several keys, is audited, or is refused.
[[gnu::noinline]] void ReadRun::add_whole(Requests rest) {
    const CommandSpec& spec = *rest.front().spec;
    const Arguments keys = keys_of_request(rest.front());
    // A program writes its own audit records, so a read that became one later would have two.
    if (spec.has(kFlagProgram) && is_audited(rest.front()) &&
        session_->hub().access().check_programs(*session_->keyspace(), {}).ok()) {
        refusals_.push_back({.pending_count = rest.size(), .why = {}});
    } else if (Status added = batch_.add_together(keys, spec.read_verb()); !added.ok()) {
        refusals_.push_back({.pending_count = rest.size(), .why = std::move(added)});
    }
}

void ReadRun::prefetch() {
    if (!batch_.is_done()) {
        static_cast<void>(batch_.peek(waiter_));
    }
}

void ReadRun::catch_up() {
    batch_.catch_up();
}

// ---- replies ----

std::size_t ReadRun::count_before_refusal() const {
    return pending_.size() - (refusals_.empty() ? 0 : refusals_.back().pending_count);
}

void ReadRun::skip_first() {
    if (count_before_refusal() == 0) {
        refusals_.pop_back();
    } else {
        batch_.advance(keys_of_request(pending_.front()).size());
    }
    pending_ = pending_.subspan(1);
}

[[gnu::noinline]] void ReadRun::fail_first(ReplyWriter& reply, const Status& why) {
    reply.status(why);
    ++session_->hub().statistics_of(*pending_.front().spec).failed_calls;
    skip_first();
}

bool ReadRun::has_room(Target& target) const {
    return session_->takes_replies() &&
           (!target.is_buffered || target.reply.bytes().size() < kBufferedReplyBytesMax);
}

// A command on strings of one shard can run as a program too, unless the batch has audited it.
bool ReadRun::may_become_program(Records records) const {
    const Request& request = pending_.front();
    if (request.spec->has(kFlagProgram)) {
        return true;
    }
    const kv::KeyspaceShard& shard = *batch_.keyspace()->shard_of(batch_.key(0));
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < records.size(); ++i) {
        if (!shard.is_in_range(batch_.key(i))) {
            return false;
        }
        bytes += records[i] ? records[i]->value.size() : 0;
    }
    Hub& hub = session_->hub();
    const std::size_t value_count = returned_value_count(*request.spec, request.arguments());
    // The values may have grown by the time that the program runs.
    const bool fits = records.size() == 1 || (values_fit_program(hub, value_count) &&
                                              keys_fit_program(hub, records.size()));
    return fits && (value_count == 0 || bytes <= kProgramValueBytesMax) &&
           !reads_local_state(*request.spec) && !is_audited(request);
}

// A program reads a later state than the batch does. So the paged collections of its shard are read
// by programs from then on, and other keys wait for those. Without a replica here, each such wait
// would be a round trip, so those keys are read by programs too. The same holds behind a slow program.
// Returns: kDone if the first read may be answered from `records`.
[[gnu::noinline]] ReadRun::Stop ReadRun::check_order(const Target& target, Records records) const {
    const kv::Keyspace& keyspace = *batch_.keyspace();
    Stop stop = Stop::kDone;
    for (std::size_t i = 0; i < records.size() && !keyspace.is_dropped(); ++i) {
        const kv::KeyspaceShard& shard = *keyspace.shard_of(batch_.key(i));
        if (!target.programs->contains(shard.id())) {
            continue;
        }
        const bool is_wait_long =
            !shard.group().has_replica() || target.programs->takes_followers();
        const bool prefers_program =
            may_have_pages(records[i]) || (target.is_buffered && is_wait_long);
        if (prefers_program && may_become_program(records)) {
            return Stop::kProgram;
        }
        stop = target.is_buffered ? Stop::kPaused : stop;
    }
    return stop;
}

bool ReadRun::call_handler(Target& target, const Request& request, Records records) {
    const CommandSpec& spec = *request.spec;
    // The batch may have read the keyspace that replaced it, in which the handler finds no pages.
    if (spec.has(kFlagProgram) && session_->keyspace()->is_dropped()) [[unlikely]] {
        return false;
    }
    Bytes& output = target.reply.bytes();
    const std::size_t mark = output.size();
    Call call(session_->hub().executor(), *session_, spec, request.arguments(), target.reply);
    call.use_loaded(records, began_);
    const Outcome outcome = call.run();
    if (outcome != Outcome::kReplied) {
        KVSTORE_ASSERT(outcome == Outcome::kMustWait && spec.has(kFlagProgram));  // for its pages
        output.resize(mark);
        return false;
    }
    session_->hub().count_if_failed(spec, output, mark);
    return true;
}

// `IsCache` is no argument, so that other keyspaces do not test it for each key.
template <bool IsCache>
[[gnu::always_inline]] inline ReadRun::Stop ReadRun::answer_each(Target& target, Records records) {
    static const CommandSpec* const kGet = session_->hub().commands().find("get");
    KVSTORE_ASSERT(records.size() <= kv::kRunKeysMax);
    Session& session = *session_;
    Hub& hub = session.hub();
    const redis::AccessTimes::Recorder accesses =
        hub.accesses().recorder(session.client().last_used_ms, hub.env().cores.self().value());
    // NOLINTNEXTLINE(*-member-init): written before it is read
    std::array<char, kv::kRunKeysMax*(kShortValueBytesMax + redis::kBulkOverheadMax)> replies;
    char* end = replies.data();
    const auto flush = [&output = target.reply.bytes(), &replies](const char* until) {
        if (until != replies.data()) {
            output.append(replies.data(), static_cast<std::size_t>(until - replies.data()));
        }
    };
    const CommandSpec* const get = session.client().is_no_touch ? nullptr : kGet;
    const Request* next = pending_.data();
    std::size_t hits = 0;
    Stop stop = Stop::kDone;
    for (const redis::LoadedRecord& record : records) {
        const Request& request = *next++;
        // The commonest read of all is answered without the call of its handler.
        if (request.spec == get && is_short_string(record)) {
            end = redis::store_bulk(end, record->value);
            accesses.note(first_key(request));
            if constexpr (IsCache) {
                hub.access().note_cache_read(*session.keyspace(), first_key(request));
            }
            ++hits;
            continue;
        }
        flush(std::exchange(end, replies.data()));
        // Looking up its pages ends the views of the later records.
        const bool reads_pages = request.spec->has(kFlagProgram) && may_have_pages(record);
        const bool may_meet_deadline = !reads_pages || mvcc::field_deadline_of(*record) != 0;
        if (!call_handler(target, request, {&record, 1})) {
            stop = may_meet_deadline ? Stop::kSlowProgram : Stop::kProgram;
            --next;
            break;
        }
        if (reads_pages || !has_room(target)) {
            break;
        }
    }
    flush(end);
    hub.statistics().hits += hits;
    const auto done = static_cast<std::size_t>(next - pending_.data());
    batch_.advance(done);
    pending_ = pending_.subspan(done);
    return stop;
}

[[gnu::noinline]] bool ReadRun::answer_together(Target& target, Records records) {
    const Request& request = pending_.front();
    std::vector<redis::LoadedRecord> copies;
    std::forward_list<Bytes> headers;
    // Looking up a page ends the views of all records.
    if (request.spec->has(kFlagProgram) && std::ranges::any_of(records, may_have_pages)) {
        std::size_t bytes = 0;
        for (const redis::LoadedRecord& record : records) {
            bytes += sizeof(record) + (record ? record->value.size() : 0);
            if (bytes > kCopiedHeaderBytesMax) {
                return false;
            }
            if (redis::LoadedRecord& copy = copies.emplace_back(record)) {
                copy->value = headers.emplace_front(copy->value);
            }
        }
        records = copies;
    }
    if (!call_handler(target, request, records)) {
        return false;
    }
    batch_.advance(records.size());
    pending_ = pending_.subspan(1);
    return true;
}

ReadRun::Stop ReadRun::answer(Target target) {
    KVSTORE_ASSERT(!pending_.empty());
    for (bool is_first = true; !pending_.empty(); is_first = false) {
        if (!is_first && !has_room(target)) {
            return Stop::kPaused;
        }
        const std::size_t count_max = count_before_refusal();
        if (count_max == 0) [[unlikely]] {
            if (refusals_.back().why.ok()) {
                return Stop::kProgram;
            }
            fail_first(target.reply, refusals_.back().why);
            continue;
        }
        const kv::ReadResults results = batch_.peek(waiter_);
        if (results.must_wait()) {
            return Stop::kWaiting;
        }
        if (results.error != nullptr) [[unlikely]] {
            fail_first(target.reply, *results.error);
            continue;
        }
        const std::size_t key_count = keys_of_request(pending_.front()).size();
        Records records = results.records.first(
            key_count > 1 ? key_count : std::min(results.key_count, count_max));
        if (target.programs != nullptr) [[unlikely]] {
            records = records.first(key_count);
            if (const Stop stop = check_order(target, records); stop != Stop::kDone) {
                return stop;
            }
        }
        Stop stop = Stop::kDone;
        if (key_count > 1) {
            stop = answer_together(target, records) ? Stop::kDone : Stop::kProgram;
        } else if (session_->keyspace()->has_cache_policy()) [[unlikely]] {
            stop = answer_each<true>(target, records);
        } else {
            stop = answer_each<false>(target, records);
        }
        if (stop != Stop::kDone) {
            return stop;
        }
    }
    return Stop::kDone;
}

}  // namespace kvstore::resp
