// One connection with CLIENT TRACKING on: what it tracks, and the invalidations that it is owed.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "env/cores.h"
#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/tracking/tracking_table.h"

namespace kvstore::resp {

class Slot;

// A connection that gets the invalidations of others.
//
// Lifetime  Shared by its session, by trackers on any core, and by messages on their way.
struct RedirectTarget {
    RedirectTarget(std::uint64_t its_id, env::CoreId its_core, Session& its_session)
        : id(its_id), core(its_core), session(&its_session) {}

    const std::uint64_t id;
    const env::CoreId core;  // the session does not move any more
    // Null once it is closing. Other cores may only test it.
    std::atomic<Session*> session;
};

struct TrackingMode {
    bool is_broadcast = false;
    bool is_opt_in = false;
    bool is_opt_out = false;
    bool is_no_loop = false;
    std::shared_ptr<RedirectTarget> target;  // null: the connection itself
};

// Lifetime  Owned by its session.
// Runs on   One core.
//
// Invariants
//   an invalidation is sent after the replies to all reads that started before it
//   no command starts while an invalidation waits for them
//   the reply to a write leaves together with the invalidations that the write causes
class Tracker {
public:
    using Prefixes = std::set<Bytes, std::less<>>;

    explicit Tracker(Session& session);
    Tracker(const Tracker&) = delete;
    Tracker& operator=(const Tracker&) = delete;
    ~Tracker();

    // ---- for CLIENT ----

    [[nodiscard]] const TrackingMode& mode() const { return mode_; }
    [[nodiscard]] const Prefixes& prefixes() const { return prefixes_; }
    // Keeps the prefixes that it has.
    void use_mode(TrackingMode mode, const Prefixes& prefixes);
    // CLIENT CACHING: the next command or transaction is an exception to OPTIN or OPTOUT.
    void make_exception() { has_exception_ = true; }
    [[nodiscard]] bool has_exception() const { return has_exception_; }
    [[nodiscard]] bool has_broken_redirect() const { return has_broken_redirect_; }

    // ---- for the session ----

    // Tracks the keys that the request will read. Returns: false if it must wait for earlier replies.
    [[nodiscard]] bool before_command(const CommandSpec* spec, Arguments arguments);
    void after_command(const CommandSpec* spec);
    void join_selected_database();
    // Whether the reads of the command that starts now are tracked.
    [[nodiscard]] bool tracks_reads() const;
    // To be called before the command reads them. Does nothing unless it is a plain read.
    void track_keys(const CommandSpec& spec, Arguments arguments);
    // For a key that a script has read, after TrackingTable::change_count() was `count`.
    void track_after_read(ByteView key, std::uint64_t count);
    // The revision has no writes of other connections.
    void note_own_write(ShardId shard, Revision revision);
    // May disconnect the client, or evict any connection.
    void send_if_due();
    [[nodiscard]] std::size_t byte_count() const { return pending_bytes_ + prefix_bytes_; }

    // ---- for the pipeline ----

    // Called when the slot's reply is complete.
    // Returns: true if it is that of a write. The tracker then calls Pipeline::on_slot_done() later.
    [[nodiscard]] bool delay_reply(Slot& slot);
    // Called when the slot's reply is in the output. May do the same as send_if_due().
    void after_reply(const Slot& slot);

    // ---- for the table; these only queue ----

    // `tracked_in` is the database, if the key leaves the table because of this event.
    void invalidate(const kv::WatchEvent& event, std::optional<unsigned> tracked_in = {});
    // Does nothing if the client may not list the key.
    void invalidate_by_prefix(const kv::WatchEvent& event,
                              std::size_t prefix_size,
                              std::string_view keyspace);
    void invalidate_all();

private:
    using Write = std::pair<ShardId, Revision>;
    struct Invalidation {
        Bytes key;
        std::optional<std::size_t> prefix_size;  // neighbours with one prefix share a message
        Write cause;                             // zero: no client's write
        std::optional<unsigned> tracked_in;
        std::uint64_t change_count = 0;  // of the table, after this change
    };
    // Nullopt: all keys.
    using InvalidKeys = std::optional<std::vector<Bytes>>;

    void track(ByteView key);
    void add_invalidation(const kv::WatchEvent& event,
                          std::optional<std::size_t> prefix_size,
                          std::optional<unsigned> tracked_in);
    // Returns: whether NOLOOP drops it. Its key is then tracked again.
    [[nodiscard]] bool drop_if_own(const Invalidation& invalidation);
    [[nodiscard]] bool has_pending() const { return is_all_invalid_ || !pending_.empty(); }
    [[nodiscard]] bool must_wait_for_replies() const;
    void send_pending();
    void send_in_groups(std::span<const Invalidation> due);
    void send(InvalidKeys keys);

    Session& session_;
    TrackingTable& table_;
    const TrackingTable::TrackerId id_;
    TrackingMode mode_;
    Prefixes prefixes_;
    std::size_t prefix_bytes_ = 0;
    std::vector<Invalidation> pending_;
    std::size_t pending_bytes_ = 0;
    std::size_t sent_early_count_ = 0;  // the first of `pending_`, which after_reply() has sent
    std::deque<Write> own_writes_;      // the newest, with NOLOOP
    bool is_all_invalid_ = false;
    bool has_exception_ = false;
    bool has_broken_redirect_ = false;
};

}  // namespace kvstore::resp
