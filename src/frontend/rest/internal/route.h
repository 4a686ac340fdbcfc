// A row of the table of routes.
#pragma once

#include <cstdint>
#include <string_view>

#include "admin/operation.h"
#include "frontend/rest/internal/names.h"
#include "frontend/rest/service.h"

namespace kvstore::rest {

// What a request needs before its handler runs. access::Access authorizes what that then does.
enum class Need : std::uint8_t { kNothing, kKeys, kLogin, kObserve, kOperation };

// A path, exact or with a name in it, and what it answers to one method.
struct RestService::Route {
    Need need;
    http::Method method;
    std::string_view path;
    bool is_prefix;   // `path` ends in '/', and what follows is a name
    Handler handler;  // null for an admin operation
    RouteNames names;
    std::string_view suffix = {};  // after the name
    std::string_view infix = {};   // between two names
    const admin::Operation* operation = nullptr;

    [[nodiscard]] bool has_session() const {
        return need == Need::kKeys ||
               (operation != nullptr &&
                operation->http.context == admin::HttpOptions::Context::kData);
    }

    [[nodiscard]] bool matches(std::string_view requested) const {
        if (!is_prefix) {
            return requested == path;
        }
        return requested.size() >= path.size() + suffix.size() && requested.starts_with(path) &&
               requested.ends_with(suffix) &&
               (infix.empty() || requested.find(infix, path.size()) != std::string_view::npos);
    }
};

}  // namespace kvstore::rest
