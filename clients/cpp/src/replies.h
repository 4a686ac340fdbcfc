// Reads the replies of api/kvstore/v1. Unknown fields are skipped, so newer servers work.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "fault.h"
#include "kvstore/feed.h"
#include "kvstore/query.h"
#include "requests.h"

namespace kvstore::detail {

struct OpReply {
    std::uint64_t index = 0;
    OpValue value{};
    std::optional<Fault> fault{};
};

struct Member {
    std::string name{};
    std::string zone{};
    std::string address{};

    bool operator==(const Member&) const = default;
};

// The reply of any method. Each fills the fields that its message has.
struct Reply {
    std::string session{};
    std::optional<Record> record{};  // that was read or replaced
    std::uint64_t revision = 0;
    std::uint64_t count = 0;   // of the keys that were scanned or deleted
    bool took_effect = false;  // `created`, `deleted`, `conditions_held` or `committed`
    bool is_repeat = false;
    std::vector<Record> records{};
    std::optional<Bytes> rest{};  // an encoded Range, to be sent back as it is
    std::vector<OpReply> outcomes{};
    Position position{};
    std::vector<Event> events{};
    std::optional<Fault> fault{};         // that ends a watch
    std::vector<std::uint64_t> leases{};  // granted or kept
    std::vector<Member> members{};
    std::vector<FeedEvent> feed_events{};
    std::uint64_t epoch = 0;
    std::string result_json{};
    QueryPage query_page{};
};

// Merges a message into `reply`. Returns: false if it is malformed.
[[nodiscard]] bool decode(Method method, std::string_view message, Reply& reply);
// Finds the kvstore.v1.Error in a google.rpc.Status.
std::optional<Fault> decode_status(std::string_view status);

}  // namespace kvstore::detail
