// Applies a spooled replication stream to the target, each command exactly once.
//
// A transaction writes the commands together with the offset of the last one, which goes into the
// database's checkpoint key. It watches that key, so of two attempts at most one can commit.
#include <algorithm>
#include <chrono>
#include <span>
#include <utility>

#include "base/parse.h"
#include "cli/redis/import.h"

namespace kvstore::cli::redis {
namespace {

constexpr Duration kReplayIdlePause = std::chrono::milliseconds(20);
constexpr Duration kReplaySaveInterval = std::chrono::seconds(1);

class Replayer {
public:
    Replayer(Import& import, Source& source)
        : import_(import),
          source_(source),
          applied_(import.state_of(source).applied),
          checkpoint_key_(import.checkpoint_key(source)),
          target_(import.env, import.target.server()),
          planner_(applied_),
          saved_(applied_),
          saved_at_(import.env.clock.now()) {}

    async::Task<Status> run() {
        env::Clock& clock = import_.env.clock;
        while (import_.is_running()) {
            const Result<Round> round = planner_.next_round(import_.now_ms());
            KVSTORE_CO_TRY_OK(round.status().with_context(source_.name));
            if (round->end != applied_) {
                KVSTORE_CO_TRY_OK(co_await apply(&*round));
            } else if (planner_.input_end() < source_.spool.end()) {
                KVSTORE_CO_TRY(const Bytes bytes,
                               co_await source_.spool.read(planner_.input_end()));
                planner_.add(bytes);
            } else {
                co_await clock.sleep(kReplayIdlePause);
            }
            if (clock.now() - saved_at_ >= kReplaySaveInterval) {
                KVSTORE_CO_TRY_OK(co_await save());
            }
        }
        co_return Status();
    }

private:
    using Writes = std::span<const Round::Write>;

    async::Task<Status> save() {
        saved_at_ = import_.env.clock.now();
        if (std::exchange(saved_, applied_) == applied_) {
            co_return Status();
        }
        KVSTORE_CO_TRY_OK(co_await save_state(&import_));
        co_return co_await source_.spool.trim(saved_.offset);
    }

    async::Task<Status> apply(const Round* round) {
        KVSTORE_CO_TRY_OK(co_await claim(&import_, round->footprint));
        // No checkpoint key covers a standalone command, and a flush deletes those keys. So a new
        // process must start neither before it nor, once anything follows it, at it.
        if (round->is_standalone()) {
            KVSTORE_CO_TRY_OK(co_await save());
            KVSTORE_CO_TRY_OK(co_await run_standalone(round));
        }
        for (const auto& [database, writes] : round->writes) {
            KVSTORE_CO_TRY_OK(co_await write(database, writes));
        }
        applied_ = round->end;
        import_.replayed_count += round->command_count;
        co_return round->is_standalone() ? co_await save() : Status();
    }

    async::Task<Status> run_standalone(const Round* round) {
        if (round->flushes_all) {
            const std::set<std::uint64_t> databases = import_.state.footprint.databases;
            for (const std::uint64_t database : databases) {
                Requests flush = make_request({"FLUSHDB"});
                KVSTORE_CO_TRY_OK(co_await run_step(database, std::move(flush)));
            }
        }
        for (const Requests& step : round->steps) {
            KVSTORE_CO_TRY_OK(co_await run_step(round->end.database, step));
        }
        co_return Status();
    }

    async::Task<Status> run_step(std::uint64_t database, Requests step) {
        const std::string place = place_of(applied_.offset, step.bytes, database);
        if (import_.sources.size() > 1 && command_text(step.bytes) == "FLUSHDB") {
            co_return Status(Code::kUnimplemented,
                             place +
                                 ": it would also delete the keys of the other sources, so the "
                                 "import must start again");
        }
        const Result<Replies> replies = co_await target_.call(database, std::move(step));
        // A repeated FUNCTION DELETE finds nothing.
        const Status outcome = replies.status();
        co_return outcome.code() == Code::kNotFound ? Status() : outcome.with_context(place);
    }

