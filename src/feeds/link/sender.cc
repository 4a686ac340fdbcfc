#include "feeds/link/sender.h"

#include <utility>

#include "base/clean_text.h"
#include "feeds/link/merge_sender.h"
#include "feeds/link/ordered_sender.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

// Returns: the position from which an ordered link reads; empty: the start of the feed's copy.
async::Task<Result<std::string>> position_after(Shared* shared,
                                                const LinkRecord* link,
                                                const CopyCursor* cursor) {
    KVSTORE_CO_TRY(const FeedRecord feed,
                   co_await shared->rows.load<FeedRecord>(link->feed_name()));
    if (cursor->generation == feed.generation && !cursor->position.empty()) {
        co_return cursor->position;
    }
    if (cursor->generation != feed.generation && feed.acknowledged.empty()) {
        co_return std::string();
    }
    co_return Status(Code::kCompacted,
                     cursor->generation == feed.generation
                         ? "the link was interrupted within a very large transaction"
                         : "the copy has lost its position");
}

}  // namespace

Status cannot_cross(Code code, ByteView key, const std::string& why) {
    constexpr std::size_t kShownBytesMax = 200;
    return {code, "the key '" + clean_text(key.substr(0, kShownBytesMax)) + "' " + why};
}

async::Task<Result<std::unique_ptr<Sender>>> Sender::open(Shared* shared,
                                                          kv::CallContext context,
                                                          const LinkRecord* link,
                                                          std::optional<CopyCursor> cursor,
                                                          Callback<void()> on_ready) {
    ReadRequest request{.name = link->feed_name(), .role = ReadRequest::Role::kLink};
    Upstream upstream;
    if (cursor) {
        KVSTORE_CO_TRY(upstream, co_await read_upstream(&shared->kv, &link->definition));
        request.role = ReadRequest::Role::kOrderedLink;
        KVSTORE_CO_TRY(request.position, co_await position_after(shared, link, &*cursor));
    }
    auto opening = Subscription::open(
        shared, &shared->access, std::move(context), request, std::move(on_ready));
    KVSTORE_CO_TRY(std::unique_ptr<Subscription> subscription, co_await std::move(opening));
    std::unique_ptr<Sender> sender;
    if (cursor) {
        sender = std::make_unique<OrderedSender>(
            shared->kv, std::move(subscription), *link, *std::move(cursor), upstream);
    } else {
        sender = std::make_unique<MergeSender>(shared->kv, std::move(subscription), *link);
    }
    co_return sender;
}

Sender::Sender(std::unique_ptr<Subscription> subscription, const LinkRecord& link)
    : subscription_(std::move(subscription)) {
    if (link.definition.rate != 0) {
        bytes_max_ = size_.bytes = std::min<std::size_t>(size_.bytes, link.definition.rate);
    }
}

async::Task<Result<bool>> Sender::read(Delivery* delivery) {
    KVSTORE_CO_TRY(const bool has_read, co_await subscription_->next(delivery, size_));
    was_full_ = delivery->copied || delivery->bytes >= size_.bytes ||
                delivery->events.size() >= size_.events;
    for (const Event& event : delivery->events) {
        if (event.stamp && event.key.size() > mvcc::kCollectionKeyBytesMax) {
            co_return cannot_cross(Code::kTooLarge,
                                   event.key,
                                   "is longer than the 16 KiB that a link can copy; delete it, "
                                   "and run `kvstore link rejoin`");
        }
    }
    co_return has_read;
}

}  // namespace kvstore::feeds
