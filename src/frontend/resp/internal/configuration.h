// The parameters of CONFIG GET and CONFIG SET, with names and values as Redis spells them.
//
// What a parameter asks for is done, or refused with what to do instead. Those that only tune how
// fast Redis does something, or how it stores types that are not here, have nothing to promise:
// they are remembered, since tools set them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "access/access.h"
#include "frontend/resp/internal/subscriber.h"
#include "frontend/resp/server.h"

namespace kvstore::resp {

inline constexpr std::string_view kKeyspaceEventsParameter = "notify-keyspace-events";
inline constexpr std::string_view kTrackingKeysParameter = "tracking-table-max-keys";
inline constexpr std::string_view kSlowLogThresholdParameter = "slowlog-log-slower-than";
inline constexpr std::string_view kSlowLogLengthParameter = "slowlog-max-len";
inline constexpr std::string_view kStreamBlockEntriesParameter = "stream-node-max-entries";
inline constexpr std::string_view kStreamBlockBytesParameter = "stream-node-max-bytes";

// "100mb": k, m, g are powers of 1000, kb, mb, gb of 1024.
[[nodiscard]] std::optional<std::uint64_t> parse_memory(std::string_view text);

class Configuration {
public:
    // With the values that are in force.
    Configuration(const Options& options, const kv::Limits& limits);

    [[nodiscard]] const std::map<std::string, std::string, std::less<>>& all() const {
        return values_;
    }
    // Requires: there is such a parameter.
    [[nodiscard]] std::string_view value(std::string_view name) const;
    // As above, of one that is a number or a size.
    [[nodiscard]] std::uint64_t number(std::string_view name) const;

    // The class `pubsub` of client-output-buffer-limit.
    [[nodiscard]] const SubscriberLimits& subscriber_limits() const { return subscriber_limits_; }

    // Whether `value` may be given to the parameter: empty, or why not.
    [[nodiscard]] std::string refusal(std::string_view name, std::string_view value) const;
    [[nodiscard]] static bool is_known(std::string_view name);
    // Requires: refusal() is empty.
    void set(std::string_view name, std::string_view value);

private:
    std::map<std::string, std::string, std::less<>> values_;
    SubscriberLimits subscriber_limits_;
};

}  // namespace kvstore::resp
