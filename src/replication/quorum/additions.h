// Only a replica of a counter's partition can add to it, so other nodes hand their additions over.
#pragma once

#include <span>

#include "async/task.h"
#include "replication/quorum/calls.h"
#include "replication/quorum/codec.h"

namespace kvstore::replication::slices {

class Slice;

// Gives each call its outcome. An addition that may have been done is never sent again.
// Errors: kNotLeader: no replica was ready, and there is time for another try. Those of a KeyCall.
async::Task<Status> forward_additions(Slice* slice,
                                      ByteView place,
                                      std::span<KeyCall* const> calls,
                                      async::Deadline deadline);

async::Task<Result<Parcel>> answer_additions(Slice* slice, const Parcel* question);

}  // namespace kvstore::replication::slices
