// The rows of the system shard that define feeds and links, from cluster version 3 on:
//
//     feed/NAME       FeedRecord. That of a link is named link:NAME
//     link/NAME       LinkRecord. On the site that does not own the link, NAME is LINK@SITE
//     site            SiteRecord
//     linked/KEYSPACE empty (kv/types/keyspace_record.h)
//
// A value is the fields of its record (base/fields.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "base/level.h"
#include "base/time.h"
#include "feeds/base/feed_position.h"
#include "kv/shard/retention.h"
#include "kv/types/keyspace_record.h"
#include "security/caller.h"

namespace kvstore {

template <>
struct Fields<security::Credential> {
    static auto of(auto& it) {
        return field_list(it.kind, it.name, it.mark, it.expires_at_ms, it.roles);
    }
};

}  // namespace kvstore

namespace kvstore::feeds {

inline constexpr std::size_t kFeedsMax = 256;
inline constexpr std::size_t kLinksMax = 4096 - kFeedsMax;
inline constexpr std::size_t kNameBytesMax = 64;
inline constexpr std::size_t kPrefixBytesMax = 1024;
inline constexpr std::size_t kSecretBytesMax = 1024;
inline constexpr std::size_t kAuthoritiesBytesMax = 64U << 10U;

inline constexpr std::string_view kLinkFeedPrefix = "link:";

// Whether it names the feed of a link, or a link that was dropped. Operators see neither.
[[nodiscard]] inline bool is_internal_name(std::string_view name) {
    return name.starts_with(kLinkFeedPrefix) || name.starts_with('~');
}
// Errors: kInvalidArgument, which names `what`.
Status check_name(std::string_view what, std::string_view name);

// A server outside the cluster.
struct Destination {
    std::string url{};
    Bytes secret{};             // signs a webhook's requests; the API key of a link
    std::string authorities{};  // PEM; empty: those of the operating system

    static auto fields(auto& it) { return field_list(it.url, it.secret, it.authorities); }
    friend bool operator==(const Destination&, const Destination&) = default;
};

struct FeedDefinition {
    std::string keyspace{};
    Bytes prefix{};
    bool begins_with_copy = true;
    Duration hold = std::chrono::hours(24);
    std::uint64_t hold_bytes = 10ULL << 30U;
    std::string reader{};  // the label of the only caller that may read it; empty: any operator
    bool expands_clear = false;
    bool has_whole_collections = false;
    std::optional<Destination> webhook{};
    bool has_element_changes = false;  // of level 4; FeedRecord stores it behind its own fields

    [[nodiscard]] security::KeyRange range() const {
        return {.from = prefix, .to = prefix_end(prefix)};
    }
    static auto fields(auto& it) {
        return field_list(it.keyspace,
                          it.prefix,
                          it.begins_with_copy,
                          it.hold,
                          it.hold_bytes,
                          it.reader,
                          it.expands_clear,
                          it.has_whole_collections,
                          it.webhook);
    }
    friend bool operator==(const FeedDefinition&, const FeedDefinition&) = default;
};

struct RefusedBatch {
    std::string behind{};  // a position
    std::uint64_t event_count = 0;
    Bytes first_key{};  // shortened

    static auto fields(auto& it) { return field_list(it.behind, it.event_count, it.first_key); }
};

struct WebhookOptions {
    std::uint64_t body_bytes_max = 0;  // 0: the default
    bool splits_transactions = false;

    static auto fields(auto& it) { return field_list(it.body_bytes_max, it.splits_transactions); }
    friend bool operator==(const WebhookOptions&, const WebhookOptions&) = default;
};

// A replaced secret, which also signs requests until `expires_at_ms`.
struct OldSecret {
    Bytes key{};
    std::uint64_t expires_at_ms = 0;

    static auto fields(auto& it) { return field_list(it.key, it.expires_at_ms); }
};

struct WebhookState {
    std::uint64_t lowered_body_bytes = 0;  // the limit after status 413; 0: there was none
    std::vector<OldSecret> old_secrets{};  // the oldest first

    static auto fields(auto& it) { return field_list(it.lowered_body_bytes, it.old_secrets); }
};

struct FeedRecord {
    static constexpr std::string_view kRowPrefix = kv::kFeedRowPrefix;
    static constexpr std::string_view kDescription = "the record of a feed";
    static Status not_found(std::string_view name);

    // Also sets the pin.
    void move_to(const FeedPosition& to);
    // Its history may be compacted from now on.
    void lose(const Status& why);
    [[nodiscard]] bool is_lost() const { return !lost.ok(); }
    [[nodiscard]] bool is_of_link() const { return name.starts_with(kLinkFeedPrefix); }
    [[nodiscard]] double lag_seconds(std::uint64_t now_ms) const {
        return oldest_ms != 0 && now_ms > oldest_ms ? static_cast<double>(now_ms - oldest_ms) / 1000
                                                    : 0;
    }
    // Errors: kCompacted: it is lost. kConflict: it is paused.
    [[nodiscard]] Status check_readable() const;