    async::Task<Status> write(std::uint64_t database, Writes writes) {
        Backoff backoff(target_);
        for (std::size_t count_max = writes.size(); !writes.empty();) {
            const std::size_t left = writes.size();
            const Status outcome = co_await try_write(database, &writes, count_max);
            if (writes.size() < left) {
                backoff.note_progress();
            }
            // The transaction may have been too large.
            count_max = outcome.ok() ? std::min(2 * count_max, left) : 1;
            if (!outcome.ok()) {
                target_.close();
                KVSTORE_CO_TRY_OK(co_await backoff.wait(outcome));
            }
        }
        co_return Status();
    }

    // Removes the writes that the target has, before and after its transaction.
    async::Task<Status> try_write(std::uint64_t database, Writes* writes, std::size_t count_max) {
        Requests look = make_request({"UNWATCH"});
        look.add({"WATCH", checkpoint_key_});
        look.add({"GET", checkpoint_key_});
        KVSTORE_CO_TRY(const Replies seen, co_await target_.exchange(database, &look));
        KVSTORE_CO_TRY_OK(target_.check(seen));
        const std::uint64_t checkpoint = parse_uint64(seen.back().text).value_or(0);
        *writes = {std::ranges::upper_bound(*writes, checkpoint, {}, &Round::Write::end_offset),
                   writes->end()};
        const Writes part = writes->first(std::min(count_max, writes->size()));
        if (part.empty()) {
            co_return Status();
        }
        Requests transaction = make_request({"MULTI"});
        for (const Round::Write& one : part) {
            transaction.bytes += one.command;
            ++transaction.count;
        }
        transaction.add({"SET", checkpoint_key_, std::to_string(part.back().end_offset)});
        transaction.add({"EXEC"});
        target_.send(transaction.bytes);
        KVSTORE_CO_TRY(const Replies replies, co_await target_.read_replies(transaction.count));
        KVSTORE_CO_TRY_OK(check_transaction(database, part, replies));
        // A null reply means that an earlier attempt has committed meanwhile.
        *writes = writes->subspan(replies.back().kind == Reply::Kind::kArray ? part.size() : 0);
        co_return Status();
    }

    [[nodiscard]] Status check_transaction(std::uint64_t database,
                                           Writes part,
                                           const Replies& replies) const {
        const auto place = [&](std::size_t index) {
            return place_of(part[index].end_offset, part[index].command, database) + ": " +
                   target_.server().name;
        };
        for (std::size_t i = 0; i < part.size(); ++i) {
            if (const Reply& queued = replies[i + 1]; queued.is_error()) {
                return status_of_error(queued.text).with_context(place(i));
            }
            if (const Reply& result = replies.back()[i]; result.is_error()) {
                return {Code::kInvalidArgument,
                        place(i) + ": " + result.text +
                            "\n  the target lacks this write, also if the import is resumed"};
            }
        }
        return replies.back().is_error()
                   ? status_of_error(replies.back().text).with_context(place(0))
                   : Status();
    }

    [[nodiscard]] std::string place_of(std::uint64_t offset,
                                       ByteView command,
                                       std::uint64_t database) const {
        return source_.name + ": replication offset " + std::to_string(offset) + ", " +
               command_text(command) + " in database " + std::to_string(database);
    }

    Import& import_;
    Source& source_;
    StreamPosition& applied_;
    const std::string checkpoint_key_;
    Connection target_;
    ReplayPlanner planner_;
    StreamPosition saved_;
    MonotonicTime saved_at_;
};

}  // namespace

async::Task<Status> replay_stream(Import* import, Source* source) {
    Replayer replayer(*import, *source);
    co_return co_await replayer.run();
}

}  // namespace kvstore::cli::redis
