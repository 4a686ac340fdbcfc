#include "replication/replica/pending_proposals.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/landmark.h"
#include "replication/planted_bugs.h"

namespace kvstore::replication {

PendingProposals::~PendingProposals() {
    KVSTORE_ASSERT(pending_.empty());
}

void PendingProposals::gather(Proposal* proposal, std::size_t bytes) {
    bytes_ += bytes;
    ++gathered_;
    pending_.push_back({.proposal = proposal, .bytes = bytes, .index = {}, .term = {}});
}

void PendingProposals::place_gathered(raft::Proposed first, std::span<raft::Payload> entries) {
    KVSTORE_ASSERT(first.first > Index() && entries.size() == gathered_);
    const std::size_t placed = pending_.size() - gathered_;
    if (placed > 0) {
        const Pending& last = pending_[placed - 1];
        KVSTORE_ASSERT(last.term < first.term ||
                       (last.term == first.term && last.index < first.first));
    }
    Index index = first.first;
    for (std::size_t i = placed; i < pending_.size(); ++i) {
        Pending& pending = pending_[i];
        pending.index = index;
        pending.term = first.term;
        pending.entry = std::move(entries[i - placed]);
        index = index.next();
    }
    gathered_ = 0;
}

std::vector<Proposal*> PendingProposals::take_gathered() {
    const auto first = pending_.end() - static_cast<std::ptrdiff_t>(std::exchange(gathered_, 0));
    std::vector<Proposal*> taken;
    for (auto at = first; at != pending_.end(); ++at) {
        bytes_ -= at->bytes;
        taken.push_back(at->proposal);
    }
    pending_.erase(first, pending_.end());
    return taken;
}

// Whether the first one is at this entry, or can never be committed now that this entry is.
bool PendingProposals::is_decided_by(Index index, Term term) const {
    if (pending_.size() == gathered_) {
        return false;
    }
    const Pending& first = pending_.front();
    const bool is_older = first.term < term && !planted_bug(bugs::kGroupKeepsProposalsOfLostTerms);
    return first.index <= index || is_older;
}

Proposal* PendingProposals::take(Index index, Term term, std::vector<Lost>& lost) {
    while (is_decided_by(index, term)) {
        Pending pending = take_first();
        const bool is_same_term =
            pending.term == term || planted_bug(bugs::kGroupAnswersLostProposal);
        if (pending.index == index && is_same_term) {
            bytes_ -= pending.bytes;
            return pending.proposal;
        }
        if (pending.index < index) {
            leave(pending, Status(Code::kUnavailable, "leadership was lost").with_unknown_effect());
        } else {
            reach(Landmark::kProposalOvertaken);
            bytes_ -= pending.bytes;
            lost.push_back({.proposal = pending.proposal, .entry = std::move(pending.entry)});
        }
    }
    return nullptr;
}

void PendingProposals::pass_over(Index index, Term term) {
    while (is_decided_by(index, term)) {
        reach(Landmark::kStateOverProposals);
        leave(take_first(),
              Status(Code::kUnavailable, "leadership was lost").with_unknown_effect());
    }
}

void PendingProposals::give_up(Index applying, const Status& why) {
    const auto is_lost = [applying](const Pending& pending) {
        return pending.index == Index() || pending.index > applying;
    };
    std::vector<Pending> lost;
    std::ranges::copy_if(pending_, std::back_inserter(lost), is_lost);
    std::erase_if(pending_, is_lost);
    gathered_ = 0;
    for (const Pending& pending : lost) {
        leave(pending, why);
    }
}

PendingProposals::Pending PendingProposals::take_first() {
    Pending pending = std::move(pending_.front());
    pending_.pop_front();
    return pending;
}

void PendingProposals::leave(const Pending& pending, const Status& why) {
    bytes_ -= pending.bytes;
    if (pending.proposal != nullptr) {
        pending.proposal->on_failed(why);
    }
}

}  // namespace kvstore::replication
