// No response to PSYNC breaks the readers, and the way in which it is split makes no difference.
// Every planned command is well formed.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/assert.h"
#include "cli/redis/replay_planner.h"
#include "cli/redis/sync_reader.h"

namespace kvstore::cli::redis {
namespace {

struct Received {
    Bytes snapshot;
    std::map<std::uint64_t, Bytes> commands;  // by database
    StreamPosition end;
    bool has_failed = false;

    bool operator==(const Received&) const = default;
};

void note_commands(ByteView encoded, Bytes& to) {
    to += encoded;
    for (std::vector<ByteView> words; !encoded.empty();) {
        const Result<std::size_t> size = redis_protocol::parse_command(encoded, words);
        KVSTORE_ASSERT(size.ok() && *size > 0);
        encoded.remove_prefix(*size);
    }
}

// Returns: false after an error.
bool plan_all(ReplayPlanner& planner, Received& received) {
    while (true) {
        const Result<Round> round = planner.next_round(1);
        if (!round.ok() || round->end == received.end) {
            return round.ok();
        }
        KVSTORE_ASSERT(!round->is_standalone() || round->writes.empty());
        for (const auto& [database, writes] : round->writes) {
            for (const Round::Write& write : writes) {
                KVSTORE_ASSERT(write.end_offset > received.end.offset);
                note_commands(write.command, received.commands[database]);
            }
        }
        for (const Requests& step : round->steps) {
            note_commands(step.bytes, received.commands[round->end.database]);
        }
        received.end = round->end;
    }
}

Received receive(ByteView input, std::size_t piece_size) {
    Received received;
    SyncReader reader;
    ReplayPlanner planner({});
    Bytes unread;
    for (; !input.empty() && !received.has_failed;
         input.remove_prefix(std::min(piece_size, input.size()))) {
        unread += input.substr(0, piece_size);
        while (reader.stage() != SyncReader::Stage::kStream) {
            const Result<SyncReader::Step> step = reader.read(unread);
            received.has_failed = !step.ok();
            if (!step.ok() || step->size == 0) {
                break;
            }
            received.snapshot += step->snapshot;
            unread.erase(0, step->size);
        }
        if (reader.stage() == SyncReader::Stage::kStream) {
            planner.add(unread);
            unread.clear();
            received.has_failed = !plan_all(planner, received);
        }
    }
    return received;
}

}  // namespace
}  // namespace kvstore::cli::redis

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using kvstore::cli::redis::receive;
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    KVSTORE_ASSERT(receive(input, size) == receive(input, 1 + (size % 50)));
    return 0;
}
