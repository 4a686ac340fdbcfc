// The sender of a link whose receiver merges each key by its stamp: a two-way link, or a one-way
// link with a site below level 4.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "feeds/link/sender.h"

namespace kvstore::feeds {

class MergeSender final : public Sender {
public:
    MergeSender(kv::Kv& kv, std::unique_ptr<Subscription> subscription, const LinkRecord& link);

    async::Task<Result<std::optional<Chunk>>> next() override;

private:
    [[nodiscard]] bool is_to_send(const Event& event, bool is_of_copy) const;
    // A collection with pages crosses whole, as it is now. Returns: nullopt: that needs no row.
    async::Task<Result<std::optional<LinkRow>>> read_whole(const Event* event);

    kv::Kv& kv_;
    const std::string peer_;
    const Level peer_level_;
    const bool is_two_way_;
    // With it, a copy has only the records that the peer lacks, and does not replace its range.
    const std::optional<RangeRevisions> sent_;
    // A delivery with large collections makes several chunks.
    Delivery delivery_;
    std::size_t next_event_ = 0;
    std::map<Bytes, Revision, std::less<>> sent_whole_;  // recently, at which revision
};

}  // namespace kvstore::feeds
