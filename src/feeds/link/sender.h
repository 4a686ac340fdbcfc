// Turns the feed of a link into chunks for the other site.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "feeds/link/protocol.h"
#include "feeds/read/subscription.h"

namespace kvstore::feeds {

// Lifetime  As its subscription. Runs on the core of `kv`.
class Sender {
public:
    // With `sent`, a copy has only the records that the peer lacks, and does not replace its range.
    Sender(kv::Kv& kv,
           std::unique_ptr<Subscription> subscription,
           const LinkRecord& link,
           std::optional<RangeRevisions> sent);

    // Returns: nullopt: nothing now. A chunk may have no rows.
    // Errors:  those of Subscription::next(). kWrongType, kTooLarge: a key cannot cross.
    async::Task<Result<std::optional<Chunk>>> next();

    [[nodiscard]] Subscription& subscription() { return *subscription_; }
    // For the chunks to come. One transaction or value may be larger.
    void limit_bytes(std::size_t bytes) { size_.bytes = std::min(bytes, bytes_max_); }
    // Whether the last chunk was as large as it may be.
    [[nodiscard]] bool was_full() const { return was_full_; }

private:
    [[nodiscard]] bool is_to_send(const Event& event, bool is_of_copy) const;
    // A collection crosses whole, as it is now. Returns: nullopt: that needs no row.
    async::Task<Result<std::optional<LinkRow>>> read_whole(const Event* event);

    kv::Kv& kv_;
    std::unique_ptr<Subscription> subscription_;
    const std::string peer_;
    const bool is_two_way_;
    const std::optional<RangeRevisions> sent_;
    DeliverySize size_;
    std::size_t bytes_max_ = size_.bytes;
    bool was_full_ = false;
    // A delivery with large collections makes several chunks.
    Delivery delivery_;
    std::size_t next_event_ = 0;
    std::map<Bytes, Revision, std::less<>> sent_whole_;  // recently, at which revision
};

}  // namespace kvstore::feeds
