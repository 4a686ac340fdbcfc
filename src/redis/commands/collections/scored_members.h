// Members with scores, as replies and as the contents of a new sorted set.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "collection/sorted_set.h"
#include "redis/programs/collection_call.h"

namespace kvstore::redis {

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

    // Whether the member belongs to the part that is collected now.
    [[nodiscard]] bool wants(ByteView member) { return !filter_ || filter_(member); }
    // Requires: the member is new and wanted. Returns: false if the collecting should end.
    [[nodiscard]] bool add(collection::Scored element);
    // Their members never move.
    [[nodiscard]] std::span<collection::Scored> all() { return elements_; }

    // So that many members need not be moved. It takes no memory until they are added.
    void reserve(std::uint64_t count);

    // Replies with them, ordered by score. None may be used afterwards.
    void reply(bool with_scores);

    // Adds the members that are wanted, until add() returns false. It gives the same each time.
    using Collect = Callback<void(ScoredMembers& members)>;
    // Replaces `target` with at most `count_max` members, and replies with their number.
    // A large result is collected in parts. Requires: `target` was opened with Use::kReplace.
    static void store(CollectionCall& call,
                      OpenSortedSet target,
                      collection::Event event,
                      std::uint64_t count_max,
                      Collect collect);

private:
    [[nodiscard]] bool is_full() const;
    static void fill_in_parts(CollectionCall& call,
                              OpenSortedSet target,
                              std::uint64_t count_max,
                              Collect& collect);

    CollectionCall* call_;
    Purpose purpose_;
    Callback<bool(ByteView member)> filter_;
    bool may_become_full_ = false;
    std::vector<Bytes> blocks_;
    std::vector<collection::Scored> elements_;
    std::size_t bytes_ = 0;
};

}  // namespace kvstore::redis