    kv::RetentionHold pin{};
    std::string name{};
    FeedDefinition definition{};
    std::uint64_t generation = 0;
    std::uint64_t epoch = 0;  // rises with each reader
    std::string position{};
    // As the reader gave it. `position` may be further, if no key of the feed has changed since.
    std::string acknowledged{};
    bool is_copying = false;
    bool is_paused = false;
    Status lost{};
    std::uint64_t oldest_ms = 0;  // the date of the oldest unacknowledged change; 0: there is none
    // ---- of a webhook ----
    security::Credential sender{};          // whose permission each batch needs
    Status failure{};                       // of the last attempt
    std::optional<RefusedBatch> refused{};  // it is the one after `position`
    // ---- of a webhook, from level 4 on ----
    WebhookOptions webhook_options{};
    WebhookState webhook_state{};

    static auto fields(auto& it) {
        return extended_field_list(field_list(it.pin,
                                              it.name,
                                              it.definition,
                                              it.generation,
                                              it.epoch,
                                              it.position,
                                              it.acknowledged,
                                              it.is_copying,
                                              it.is_paused,
                                              it.lost,
                                              it.oldest_ms,
                                              it.sender,
                                              it.failure,
                                              it.refused),
                                   it.definition.has_element_changes,
                                   it.webhook_options,
                                   it.webhook_state);
    }
};

// "active", "copying", "paused", "failing" or "lost".
[[nodiscard]] std::string_view state_name(const FeedRecord& feed);

struct SiteRecord {
    static constexpr std::string_view kRow = "site";

    std::string name{};
    std::uint64_t id = 0;             // random; tells two sites of one name apart
    std::uint64_t rules_version = 0;  // rises whenever a link comes or goes
    // The highest of any dropped feed. A new feed starts there, so no earlier reader has its epoch.
    std::uint64_t dropped_epoch = 0;

    static auto fields(auto& it) {
        return field_list(it.name, it.id, it.rules_version, it.dropped_epoch);
    }
};

// As the site of the row sees it.
enum class Direction : std::uint8_t { kBoth, kPull, kPush };
[[nodiscard]] std::string_view direction_name(Direction direction);

struct LinkDefinition {
    std::string keyspace{};
    Bytes prefix{};
    Direction direction = Direction::kBoth;
    Duration keep_deletes = std::chrono::hours(7 * 24);
    Duration clock_skew_max = std::chrono::seconds(5);
    std::uint64_t rate = 0;  // bytes a second in each direction; 0: no limit

    [[nodiscard]] bool sends() const { return direction != Direction::kPull; }
    [[nodiscard]] bool receives() const { return direction != Direction::kPush; }
    // `other` is the definition of a link or a feed.
    [[nodiscard]] bool overlaps(const auto& other) const {
        return keyspace == other.keyspace &&
               (prefix.starts_with(other.prefix) || other.prefix.starts_with(prefix));
    }
    [[nodiscard]] security::KeyRange range() const {
        return {.from = prefix, .to = prefix_end(prefix)};
    }
    static auto fields(auto& it) {
        return field_list(
            it.keyspace, it.prefix, it.direction, it.keep_deletes, it.clock_skew_max, it.rate);
    }
    friend bool operator==(const LinkDefinition&, const LinkDefinition&) = default;
};

// A revision for each part of a range. The revisions of a key rise through splits and merges, so it
// stays valid when its shards are gone.
struct RangeRevisions {
    // 0 if it is empty.
    [[nodiscard]] Revision at(ByteView key) const;

    std::vector<std::pair<Bytes, Revision>> parts{};  // by their first keys, rising

    static auto fields(auto& it) { return field_list(it.parts); }
    friend bool operator==(const RangeRevisions&, const RangeRevisions&) = default;
};

// Changes when a keyspace may have lost writes: by a restore, a recovery or a restart without a log.
struct Origin {
    std::uint64_t cluster = 0;
    std::uint64_t run = 0;
    ShardId keyspace{};

    static auto fields(auto& it) { return field_list(it.cluster, it.run, it.keyspace); }
    friend bool operator==(const Origin&, const Origin&) = default;
};

// What only the site that has created a link stores.
struct LinkOwner {
    // A link starts with a rejoin that has sent nothing yet.
    enum class Stage : std::uint8_t {
        kBeginRejoin,
        kSendUnsent,
        kStartCopy,
        kRunning,
        kFellBehind,   // stopped: it needs a rejoin, and this site has other links for the range
        kWasRestored,  // stopped: one of the sites has lost data that the link had exchanged
    };
    [[nodiscard]] bool needs_rejoin() const { return stage >= Stage::kFellBehind; }

