// Reads the headers that both the routes of keys and POST /v1/command use.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "http/message.h"
#include "kv/types/call_context.h"

namespace kvstore::rest {

// Its requests are left out of the metrics and samples that it shows.
inline bool is_from_console(const http::Request& request) {
    return request.header("Kvstore-Client") == "console";
}

// Not set if the header is missing or empty. Its draft standard quotes the text; most clients do
// not.
inline Result<txn::RequestId> request_id_of(const http::Request& request) {
    constexpr std::string_view kHeader = "Idempotency-Key";
    std::string_view text = request.header(kHeader).value_or("");
    if (text.size() >= 2 && text.starts_with('"') && text.ends_with('"')) {
        text = text.substr(1, text.size() - 2);
    }
    if (text.empty()) {
        return txn::RequestId();
    }
    const auto id = txn::RequestId::parse(text);
    return id.ok() ? id : id.status().with_context(std::string(kHeader));
}

}  // namespace kvstore::rest
