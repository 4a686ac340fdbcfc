// The members of a body, read one after the other and checked once at the end.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <boost/json.hpp>

#include "base/bytes.h"
#include "base/status.h"
#include "http/message.h"

namespace kvstore::rest {

// An absent member is empty, false or 0. No body is an empty object.
class Members {
public:
    explicit Members(const http::Request& request);

    void require(std::string_view name);
    // An empty one is refused: it is often a variable that was not set, and absent may mean "all".
    [[nodiscard]] Bytes text(std::string_view name);
    [[nodiscard]] bool truth(std::string_view name);
    [[nodiscard]] std::uint64_t span_ms(std::string_view name);
    [[nodiscard]] std::uint64_t time_ms(std::string_view name, std::uint64_t now_ms);

    // The first error.
    [[nodiscard]] const Status& status() const { return status_; }

private:
    template <typename T>
    T take(Result<T> result);
    void refuse(std::string_view name, std::string_view why);

    Status status_;
    boost::json::object body_;
};

}  // namespace kvstore::rest
