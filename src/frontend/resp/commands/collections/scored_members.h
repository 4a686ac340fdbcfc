// Members with scores, as replies and as the contents of a new sorted set.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "collection/sorted_set.h"
#include "frontend/resp/programs/collection_call.h"

namespace kvstore::resp {

// Writes the array of a reply. With scores it is flat in RESP2, and holds pairs in RESP3.
class ScoredReply {
public:
    ScoredReply(CollectionCall& call, std::uint64_t count, bool with_scores);

    // Returns: as CollectionCall::keep_running().
    bool operator()(collection::Scored element) const;

private:
    CollectionCall* call_;
    bool with_scores_;
};

// Copies of members, which a command collects before it sorts them.
class ScoredMembers {
public:
    enum class Purpose : std::uint8_t { kReply, kStore };

    ScoredMembers(CollectionCall& call, Purpose purpose) : call_(&call), purpose_(purpose) {}

    // Requires: the member is new. Returns: false if the command should end.
    [[nodiscard]] bool add(collection::Scored element);
    // Their members never move.
    [[nodiscard]] std::span<collection::Scored> all() { return elements_; }

    // Replies with them, ordered by score.
    void reply(bool with_scores);
    // Replaces `target` with them, and replies with their number.
    // Requires: it was opened with Use::kReplace.
    void store(OpenSortedSet target, collection::Event event);

private:
    CollectionCall* call_;
    Purpose purpose_;
    std::vector<Bytes> blocks_;
    std::vector<collection::Scored> elements_;
    std::size_t bytes_ = 0;
};

}  // namespace kvstore::resp
