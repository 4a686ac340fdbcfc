// What a caller may do: verbs on the cluster, on the keys of keyspaces, and on Redis channels.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"

namespace kvstore::security {

enum class Verb : std::uint8_t {
    // On keys.
    kList,  // names, counts and lifetimes
    kRead,  // values; includes kList
    kWrite,
    // On the cluster.
    kObserve,
    kOperate,
    kSecure,
    kBackup,
    kAudit,
    // On channels.
    kPublish,
    kSubscribe,  // receiving published messages
    // On keys, for another site.
    kLink,
};
inline constexpr std::array<std::string_view, 11> kVerbNames{"list",
                                                             "read",
                                                             "write",
                                                             "observe",
                                                             "operate",
                                                             "secure",
                                                             "backup",
                                                             "audit",
                                                             "publish",
                                                             "subscribe",
                                                             "link"};

[[nodiscard]] constexpr std::string_view verb_name(Verb verb) {
    return kVerbNames[static_cast<std::size_t>(verb)];
}
[[nodiscard]] std::optional<Verb> parse_verb(std::string_view name);

using Verbs = std::uint32_t;
template <typename... Each>
[[nodiscard]] constexpr Verbs verbs_of(Each... verbs) {
    return ((Verbs{1} << static_cast<unsigned>(verbs)) | ...);
}
inline constexpr Verbs kKeyVerbs = verbs_of(Verb::kList, Verb::kRead, Verb::kWrite);
// Those on keys and on the cluster. Verbs on channels are granted apart, with a pattern.
inline constexpr Verbs kAllVerbs = verbs_of(Verb::kPublish) - 1;
inline constexpr Verbs kChannelVerbs = verbs_of(Verb::kPublish, Verb::kSubscribe);

// Those that a grant can limit to a keyspace and a prefix.
inline constexpr Verbs kScopedVerbs = kKeyVerbs | verbs_of(Verb::kLink);

inline constexpr std::string_view kEveryChannel = "*";

// No keyspace can have these names.
inline constexpr std::string_view kEveryKeyspace = "*";
inline constexpr std::string_view kEveryDatabase = "redis/*";  // `default` too

[[nodiscard]] bool is_redis_database(std::string_view keyspace);

struct KeyRange {
    Bytes from;  // inclusive
    Bytes to;    // exclusive; empty: to the last key

    friend bool operator==(const KeyRange&, const KeyRange&) = default;
};

// The keys that begin with `prefix`, in one keyspace or in several.
struct Scope {
    std::string keyspace{kEveryKeyspace};
    Bytes prefix{};
    bool is_exact = false;  // only the key `prefix` itself; allowed in the grants of a role

    [[nodiscard]] bool is_everything() const {
        return keyspace == kEveryKeyspace && prefix.empty() && !is_exact;
    }
    [[nodiscard]] KeyRange range() const;
    // The keys that are in both; nullopt: none.
    [[nodiscard]] std::optional<Scope> within(const Scope& other) const;

    friend bool operator==(const Scope&, const Scope&) = default;
};

// It has either verbs on channels and a pattern, or neither.
struct Grant {
    Verbs verbs = 0;
    Scope scope{};    // of the verbs on keys
    Bytes channel{};  // a pattern, as for PSUBSCRIBE

    friend bool operator==(const Grant&, const Grant&) = default;
};

[[nodiscard]] inline Grant channel_grant(Verbs verbs, ByteView pattern = kEveryChannel) {
    return {.verbs = verbs, .channel = Bytes(pattern)};
}

// Invariants  its ranges rise, and neither overlap nor touch
class KeySet {
public:
    KeySet() = default;
    explicit KeySet(const std::vector<Bytes>& prefixes);
    // The ranges may overlap, and be in any order. Requires: none is empty.
    [[nodiscard]] static KeySet union_of(std::vector<KeyRange> ranges);
    // Takes what inside() has returned. Other ranges give a set that may lack some of their keys.
    [[nodiscard]] static KeySet of_ranges(std::vector<KeyRange> ranges) {
        KeySet set;
        set.ranges_ = std::move(ranges);
        return set;
    }

    [[nodiscard]] bool empty() const { return ranges_.empty(); }
    [[nodiscard]] bool is_all() const { return covers({}, {}); }
    [[nodiscard]] bool contains(ByteView key) const { return find(key) != nullptr; }
    [[nodiscard]] bool covers(ByteView from, ByteView to) const;
    // Its parts of a range, rising.
    [[nodiscard]] std::vector<KeyRange> inside(ByteView from, ByteView to) const;
    // All other keys.
    [[nodiscard]] std::vector<KeyRange> gaps() const;

private:
    [[nodiscard]] const KeyRange* find(ByteView key) const;

    std::vector<KeyRange> ranges_;
};

// The permissions in one keyspace.
struct KeyPermissions {
    std::array<KeySet, 3> sets;
    KeySet links{};

    // Requires: a verb on keys.
    [[nodiscard]] const KeySet& of(Verb verb) const {
        return verb == Verb::kLink ? links : sets[static_cast<std::size_t>(verb)];
    }
    [[nodiscard]] bool has_any() const {
        return !of(Verb::kList).empty() || !of(Verb::kWrite).empty();
    }
};

// What one selector of a user with command rules allows.
struct SelectorPermissions {
    std::string command_rules;
    KeyPermissions keys;  // in every Redis database
    std::vector<Bytes> channels;
};

// The distinct patterns of the grants that have any of `verbs`; only kEveryChannel if it is among them.
[[nodiscard]] std::vector<Bytes> channel_patterns_of(std::span<const Grant> grants, Verbs verbs);

// The sum of some grants. Permissions only add.
//
// Runs on  Any thread; immutable.
class Permissions {
public:
    Permissions() = default;
    explicit Permissions(std::span<const Grant> grants,
                         std::vector<SelectorPermissions> selectors = {});

    // Empty unless the caller has command rules. Its other permissions are then only an upper bound:
    // the Redis front end must also find a selector that allows each command.
    [[nodiscard]] std::span<const SelectorPermissions> selectors() const { return selectors_; }

    // Requires: a verb on the cluster.
    [[nodiscard]] bool has(Verb verb) const { return (verbs_ & verbs_of(verb)) != 0; }
    [[nodiscard]] const KeyPermissions& in(std::string_view keyspace) const;
    // Returns: its distinct patterns. Requires: a verb on channels.
    [[nodiscard]] std::span<const Bytes> channels(Verb verb) const {
        return verb == Verb::kPublish ? publishes_ : subscribes_;
    }

private:
    Verbs verbs_ = 0;
    std::map<std::string, KeyPermissions, std::less<>> named_;
    KeyPermissions in_databases_;  // that are not named
    KeyPermissions elsewhere_;
    std::vector<Bytes> publishes_;
    std::vector<Bytes> subscribes_;
    std::vector<SelectorPermissions> selectors_;
};

}  // namespace kvstore::security
