#include "replication/replica/forwarded/outcome_cache.h"

#include <algorithm>

#include "base/assert.h"
#include "mvcc/bundle.h"

namespace kvstore::replication {
namespace {

constexpr std::size_t kSmallResultsBytesMax = 1024;
constexpr std::size_t kUsualListedBytes = 32;

const Status& outcome_not_cached() {
    static const Status kNotCached(
        Code::kUnavailable,
        Effect::kUnknown,
        "the leader's response was lost, and the result was too large to keep");
    return kNotCached;
}

// Its sender retries it, and then gets the replies from the shard's ledger.
const Status& program_was_logged() {
    static const Status kLogged(Code::kUnavailable, Effect::kUnknown, "no response");
    return kLogged;
}

}  // namespace

void OutcomeCache::restart(Index index, Term term) {
    for (auto& [id, sender] : senders_) {
        forget_runs(sender);
    }
    senders_.clear();
    sender_ = nullptr;
    run_ = nullptr;
    writer_ = {};
    floor_ = {.index = index, .term = term};
}

mvcc::ApplySink* OutcomeCache::record(const raft::Entry& entry, mvcc::ApplySink* next) {
    KVSTORE_ASSERT(run_ == nullptr);
    const ByteView payload = entry.data.view();
    if (!decode_origins(
            peek_origins(payload), mvcc::command_count(peek_command(payload)), origins_)) {
        return nullptr;
    }
    entry_ = {.index = entry.index, .term = entry.term};
    origin_ = 0;
    position_ = 0;
    next_ = next;
    begin_run_if_due();
    return this;
}

// ---- outcomes ----

void OutcomeCache::on_operation(std::size_t at, const mvcc::OperationResult& result) {
    if (run_ != nullptr && !origins_[origin_].is_program) {
        const std::size_t room = kRunBytesMax - std::min(kRunBytesMax, run_->list.size());
        writer_.add_operation(at, result, room + kSmallResultsBytesMax);
    }
    if (next_ != nullptr) {
        next_->on_operation(at, result);
    }
}

void OutcomeCache::on_command(const mvcc::CommandResult& result) {
    if (run_ != nullptr && origins_[origin_].is_program) {
        writer_.add_failure(sequence_, program_was_logged(), run_->list);
    } else if (run_ != nullptr && !writer_.add_command(sequence_, result, run_->list)) {
        writer_.add_failure(sequence_, outcome_not_cached(), run_->list);
    }
    next_command();
    if (next_ != nullptr) {
        next_->on_command(result);
    }
}

void OutcomeCache::on_put(const mvcc::CommandResult& result, bool had_previous) {
    if (run_ != nullptr) {
        add_put_outcome(sequence_, result, had_previous, run_->list);
    }
    next_command();
    if (next_ != nullptr) {
        next_->on_put(result, had_previous);
    }
}

// A leader may log a refused program again, under the same number.
void OutcomeCache::on_refused(const Status& why) {
    if (run_ != nullptr && !origins_[origin_].is_program) {
        writer_.add_failure(sequence_, why, run_->list);
    }
    next_command();
    if (next_ != nullptr) {
        next_->on_refused(why);
    }
}

void OutcomeCache::next_command() {
    ++position_;
    if (run_ != nullptr && ++sequence_ == run_->end) {
        end_run();
    }
    if (run_ == nullptr) {
        begin_run_if_due();
    }
}

void OutcomeCache::begin_run_if_due() {
    if (origin_ == origins_.size() || origins_[origin_].position != position_) {
        return;
    }
    const OriginRun& origin = origins_[origin_];
    if (senders_.size() == kSendersMax && !senders_.contains(origin.sender)) {
        forget_oldest_sender();
    }
    sender_ = &senders_[origin.sender];
    sender_->last_entry = entry_;
    sender_->last_used = clock_.now();
    while (!sender_->runs.empty() && sender_->runs.front().end <= origin.acknowledged) {
        forget_first_run(*sender_);
    }
    sequence_ = origin.sequence;
    run_ = &sender_->runs.emplace_back(
        Run{.first = sequence_, .end = sequence_ + origin.count, .has_gap = origin.has_gap});
    run_->list.reserve(origin.count * kUsualListedBytes);
}

void OutcomeCache::end_run() {
    run_->counted_bytes = run_->byte_count();
    sender_->bytes += run_->counted_bytes;
    core_bytes_ += run_->counted_bytes;
    while (core_bytes_ > kCoreBytesMax && sender_->bytes > kSenderBytesMin) {
        forget_first_run(*sender_);
    }
    sender_ = nullptr;
    run_ = nullptr;
    ++origin_;
}

// ---- forgetting ----

void OutcomeCache::forget_first_run(Sender& sender) {
    const Run& run = sender.runs.front();
    sender.forgotten_end = std::max(sender.forgotten_end, run.end);
    sender.bytes -= run.counted_bytes;
    core_bytes_ -= run.counted_bytes;
    sender.runs.pop_front();
}

void OutcomeCache::forget_runs(Sender& sender) {
    while (!sender.runs.empty()) {
        forget_first_run(sender);
    }
    KVSTORE_ASSERT(sender.bytes == 0);
}

void OutcomeCache::forget_oldest_sender() {
    const auto oldest = std::ranges::min_element(
        senders_, {}, [](const auto& sender) { return sender.second.last_entry.index; });
    KVSTORE_ASSERT(oldest->second.last_entry.index >= floor_.index);
    floor_ = oldest->second.last_entry;
    forget_runs(oldest->second);
    senders_.erase(oldest);
}

void OutcomeCache::tick() {
    for (auto& [id, sender] : senders_) {
        if (&sender != sender_ && clock_.now() - sender.last_used > kIdleTimeMax) {
            forget_runs(sender);
        }
    }
}

FoundOutcomes OutcomeCache::find(const SentRange& range) const {
    FoundOutcomes found{.is_complete = range.committed >= floor_.index || range.term > floor_.term};
    const auto sender = senders_.find(range.sender);
    if (sender == senders_.end()) {
        return found;
    }
    found.is_complete = found.is_complete && range.first >= sender->second.forgotten_end;
    for (const Run& run : sender->second.runs) {
        if (run.first < range.end && range.first < run.end) {
            found.list.append(run.list);
            found.has_gap = found.has_gap || run.has_gap;
        }
    }
    return found;
}

}  // namespace kvstore::replication
