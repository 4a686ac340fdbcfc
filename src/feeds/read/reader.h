// Turns a feed's position into events: the rest of its first copy, and then the changes.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/callback.h"
#include "feeds/base/records.h"
#include "feeds/read/event.h"
#include "feeds/read/key_states.h"
#include "kv/kv.h"

namespace kvstore::feeds {

struct ReplacedCollections;

// It checks no permission, and stores nothing.
//
// Lifetime  Ends before its Kv, and not within next().
// Runs on   The core of that Kv.
class Reader {
public:
    // With a `site`, it reads for a link: every event has a stamp, and tombstones are events.
    // `on_ready` is as for kv::Watches::open().
    Reader(kv::Kv& kv,
           FeedDefinition definition,
           FeedPosition position,
           std::string site,
           Callback<void()> on_ready);

    // For an ordered link: events have their pages. Requires: start() was not called.
    void read_pages() { reads_pages_ = true; }

    // Checks that the position can be read, and notes how far the shards are now.
    // Errors of both: kCompacted: the changes are gone; the message says why. Those of a read.
    //                 The reader is of no use afterwards.
    async::Task<Status> start();
    // Replaces `delivery`, which may have no events although the position has moved.
    // Returns: false: nothing now, and `on_ready` follows.
    async::Task<Result<bool>> next(Delivery* delivery, DeliverySize size);

    // Notes again how far the shards are, so that a later delivery has `complete_ms`. It does
    // nothing if the last such delivery is still to come, or if a shard does not respond soon.
    async::Task<void> note_present();

    // Behind all that was delivered.
    [[nodiscard]] FeedPosition position() const;
    [[nodiscard]] const kv::KeyspaceHandle& keyspace() const { return keyspace_; }

private:
    [[nodiscard]] bool is_for_link() const { return !site_.empty(); }
    [[nodiscard]] Status explain(const Status& why) const;
    async::Task<Status> open_watch();
    async::Task<Result<bool>> read(Delivery* delivery, DeliverySize size);
    async::Task<Status> read_copy(Delivery* delivery, DeliverySize size);
    async::Task<Status> read_difference(Delivery* delivery, DeliverySize size);
    async::Task<Status> read_replacements(kv::ShardHandle shard,
                                          Delivery* delivery,
                                          DeliverySize size);
    // Continues the first difference at `next`, or ends it.
    void advance_difference(const std::optional<Bytes>& next);
    // For the states of keys at `revision`, up to `next`. Returns: where the next delivery begins.
    async::Task<Result<std::optional<Bytes>>> add_elements(Revision revision,
                                                           std::optional<Bytes> next,
                                                           Delivery* delivery,
                                                           DeliverySize size);
    Result<bool> read_changes(Delivery& delivery, DeliverySize size);
    void find_differences(const kv::WatchBatch& batch);
    void add_batch(const kv::WatchBatch& batch, Delivery& delivery) const;
    Status add_element_changes(const kv::WatchBatch& batch, Delivery& delivery);
    void add_stamp(const kv::WatchEvent& row, Delivery& delivery) const;
    void add_state(const KeyState& state, Event::Type type, ShardId shard, Delivery& to) const;
    async::Task<Status> add_items(Event* event, Revision revision, Delivery* delivery);

    kv::Kv& kv_;
    const FeedDefinition definition_;
    const security::KeyRange range_;
    FeedPosition position_;  // with a watch, its `changes` are outdated
    const std::string site_;
    Callback<void()> on_ready_;
    kv::KeyspaceHandle keyspace_;
    std::unique_ptr<kv::Watch> watch_;  // null during the copy, whose snapshot must not move
    kv::Position goal_;
    std::uint64_t goal_ms_ = 0;  // when `goal_` was the present; 0: it was reached
    bool reads_pages_ = false;
    // Keys from just before the first difference, read ahead. Null outside a difference.
    std::shared_ptr<const KeyPage> earlier_;
    std::shared_ptr<const ReplacedCollections> replaced_;  // of the first difference, or null
};

// A position at the present. Errors: kInvalidArgument: the keyspace cannot have a feed. Those of
// kv::Snapshots::take().
enum class Start : std::uint8_t { kNow, kCopy, kClearAndCopy };
async::Task<Result<FeedPosition>> start_position(kv::Kv* kv,
                                                 FeedDefinition definition,
                                                 Start start);

// Errors: kNotFound. kInvalidArgument, kUnimplemented: it cannot have a feed, and why.
async::Task<Result<kv::KeyspaceHandle>> find_feed_keyspace(kv::Kv* kv, std::string name);

}  // namespace kvstore::feeds
