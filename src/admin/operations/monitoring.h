// What the operations on the Monitor share.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "admin/dispatch.h"
#include "admin/monitor/key_history.h"
#include "admin/monitor/series.h"
#include "http/spelling.h"

namespace kvstore::admin {

constexpr Field window_field(std::uint64_t max_ms) {
    return {.name = "window",
            .type = Field::Type::kDuration,
            .help = "how far to look back",
            .place = Field::Place::kQuery,
            .min = 1000,
            .max = max_ms};
}

inline Result<Monitor*> monitor_of(const Call& call) {
    if (call.services().monitor == nullptr) {
        return Status(Code::kUnimplemented, "this node records no history of itself");
    }
    return call.services().monitor;
}

inline bool may_list(const Call& call, std::string_view keyspace, ByteView key) {
    return call.services().access.authorizer().may(
        call.context(), security::Verb::kList, keyspace, key);
}

inline boost::json::value per_second(const HotKeys& hot, std::uint64_t count) {
    return rounded_number(static_cast<double>(count) * 1000 /
                          static_cast<double>(std::max<std::uint64_t>(hot.covered_ms, 1)));
}

// `names` are in the order of the enum. The first is the default. Errors: kInvalidArgument.
template <typename Enum>
Result<Enum> choice_of(const Fields& fields,
                       std::string_view field,
                       std::span<const std::string_view> names) {
    const auto found =
        fields.has(field) ? std::ranges::find(names, fields.text(field)) : names.begin();
    if (found == names.end()) {
        std::string choices;
        for (const std::string_view name : names) {
            choices.append(choices.empty() ? "" : ", ").append(name);
        }
        return http::refuse_name(field, "must be one of " + choices);
    }
    return static_cast<Enum>(found - names.begin());
}

}  // namespace kvstore::admin
