#include "feeds/base/records.h"

#include <algorithm>
#include <iterator>

#include "base/clean_text.h"
#include "base/reason.h"
#include "base/text/ascii.h"

namespace kvstore::feeds {

Status check_name(std::string_view what, std::string_view name) {
    if (!name.empty() && name.size() <= kNameBytesMax &&
        (is_letter(name.front()) || is_digit(name.front())) && has_letters_or(name, "-_.")) {
        return {};
    }
    return {Code::kInvalidArgument,
            "'" + clean_text(name.substr(0, 2 * kNameBytesMax)) + "' is not a valid name for a " +
                std::string(what) + "; use 1 to " + std::to_string(kNameBytesMax) +
                " letters, digits, '-', '_' or '.', and begin with a letter or digit"};
}

Status state_conflict(std::string message) {
    return Status(Code::kConflict, std::move(message)).with_reason(Reason::kFeedState);
}

Status without_key(const Status& failure) {
    const bool names_key = failure.code() == Code::kWrongType || failure.code() == Code::kTooLarge;
    return names_key ? Status(failure.code(),
                              "a key cannot be copied; `kvstore link describe` names it to a user "
                              "who may list the prefix")
                     : failure;
}

void FeedRecord::move_to(const FeedPosition& to) {
    security::KeyRange range = definition.range();
    pin = {.from = std::move(range.from),
           .to = std::move(range.to),
           .bytes_max = definition.hold_bytes,
           .places = to.needed()};
    generation = to.generation;
    position = to.text();
    is_copying = to.copy_from.has_value();
}

void FeedRecord::lose(const Status& why) {
    KVSTORE_ASSERT(!why.ok());
    pin = {};
    lost = why;
}

Status FeedRecord::check_readable() const {
    if (is_lost()) {
        return {Code::kCompacted,
                "feed '" + name + "' is lost: " + std::string(lost.message()) +
                    "; run `kvstore feed reset " + name + "` to get a new copy"};
    }
    return is_paused ? state_conflict("feed '" + name + "' is paused; run `kvstore feed resume " +
                                      name + "`")
                     : Status();
}

std::string_view state_name(const FeedRecord& feed) {
    if (feed.is_lost()) {
        return "lost";
    }
    if (feed.is_paused) {
        return "paused";
    }
    if (!feed.failure.ok()) {
        return "failing";
    }
    return feed.is_copying ? "copying" : "active";
}

std::string_view direction_name(Direction direction) {
    switch (direction) {
        case Direction::kPull: return "pull";
        case Direction::kPush: return "push";
        case Direction::kBoth: break;
    }
    return "both";
}

Revision RangeRevisions::at(ByteView key) const {
    const auto behind = std::ranges::upper_bound(
        parts, key, {}, [](const auto& part) { return ByteView(part.first); });
    return behind != parts.begin() ? std::prev(behind)->second : Revision();
}

std::string_view state_name(const LinkRecord& link,
                            const FeedRecord* feed,
                            std::uint64_t now_ms,
                            std::optional<CopyStatus> copy) {
    // An owner calls at least once a minute, and that is stored within half a minute.
    constexpr std::uint64_t kSilenceMsMax = 180'000;
    const bool is_copying = (feed != nullptr && feed->is_copying) || (copy && !copy->is_consistent);
    if (!link.owner) {
        if (link.origin == Origin()) {
            return "needs-rejoin";
        }
        if (link.is_paused_by_owner) {
            return "paused";
        }
        if (now_ms > link.contact_ms + kSilenceMsMax) {
            return "silent";
        }
        return is_copying ? "copying" : "active";
    }
    const LinkOwner& owner = *link.owner;
    if (owner.needs_rejoin()) {
        return "needs-rejoin";
    }
    if (owner.is_paused) {
        return "paused";
    }
    if (!owner.failure.ok()) {
        return owner.failure.code() == Code::kOutOfRange ? "clock-ahead" : "retrying";
    }
    return owner.stage != LinkOwner::Stage::kRunning || owner.is_pulling_copy || is_copying
               ? "copying"
               : "active";
}

double lag_seconds(const LinkRecord& link,
                   const FeedRecord& feed,
                   std::uint64_t now_ms,
                   std::optional<CopyStatus> copy) {
    if (link.definition.sends()) {
        return feed.lag_seconds(now_ms);
    }
    // A source below level 4 tells no date, so the last contact is the best that is known.
    std::uint64_t source_ms = copy ? copy->source_ms : 0;
    if (source_ms == 0) {
        source_ms = state_name(link, &feed, now_ms, copy) == "active" ? now_ms : link.contact_ms;
    }
    return static_cast<double>(now_ms - std::min(now_ms, source_ms)) / 1000;
}

namespace {

Status missing_status(const std::string& kind, std::string_view name) {
    return {Code::kNotFound,
            "there is no " + kind + " '" + clean_text(name.substr(0, 4 * kNameBytesMax)) +
                "'; `kvstore " + kind + " list` shows them"};
}

}  // namespace

Status FeedRecord::not_found(std::string_view name) {
    return missing_status("feed", name);
}

Status LinkRecord::not_found(std::string_view name) {
    return missing_status("link", name);
}

std::pair<std::string, std::string> split_link_name(const std::string& name) {
    const std::size_t at = name.find('@');
    return {name.substr(0, at), at != std::string::npos ? name.substr(at + 1) : ""};
}

}  // namespace kvstore::feeds
