// Writes the keys of a snapshot to the target, through one connection with several batches in flight.
//
// The commands of a key replace it, so any failure is handled by going back to the last key that the
// target has confirmed.
#include <chrono>
#include <deque>
#include <utility>
#include <vector>

#include "cli/redis/import.h"
#include "cli/redis/key_writer.h"
#include "cli/terminal/progress_bar.h"

namespace kvstore::cli::redis {
namespace {

constexpr std::size_t kLoadBatchCommands = 1024;
constexpr std::size_t kLoadBatchBytes = 512U << 10U;
constexpr std::size_t kLoadBatchesInFlight = 8;
constexpr std::size_t kLoadBytesInFlight = 8U << 20U;
constexpr Duration kLoadSaveInterval = std::chrono::seconds(1);

class Loader {
public:
    Loader(Import& import, Source& source)
        : import_(import),
          source_(source),
          state_(import.state_of(source)),
          times_(import.has_stream(source) ? Times::kShifted : Times::kReal),
          target_(import.env, import.target.server()),
          bar_(import.env.clock.now()),
          saved_at_(import.env.clock.now()) {}

    async::Task<Status> run() {
        for (Backoff backoff(target_);;) {
            const std::uint64_t start = state_.loaded.offset;
            const Status outcome = co_await attempt();
            if (outcome.ok() || !import_.failure.ok()) {
                co_return outcome;
            }
            if (state_.loaded.offset != start) {
                backoff.note_progress();
            }
            KVSTORE_CO_TRY_OK(co_await backoff.wait(outcome));
        }
    }

private:
    // A record, and the counts before it.
    struct Mark {
        rdb::Position position;
        std::uint64_t key_count = 0;
        std::uint64_t expired_count = 0;
    };
    struct Batch {
        Requests requests;
        std::vector<std::uint64_t> offsets;  // of each command's record
        Mark last;                           // the batch may end inside this record
    };

    async::Task<Status> attempt() {
        using Kind = rdb::Record::Kind;
        KVSTORE_CO_TRY(rdb::FileReader reader,
                       rdb::FileReader::open(*source_.snapshot, {.start = state_.loaded}));
        batch_ = {};
        sent_.clear();
        sent_bytes_ = 0;
        database_.reset();
        Mark next{
            .position = {}, .key_count = state_.key_count, .expired_count = state_.expired_count};
        for (Kind kind = Kind::kKey; kind != Kind::kEnd;) {
            KVSTORE_CO_TRY(const rdb::Record record, reader.next_record());
            kind = record.kind;
            next.position = record.position;
            current_ = next;
            if (kind == Kind::kLibrary) {
                KVSTORE_CO_TRY_OK(co_await load_library(&record));
            } else if (kind == Kind::kKey && has_expired(record)) {
                ++next.expired_count;
            } else if (kind == Kind::kKey) {
                KVSTORE_CO_TRY(const bool is_written, co_await load_key(&reader, &record));
                next.key_count += is_written ? 1 : 0;
            }
        }
        KVSTORE_CO_TRY_OK(co_await drain());
        state_.is_loaded = true;
        co_return co_await save_state(&import_);
    }

    // With a stream, a later command may still find or renew such a key.
    [[nodiscard]] bool has_expired(const rdb::Record& record) const {
        return times_ == Times::kReal && record.expires_at_ms &&
               *record.expires_at_ms <= import_.now_ms();
    }

    async::Task<Status> load_library(const rdb::Record* record) {
        KVSTORE_CO_TRY_OK(co_await drain());
        Requests load = make_request({"FUNCTION", "LOAD", "REPLACE", record->text});
        const Result<Replies> loaded = co_await target_.call(0, std::move(load));
        database_.reset();
        co_return loaded.status().with_context(source_.name + ": offset " +
                                               std::to_string(record->position.offset) +
                                               ", a function library");
    }

