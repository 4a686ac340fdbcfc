#include "redis/commands/collections/scored_members.h"

#include <algorithm>
#include <string>

#include "collection/page_copy.h"
#include "redis/commands/collections/sort_in_passes.h"
#include "redis/text/large_replies.h"

namespace kvstore::redis {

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
        call_->fail_program("ERR the result has more than " +
                            std::to_string(mvcc::Workspace::kBytesMax) +
                            " bytes; nothing was done, use smaller inputs");
        return false;
    }
    // A stored result is not bound by the limit of a reply.
    if (purpose_ == Purpose::kStore && blocks_.back().size() == size) {
        call_->announce_memory(bytes_);
    }
    return call_->keep_running(purpose_ == Purpose::kReply ? bytes_ : 0) && !is_full();
}

// So many members certainly need pages.
bool ScoredMembers::is_full() const {
    constexpr std::size_t kWholeBytesMax = 4U << 20U;
    return may_become_full_ && bytes_ > kWholeBytesMax &&
           elements_.size() >= CollectionCall::kManyChanges;
}

void ScoredMembers::reply(bool with_scores) {
    if (!call_->is_ok()) {
        return;
    }
    collection::sort_by_score(elements_, [this] { return call_->keep_running(); });
    const ScoredReply write(*call_, elements_.size(), with_scores);
    // The reply takes the place of the elements that it has.
    constexpr std::size_t kPieceSize = kReturnedBytesMin / sizeof(collection::Scored);
    for (std::span<collection::Scored> rest = elements_; !rest.empty();) {
        const auto piece = rest.first(std::min(rest.size(), kPieceSize));
        if (!std::ranges::all_of(piece, write)) {
            return;
        }
        rest = rest.subspan(piece.size());
        if (!rest.empty()) {
            return_memory(std::as_writable_bytes(piece));
        }
    }
}

void ScoredMembers::reserve(std::uint64_t count) {
    elements_.reserve(
        std::min<std::uint64_t>(count, mvcc::Workspace::kBytesMax / sizeof(collection::Scored)));
}

void ScoredMembers::store(CollectionCall& call,
                          OpenSortedSet target,
                          collection::Event event,
                          std::uint64_t count_max,
                          Collect collect) {
    ScoredMembers whole(call, Purpose::kStore);
    whole.may_become_full_ = true;
    collect(whole);
    if (!call.is_ok()) {
        return;
    }
    call.expect_changes(target, whole.elements_.size());
    if (whole.is_full()) {
        whole = ScoredMembers(call, Purpose::kStore);
        fill_in_parts(call, target, count_max, collect);
    } else {
        target->assign(whole.elements_, [&call] { return call.keep_running(); });
    }
    call.integer(target->size());
    call.store(target, event);
}

// The parts are ranges of the index, so each member is combined only once. The finished index is
// then the input of the sort by score.
void ScoredMembers::fill_in_parts(CollectionCall& call,
                                  OpenSortedSet target,
                                  std::uint64_t count_max,
                                  Collect& collect) {
    constexpr std::uint64_t kPartMembers = 128U << 10U;
    constexpr std::uint64_t kPartsMax = 16;
    const std::uint64_t part_count = std::min((count_max / kPartMembers) + 1, kPartsMax);
    const std::uint64_t width = (collection::kPlaceEnd / part_count) + 1;
    ScoredMembers shortened(call, Purpose::kStore);  // the index has only their beginnings
    std::uint64_t count = 0;
    for (std::uint64_t number = 0; number < part_count && call.is_ok(); ++number) {
        ScoredMembers part(call, Purpose::kStore);
        part.filter_ = [&](ByteView member) {
            return target->place_in_index(member) / width == number;
        };
        collect(part);
        for (const collection::Scored& element : part.elements_) {
            if (element.member.size() > collection::SortedSet::kIndexedBytesMax &&
                !shortened.add(element)) {
                return;
            }
        }
        target->add_to_index(part.elements_, [&call] { return call.keep_running(); });
        count += part.elements_.size();
    }
    const auto produce = [&](TakeSortItem& take) {
        const auto take_member = [&take](collection::Scored element) {
            return take({.weight = element.score, .text = element.member});
        };
        target->visit_index(take_member);
        std::ranges::for_each(shortened.elements_, take_member);
    };
    sort_in_passes(call,
                   collection::Direction::kForward,
                   {.count = count},
                   produce,
                   [&](const SortItem& item) {
                       target->append_indexed({.member = item.text, .score = item.weight});
                       return call.keep_running();
                   });
}

}  // namespace kvstore::redis
