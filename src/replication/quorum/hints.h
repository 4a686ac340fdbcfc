// Hands rows to the nodes that have missed them. A hint names a row of a partition that this node holds;
// a stand-in's row is a copy for a partition that it does not hold.
//
// The keys are offered first, and the rows that are asked for are sent as they are now. A note goes
// only once the receiver has the row on its disk.
#pragma once

#include "async/task.h"
#include "replication/quorum/codec.h"

namespace kvstore::replication::slices {

class Slice;

// Goes once through the notes for all nodes that can be reached. Requires: the store serves.
async::Task<void> deliver_hints(Slice* slice);

async::Task<Result<Parcel>> answer_offer(Slice* slice, const Parcel* question);
async::Task<Result<Parcel>> answer_copies(Slice* slice, const Parcel* question);

}  // namespace kvstore::replication::slices
