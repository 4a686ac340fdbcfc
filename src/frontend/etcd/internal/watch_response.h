// Gathers the events of one watch, and sends them in one response or in fragments.
#pragma once

#include <cstddef>

#include "frontend/etcd/internal/call.h"
#include "kv/watch/watch.h"

namespace kvstore::etcd {

// Lifetime  One turn of its watch. The call outlives it.
class EventResponse {
public:
    // `request` created the watch, and outlives this object. Events at `read_floor` get no previous
    // record, which Kubernetes takes as the sign of a compaction.
    EventResponse(Call& call, const pb::WatchCreateRequest& request, Revision read_floor)
        : call_(call), request_(request), read_floor_(read_floor) {}

    // Adds the events of one revision that pass the watch's filters.
    void add(const kv::WatchBatch& batch);
    // Of all events that it was given, also those that were filtered out.
    [[nodiscard]] std::size_t seen_bytes() const { return seen_bytes_; }
    // Returns: the revision of the last event; 0: there was none to send.
    Revision send();

private:
    Call& call_;
    const pb::WatchCreateRequest& request_;
    Revision read_floor_;
    pb::WatchResponse response_;
    std::size_t seen_bytes_ = 0;
};

}  // namespace kvstore::etcd