    async::Task<Result<bool>> load_key(rdb::FileReader* reader, const rdb::Record* record) {
        // A SELECT in the pipeline could fail, and the commands after it would still run.
        if (database_ != record->database) {
            KVSTORE_CO_TRY_OK(co_await drain());
            KVSTORE_CO_TRY_OK(co_await target_.open(record->database));
            database_ = record->database;
        }
        KeyWriter writer(
            record->name,
            {.type = record->type, .expires_at_ms = record->expires_at_ms, .times = times_});
        for (bool is_written = false;;) {
            KVSTORE_CO_TRY(const rdb::Item* const item, reader->next_item());
            if (item != nullptr) {
                writer.add(*item, batch_.requests);
            } else {
                is_written = writer.finish(batch_.requests);
            }
            batch_.offsets.resize(batch_.requests.count, record->position.offset);
            if (batch_.requests.count >= kLoadBatchCommands ||
                batch_.requests.bytes.size() >= kLoadBatchBytes) {
                KVSTORE_CO_TRY_OK(co_await send_batch());
            }
            if (item == nullptr) {
                co_return is_written;
            }
        }
    }

    async::Task<Status> send_batch() {
        target_.send(batch_.requests.bytes);
        batch_.last = current_;
        sent_bytes_ += batch_.requests.bytes.size();
        sent_.push_back(std::exchange(batch_, {}));
        co_await async::next_turn(import_.env.scheduler);
        while (sent_.size() >= kLoadBatchesInFlight || sent_bytes_ > kLoadBytesInFlight) {
            KVSTORE_CO_TRY_OK(co_await confirm_batch());
        }
        co_return import_.failure;
    }

    async::Task<Status> drain() {
        KVSTORE_CO_TRY_OK(co_await send_batch());
        while (!sent_.empty()) {
            KVSTORE_CO_TRY_OK(co_await confirm_batch());
        }
        co_return Status();
    }

    async::Task<Status> confirm_batch() {
        const Batch batch = std::move(sent_.front());
        sent_.pop_front();
        sent_bytes_ -= batch.requests.bytes.size();
        KVSTORE_CO_TRY(const Replies replies, co_await target_.read_replies(batch.requests.count));
        if (const Status refusal = target_.check(replies); !refusal.ok()) {
            // The later commands must have ended before the next attempt starts.
            for (const Batch& later : sent_) {
                static_cast<void>(co_await target_.read_replies(later.requests.count));
            }
            co_return refusal.with_context(place_of_error(batch, replies));
        }
        state_.loaded = batch.last.position;
        state_.key_count = batch.last.key_count;
        state_.expired_count = batch.last.expired_count;
        const MonotonicTime now = import_.env.clock.now();
        bar_.show(now,
                  {.item_count = state_.key_count,
                   .byte_count = state_.loaded.offset,
                   .bytes_total = source_.snapshot->size()});
        if (now - saved_at_ < kLoadSaveInterval) {
            co_return Status();
        }
        saved_at_ = now;
        co_return co_await save_state(&import_);
    }

    [[nodiscard]] std::string place_of_error(const Batch& batch, const Replies& replies) const {
        ByteView commands = batch.requests.bytes;
        std::vector<ByteView> words;
        std::size_t index = 0;
        for (; !replies[index].is_error(); ++index) {
            commands.remove_prefix(*redis_protocol::parse_command(commands, words));
        }
        return source_.name + ": offset " + std::to_string(batch.offsets[index]) + ", " +
               command_text(commands) + " in database " + std::to_string(*database_);
    }

    Import& import_;
    Source& source_;
    SourceState& state_;
    const Times times_;
    Connection target_;
    ProgressBar bar_;
    MonotonicTime saved_at_;

    // ---- of the attempt ----
    std::optional<std::uint64_t> database_;  // of all batches
    Mark current_;
    Batch batch_;
    std::deque<Batch> sent_;
    std::size_t sent_bytes_ = 0;
};

}  // namespace

async::Task<Status> load_snapshot(Import* import, Source* source) {
    show_phase("writing the keys of " + source->name);
    Loader loader(*import, *source);
    co_return co_await loader.run();
}

}  // namespace kvstore::cli::redis
