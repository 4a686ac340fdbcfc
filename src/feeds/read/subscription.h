// The current reader of a named feed.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "feeds/base/shared.h"
#include "feeds/read/reader.h"

namespace kvstore::feeds {

struct ReadRequest {
    // Who reads: a client, which must be the feed's reader, or the server itself.
    enum class Role : std::uint8_t { kClient, kWebhook, kLink, kOrderedLink };

    std::string name{};
    std::string position{};   // empty: the stored one
    std::uint64_t epoch = 0;  // that of a reader that reconnects; 0: it takes the feed over
    bool expands_clear = false;
    Role role = Role::kClient;
};

// Lifetime  Ends before the service stops its rows, and not within next().
// Runs on   The core of its Access, which may be any.
class Subscription {
public:
    // An idle stream sends something after so long, so that both ends notice a broken connection.
    static constexpr Duration kHeartbeatInterval = std::chrono::seconds(15);
    // next() is to be called at least so often, since nothing reports that the feed has changed.
    static constexpr Duration kCheckInterval = std::chrono::seconds(1);

    // Starts a new epoch, or continues one. `on_ready` is as for kv::Watches::open().
    // Errors of both: kNotFound. kCompacted: it is lost, or the position is unusable. kConflict: it
    //                 is paused, or has a newer reader. Those of Authorizer, and of a read.
    static async::Task<Result<std::unique_ptr<Subscription>>> open(Shared* shared,
                                                                   access::Access* access,
                                                                   kv::CallContext context,
                                                                   ReadRequest request,
                                                                   Callback<void()> on_ready);
    Subscription(kv::Kv& kv, access::Access& access, kv::CallContext context)
        : kv_(kv), access_(access), context_(std::move(context)) {}

    // As Reader::next(). It checks the caller's permission each time.
    async::Task<Result<bool>> next(Delivery* delivery, DeliverySize size = {});
    // Only the checks of next().
    Status check();
    async::Task<void> note_present() { return reader_->note_present(); }

    [[nodiscard]] const FeedRecord& feed() const { return feed_; }  // as it was opened
    [[nodiscard]] const std::string& site() const { return site_; }
    [[nodiscard]] FeedPosition position() const { return reader_->position(); }
    [[nodiscard]] const kv::KeyspaceHandle& keyspace() const { return reader_->keyspace(); }

private:
    struct Opened;
    static async::Task<Result<Opened>> enter_epoch(Shared* shared,
                                                   const FeedRecord* feed,
                                                   std::uint64_t epoch);
    [[nodiscard]] Status explain(const Status& why) const;

    kv::Kv& kv_;
    access::Access& access_;
    const kv::CallContext context_;
    FeedRecord feed_;
    std::string site_;
    bool has_own_position_ = false;
    MapVersion checked_;  // views up to this one have nothing new
    Count delivered_;
    MonotonicTime delivered_at_;
    bool was_idle_ = false;  // the last next() has found nothing
    std::unique_ptr<Reader> reader_;
};

// Whether the caller may read the feed and acknowledge its events. Errors: kPermissionDenied.
Status check_reader(access::Access& access, const kv::CallContext& context, const FeedRecord& feed);

// Stores the position of the reader of `epoch`.
// Errors: kConflict: that epoch has ended. kCompacted: the feed is lost. kInvalidArgument.
Status acknowledge(FeedRecord& feed, std::uint64_t epoch, const std::string& position);

}  // namespace kvstore::feeds
