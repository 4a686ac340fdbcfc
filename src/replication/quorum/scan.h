// Scans in the order of tokens. One step covers partitions with the same readers, asks as many of them as
// a read does, and merges their rows. It writes nothing back.
#pragma once

#include "async/task.h"
#include "replication/quorum/calls.h"
#include "replication/quorum/codec.h"

namespace kvstore::replication::slices {

class Slice;

// Requires: step.from lies in the slice. Errors: kUnavailable, kNotFound (dropped), kTooLarge.
async::Task<Result<Scanned>> scan_step(Slice* slice, ScanStep step);

async::Task<Result<Parcel>> answer_scan(Slice* slice, const Parcel* question);

}  // namespace kvstore::replication::slices
