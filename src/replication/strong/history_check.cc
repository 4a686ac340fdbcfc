#include "replication/strong/history_check.h"

#include <algorithm>
#include <cstdint>

namespace kvstore::replication {
namespace {

// Terms never fall along a log, so the last committed entry also bounds those that are not at hand.
std::optional<Index> find_misfit(const raft::Node& member, Index index, Term term) {
    const Index commit = member.commit_index();
    const std::optional<Term> commit_term = member.term_at(commit);
    if (index == Index() || term == Term() || !commit_term) {
        return std::nullopt;  // not known, like the term of a state that was offered and not read
    }
    const bool fits = index > commit
                          ? term >= *commit_term
                          : term <= *commit_term && member.term_at(index).value_or(term) == term;
    return fits ? std::nullopt : std::optional<Index>(index);
}

std::optional<Index> find_misfit_in_append(const raft::Node& member, const raft::Message& append) {
    // A deposed leader may hold entries that were never committed.
    if (append.term < member.term() || append.index > member.commit_index()) {
        return std::nullopt;
    }
    const std::uint64_t committed_by_both = std::min<std::uint64_t>(
        raft::count_between(append.index, std::min(append.commit, member.commit_index())),
        append.entries.size());
    if (committed_by_both == 0) {
        return find_misfit(member, append.index, append.log_term);
    }
    const raft::Entry& last = append.entries[committed_by_both - 1];
    return find_misfit(member, last.index, last.term);
}

}  // namespace

Term first_term_after(WallTime now) {
    constexpr std::uint64_t kMillisecondsPerTerm = 100;  // groups elect far less often
    return Term(to_unix_ms(now) / kMillisecondsPerTerm);
}

void HistoryMark::note_committed(const std::vector<raft::Entry>& entries) {
    if (index_ == Index() && !entries.empty() && entries.back().term > term_) {
        const auto first = std::ranges::upper_bound(entries, term_, {}, &raft::Entry::term);
        index_ = first->index;
        term_ = first->term;
    }
}

raft::Message HistoryMark::attach_to(raft::Message message) const {
    message.hint_index = index_;
    message.hint_term = term_;
    return message;
}

std::optional<Index> find_contradiction(const raft::Node& member, const raft::Message& message) {
    if (message.kind == raft::MessageKind::kAppend) {
        return find_misfit_in_append(member, message);
    }
    if (HistoryMark::is_carried_by(message.kind)) {
        return find_misfit(member, message.hint_index, message.hint_term);
    }
    if (message.snapshot != nullptr) {
        return find_misfit(member, message.snapshot->index, message.snapshot->term);
    }
    return std::nullopt;
}

}  // namespace kvstore::replication