    Destination remote{};
    std::string remote_keyspace{};
    Stage stage = Stage::kBeginRejoin;
    bool is_paused = false;
    bool replaces = false;      // the remote range may hold keys when its copy begins
    bool takes_remote = false;  // in this rejoin, the remote's records beat those up to `sent`
    bool is_reset = false;      // the remote site is to accept any token
    bool is_pulling_copy = false;
    // A change restarts the worker. It sets `synced_serial` once all earlier writes have crossed.
    std::uint64_t serial = 1;
    std::uint64_t synced_serial = 0;
    std::uint64_t worker = 0;      // only this worker may store progress
    std::uint64_t next_token = 0;  // proposed to the remote site, which may have stored it
    RangeRevisions sent{};         // the remote site has all records up to these
    Status failure{};

    static auto fields(auto& it) {
        return field_list(it.remote,
                          it.remote_keyspace,
                          it.stage,
                          it.is_paused,
                          it.replaces,
                          it.takes_remote,
                          it.is_reset,
                          it.is_pulling_copy,
                          it.serial,
                          it.synced_serial,
                          it.worker,
                          it.next_token,
                          it.sent,
                          it.failure);
    }
};

// The link of another site is named LINK@SITE. Returns: LINK, and SITE or nothing.
[[nodiscard]] std::pair<std::string, std::string> split_link_name(const std::string& name);

struct LinkRecord {
    static constexpr std::string_view kRowPrefix = "link/";
    static constexpr std::string_view kDescription = "the record of a link";
    static Status not_found(std::string_view name);

    [[nodiscard]] std::string feed_name() const { return std::string(kLinkFeedPrefix) + name; }
    [[nodiscard]] std::string name_at_owner() const { return split_link_name(name).first; }
    [[nodiscard]] bool is_ordered_copy() const { return is_ordered && !definition.sends(); }

    std::string name{};
    std::uint64_t id = 0;  // random, and the same on both sites
    LinkDefinition definition{};
    std::string peer{};  // the name of the other site
    std::uint64_t peer_id = 0;
    Origin origin{};
    // Both sites store it, and replace it as the link makes progress. A site that was set back to
    // an earlier state has another. The upper 32 bits count.
    std::uint64_t token = 0;
    std::uint64_t rejoin_count = 0;
    RangeRevisions exchanged{};  // records up to these give way to the copy of the last rejoin
    std::uint64_t contact_ms = 0;
    bool is_paused_by_owner = false;  // on the other site, until the owner's next kSync
    bool is_dropped = false;          // the row stays until the stamps of its keys are removed
    std::optional<LinkOwner> owner{};
    // ---- of level 4 ----
    Level peer_level{};        // of the other site; 0 unless both sites are at level 4 or above
    bool is_ordered = false;   // it is one-way, and sends its source's history in order
    bool takes_local = false;  // in this rejoin, the owner's keys replace those of the remote site

    static auto fields(auto& it) {
        return extended_field_list(field_list(it.name,
                                              it.id,
                                              it.definition,
                                              it.peer,
                                              it.peer_id,
                                              it.origin,
                                              it.token,
                                              it.rejoin_count,
                                              it.exchanged,
                                              it.contact_ms,
                                              it.is_paused_by_owner,
                                              it.is_dropped,
                                              it.owner),
                                   it.peer_level,
                                   it.is_ordered,
                                   it.takes_local);
    }
};

// From the cursor of an ordered link's copy.
struct CopyStatus {
    bool is_consistent = false;
    std::uint64_t source_ms = 0;  // it has what the source had acknowledged then; 0: nothing
};

// "active", "copying", "paused" or "needs-rejoin". Only the owner has "retrying" and "clock-ahead",
// and only the other site "silent". `feed` is that of the link, or null.
[[nodiscard]] std::string_view state_name(const LinkRecord& link,
                                          const FeedRecord* feed,
                                          std::uint64_t now_ms,
                                          std::optional<CopyStatus> copy = std::nullopt);
// The age of the oldest unconfirmed change if the link sends, and otherwise that of the copy's data.
[[nodiscard]] double lag_seconds(const LinkRecord& link,
                                 const FeedRecord& feed,
                                 std::uint64_t now_ms,
                                 std::optional<CopyStatus> copy);

// The failure of a link, for a log or for a caller who may not see its keys.
[[nodiscard]] Status without_key(const Status& failure);

// kConflict, which HTTP reports as 409.
[[nodiscard]] Status state_conflict(std::string message);

}  // namespace kvstore::feeds
