#pragma once

#include <optional>
#include <span>
#include <vector>

#include "call.h"

namespace kvstore::detail {

// `context` gives an error its request id, node and attempts.
OpResult result_of(OpReply op, const Error& context);

// The outcomes of a batch over all its attempts. A repeat sends the whole batch
// with the same id, and each shard that has done its part answers from memory.
class Batch {
public:
    Batch(std::span<const Op> ops, const CallOptions& options);

    // Takes the outcomes of one attempt. Returns: a fault if some are not settled.
    std::optional<Fault> judge(Reply& reply);
    Result<std::vector<OpResult>> take_results(const Ending& ending);

private:
    struct Place {
        bool is_write = false;
        bool may_be_done = false;
        std::optional<OpReply> outcome{};

        [[nodiscard]] bool is_settled() const {
            return outcome && (!outcome->fault || outcome->fault->is_verdict);
        }
    };

    std::vector<Place> places_;
    bool has_given_id_;  // so the user may have sent it before
};

}  // namespace kvstore::detail
