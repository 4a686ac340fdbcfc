#include "replication/replica/log/raft_log.h"

#include <utility>

#include "base/assert.h"

namespace kvstore::replication {

void RaftLog::restart(Index index, Term term) {
    entries_.clear();
    bytes_ = 0;
    start_ = index;
    start_term_ = term;
    if (kept_ != nullptr) {
        kept_->clear();
    }
}

async::Task<void> RaftLog::stop() {
    if (kept_ != nullptr) {
        co_await kept_->stop();
    }
}

bool RaftLog::append(raft::Entry entry) {
    if (entry.index <= start_ || entry.index > last_index().next()) {
        return false;
    }
    if (entry.index <= last_index()) {
        truncate(entry.index);
    }
    if (entry.term != run_term_ || entry.index < run_start_) {
        run_start_ = entry.index;
        run_term_ = entry.term;
    }
    bytes_ += raft::entry_bytes(entry);
    entries_.push_back(std::move(entry));
    return true;
}

void RaftLog::truncate(Index index) {
    while (!entries_.empty() && entries_.back().index >= index) {
        bytes_ -= raft::entry_bytes(entries_.back());
        entries_.pop_back();
    }
}

void RaftLog::trim(Index applied, std::size_t bytes_max, Index lacking) {
    KVSTORE_ASSERT(applied <= last_index());
    if (has_kept()) {
        kept_->release(raft::previous(lacking));
    }
    while (bytes_ > bytes_max && !entries_.empty() && entries_.front().index <= applied) {
        raft::Entry entry = std::move(entries_.front());
        entries_.pop_front();
        bytes_ -= raft::entry_bytes(entry);
        const Term before = std::exchange(start_term_, entry.term);
        start_ = entry.index;
        if (kept_ != nullptr && entry.index >= lacking) {
            kept_->push(std::move(entry), before);
        }
    }
}

const raft::Entry* RaftLog::find(Index index) const {
    if (index <= start_ || index > last_index()) {
        return nullptr;
    }
    return &entries_[raft::count_between(start_.next(), index)];
}

std::optional<Term> RaftLog::term(Index index) const {
    if (index == start_) {
        return start_term_;
    }
    if (index < start_) {
        return kept_ != nullptr ? kept_->term(index) : std::nullopt;
    }
    if (index > last_index()) {
        return std::nullopt;
    }
    return index >= run_start_ ? run_term_ : find(index)->term;
}

raft::LogAnswer RaftLog::entries(Index low,
                                 Index high,
                                 std::size_t bytes_max,
                                 std::vector<raft::Entry>& out) const {
    if (low <= start_) {
        return has_kept() && low >= kept_->first_index() ? kept_->entries(low, high, bytes_max, out)
                                                         : raft::LogAnswer::kCompacted;
    }
    std::size_t bytes = 0;
    for (Index index = low; index < high && index <= last_index(); index = index.next()) {
        const raft::Entry& entry = *find(index);
        bytes += raft::entry_bytes(entry);
        if (bytes > bytes_max && index > low) {
            break;
        }
        out.push_back(entry);
    }
    return raft::LogAnswer::kOk;
}

}  // namespace kvstore::replication
