// The time by which programs across shards see hash fields expire.
//
// This node's clock can differ from a leader's by kClockMarginMs. If a fetched hash has a deadline
// that close, its leader tells the time, as the stamp of an empty command. That time is later than
// all fetches, and every write with an earlier stamp is applied before the program is validated.
// A leader that can log nothing is asked for its clock instead. That is enough for a program that only
// reads, since its validation waits for pending renewals as any read does.
#pragma once

#include <cstdint>

#include "kv/data/writes.h"
#include "kv/programs/fetching_source.h"

namespace kvstore::kv {

// Whether a fetched hash has a deadline that some leader may have reached at `date_ms`.
[[nodiscard]] bool has_near_deadline(const FetchingSource& source, std::uint64_t date_ms);

struct ProgramDate {
    std::uint64_t date_ms = 0;
    Status write_refusal{};  // of a leader that could not log the date: the programs must not write
};

// Returns: the date for programs on what `source` has fetched.
// Errors:  those of a write, without effect.
async::Task<Result<ProgramDate>> choose_program_date(ShardClient* reader,
                                                     Writes* writes,
                                                     const CallContext* context,
                                                     KeyspaceHandle keyspace,
                                                     const FetchingSource* source);

}  // namespace kvstore::kv
