// Turns the feed of a link into chunks for the other site.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>

#include "feeds/link/protocol.h"
#include "feeds/read/subscription.h"

namespace kvstore::feeds {

// Lifetime  As its subscription. Runs on the main core.
class Sender {
public:
    // `cursor` is that of the other site if the link is ordered. `on_ready` is as for a Reader.
    // Errors: those of Subscription::open(). kCompacted: the link cannot continue at the cursor.
    static async::Task<Result<std::unique_ptr<Sender>>> open(Shared* shared,
                                                             kv::CallContext context,
                                                             const LinkRecord* link,
                                                             std::optional<CopyCursor> cursor,
                                                             Callback<void()> on_ready);
    Sender(const Sender&) = delete;
    Sender& operator=(const Sender&) = delete;
    virtual ~Sender() = default;

    // It is to be called at least once in Subscription::kCheckInterval.
    // Returns: nullopt: nothing now. A chunk may have no rows.
    // Errors:  those of Subscription::next(). kWrongType, kTooLarge: a key cannot cross.
    virtual async::Task<Result<std::optional<Chunk>>> next() = 0;

    [[nodiscard]] Subscription& subscription() { return *subscription_; }
    // For the chunks to come. One transaction or value may be larger.
    void limit_bytes(std::size_t bytes) { size_.bytes = std::min(bytes, bytes_max_); }
    // Whether the last chunk was as large as it may be.
    [[nodiscard]] bool was_full() const { return was_full_; }

protected:
    Sender(std::unique_ptr<Subscription> subscription, const LinkRecord& link);

    // As Subscription::next(). Errors: also kTooLarge: a key is too long for a link.
    async::Task<Result<bool>> read(Delivery* delivery);
    [[nodiscard]] std::size_t chunk_bytes() const { return size_.bytes; }
    void note_full() { was_full_ = true; }

private:
    std::unique_ptr<Subscription> subscription_;
    DeliverySize size_;
    std::size_t bytes_max_ = size_.bytes;
    bool was_full_ = false;
};

// An error that names the key.
[[nodiscard]] Status cannot_cross(Code code, ByteView key, const std::string& why);

}  // namespace kvstore::feeds
