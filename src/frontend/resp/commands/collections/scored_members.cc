#include "frontend/resp/commands/collections/scored_members.h"

#include <algorithm>
#include <string>

namespace kvstore::resp {

ScoredReply::ScoredReply(CollectionCall& call, std::uint64_t count, bool with_scores)
    : call_(&call), with_scores_(with_scores) {
    call.reply().array(with_scores && call.reply().protocol() == Protocol::kResp2 ? 2 * count
                                                                                  : count);
}

bool ScoredReply::operator()(collection::Scored element) const {
    ReplyWriter& reply = call_->reply();
    if (with_scores_ && reply.protocol() == Protocol::kResp3) {
        reply.array(2);
    }
    reply.bulk(element.member);
    if (with_scores_) {
        reply.real(element.score);
    }
    return call_->keep_running();
}

bool ScoredMembers::add(collection::Scored element) {
    constexpr std::size_t kBlockBytes = 16U << 10U;
    const std::size_t size = element.member.size();
    if (blocks_.empty() || blocks_.back().size() + size > blocks_.back().capacity()) {
        blocks_.emplace_back().reserve(std::max(size, kBlockBytes));
    }
    const ByteView block = blocks_.back().append(element.member);
    elements_.push_back({.member = block.substr(block.size() - size), .score = element.score});
    bytes_ += size + sizeof(element);
    if (bytes_ > mvcc::Workspace::kBytesMax) {
        call_->fail("ERR the result has more than " + std::to_string(mvcc::Workspace::kBytesMax) +
                    " bytes; nothing was done, use smaller inputs");
        return false;
    }
    // A stored result is not bound by the limit of a reply.
    if (purpose_ == Purpose::kStore && blocks_.back().size() == size) {
        call_->announce_memory(bytes_);
    }
    return call_->keep_running(purpose_ == Purpose::kReply ? bytes_ : 0);
}

void ScoredMembers::reply(bool with_scores) {
    if (!call_->is_ok()) {
        return;
    }
    collection::sort_by_score(elements_, [this] { return call_->keep_running(); });
    const ScoredReply write(*call_, elements_.size(), with_scores);
    for (const collection::Scored& element : elements_) {
        if (!write(element)) {
            return;
        }
    }
}

void ScoredMembers::store(OpenSortedSet target, collection::Event event) {
    if (call_->is_ok()) {
        target->assign(elements_, [this] { return call_->keep_running(); });
        call_->store(target, event);
        call_->integer(elements_.size());
    }
}

}  // namespace kvstore::resp
