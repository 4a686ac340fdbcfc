#include "security/permissions.h"

#include <algorithm>
#include <set>
#include <utility>

namespace kvstore::security {
namespace {

// Whether `wide` names every keyspace that `narrow` names.
bool names_all_of(std::string_view wide, std::string_view narrow) {
    return wide == narrow || wide == kEveryKeyspace ||
           (wide == kEveryDatabase && is_redis_database(narrow));
}

bool is_before_end(ByteView key, ByteView end) {
    return end.empty() || key < end;
}

// Whether `wide` has every key of `narrow`, whatever their keyspaces.
bool has_keys_of(const Scope& wide, const Scope& narrow) {
    return wide.is_exact ? narrow.is_exact && narrow.prefix == wide.prefix
                         : narrow.prefix.starts_with(wide.prefix);
}

KeyPermissions permissions_in(std::string_view keyspace, std::span<const Grant> grants) {
    const auto keys_of = [&](Verbs any) {
        std::vector<KeyRange> ranges;
        for (const Grant& grant : grants) {
            if ((grant.verbs & any) != 0 && names_all_of(grant.scope.keyspace, keyspace)) {
                ranges.push_back(grant.scope.range());
            }
        }
        return KeySet::union_of(std::move(ranges));
    };
    const bool is_admin = std::ranges::any_of(
        grants, [](const Grant& grant) { return (grant.verbs & kAllVerbs) == kAllVerbs; });
    return {.sets = {keys_of(verbs_of(Verb::kList, Verb::kRead)),
                     keys_of(verbs_of(Verb::kRead)),
                     keys_of(verbs_of(Verb::kWrite))},
            // An administrator has it too. The built-in roles stay as they were released.
            .links = is_admin ? KeySet({Bytes()}) : keys_of(verbs_of(Verb::kLink))};
}

}  // namespace

std::optional<Verb> parse_verb(std::string_view name) {
    const auto* const found = std::ranges::find(kVerbNames, name);
    return found != kVerbNames.end() ? std::optional(static_cast<Verb>(found - kVerbNames.begin()))
                                     : std::nullopt;
}

bool is_redis_database(std::string_view keyspace) {
    return keyspace == "default" || keyspace.starts_with("redis/");
}

KeyRange Scope::range() const {
    return {.from = prefix, .to = is_exact ? prefix + '\0' : prefix_end(prefix)};
}

std::optional<Scope> Scope::within(const Scope& other) const {
    const bool is_wider = names_all_of(keyspace, other.keyspace);
    const bool has_more_keys = has_keys_of(*this, other);
    if ((!is_wider && !names_all_of(other.keyspace, keyspace)) ||
        (!has_more_keys && !has_keys_of(other, *this))) {
        return std::nullopt;
    }
    Scope both = has_more_keys ? other : *this;
    both.keyspace = is_wider ? other.keyspace : keyspace;
    return both;
}

KeySet::KeySet(const std::vector<Bytes>& prefixes) {
    for (const Bytes& prefix : prefixes) {
        ranges_.push_back({.from = prefix, .to = prefix_end(prefix)});
    }
    *this = union_of(std::move(ranges_));
}

KeySet KeySet::union_of(std::vector<KeyRange> ranges) {
    std::ranges::sort(ranges, {}, &KeyRange::from);
    std::vector<KeyRange> merged;
    for (KeyRange& range : ranges) {
        if (!merged.empty() && merged.back().to.empty()) {
            break;
        }
        if (merged.empty() || merged.back().to < range.from) {
            merged.push_back(std::move(range));
        } else if (is_before_end(merged.back().to, range.to)) {
            merged.back().to = std::move(range.to);
        }
    }
    return of_ranges(std::move(merged));
}

const KeyRange* KeySet::find(ByteView key) const {
    const auto behind = std::ranges::upper_bound(
        ranges_, key, {}, [](const KeyRange& range) { return ByteView(range.from); });
    if (behind == ranges_.begin() || !is_before_end(key, std::prev(behind)->to)) {
        return nullptr;
    }
    return &*std::prev(behind);
}

bool KeySet::covers(ByteView from, ByteView to) const {
    if (!to.empty() && from == to) {
        return !empty();  // what is left behind the last page
    }
    const KeyRange* const range = find(from);
    return range != nullptr && (range->to.empty() || (!to.empty() && to <= range->to));
}

std::vector<KeyRange> KeySet::inside(ByteView from, ByteView to) const {
    std::vector<KeyRange> parts;
    for (const KeyRange& range : ranges_) {
        const ByteView first = std::max<ByteView>(range.from, from);
        const ByteView end = !to.empty() && is_before_end(to, range.to) ? to : ByteView(range.to);
        if (is_before_end(first, end)) {
            parts.push_back({.from = Bytes(first), .to = Bytes(end)});
        }
    }
    return parts;
}

std::vector<KeyRange> KeySet::gaps() const {
    std::vector<KeyRange> gaps;
    Bytes from;
    for (const KeyRange& range : ranges_) {
        if (!range.from.empty()) {
            gaps.push_back({.from = from, .to = range.from});
        }
        from = range.to;
    }
    if (ranges_.empty() || !from.empty()) {
        gaps.push_back({.from = from, .to = {}});
    }
    return gaps;
}

std::vector<Bytes> channel_patterns_of(std::span<const Grant> grants, Verbs verbs) {
    std::set<Bytes> patterns;
    for (const Grant& grant : grants) {
        if ((grant.verbs & verbs) == 0) {
            continue;
        }
        if (grant.channel == kEveryChannel) {
            return {grant.channel};
        }
        patterns.insert(grant.channel);
    }
    return {patterns.begin(), patterns.end()};
}

Permissions::Permissions(std::span<const Grant> grants, std::vector<SelectorPermissions> selectors)
    : in_databases_(permissions_in(kEveryDatabase, grants)),
      elsewhere_(permissions_in(kEveryKeyspace, grants)),
      publishes_(channel_patterns_of(grants, verbs_of(Verb::kPublish))),
      subscribes_(channel_patterns_of(grants, verbs_of(Verb::kSubscribe))),
      selectors_(std::move(selectors)) {
    for (const Grant& grant : grants) {
        verbs_ |= grant.verbs;
        const std::string& name = grant.scope.keyspace;
        if (!name.ends_with('*') && !named_.contains(name)) {
            named_.emplace(name, permissions_in(name, grants));
        }
    }
}

const KeyPermissions& Permissions::in(std::string_view keyspace) const {
    if (const auto found = named_.find(keyspace); found != named_.end()) {
        return found->second;
    }
    return is_redis_database(keyspace) ? in_databases_ : elsewhere_;
}

}  // namespace kvstore::security
