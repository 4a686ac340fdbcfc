#include "replication/programs/pass.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "base/fields.h"
#include "mvcc/programs/field_expiry.h"
#include "replication/programs/staged_replies.h"

namespace kvstore::replication {
namespace {

// A batch ends with the program that passes one of these.
constexpr std::size_t kBatchWrittenBytesMax = 1U << 20U;
constexpr std::size_t kBatchReplyBytesMax = 256U << 10U;
// The replies of a batch that writes are logged. A larger one costs more there than a batch of its own.
constexpr std::size_t kLoggedReadBytesMax = 64U << 10U;
// The programs of a batch share one limit, so the earlier ones must leave most of it.
constexpr std::size_t kBatchShareOfLimit = 8;
// A program that writes more needs stages, or an entry of its own.
constexpr std::size_t kFastWrittenBytesMax = 2U << 20U;

// While the deletion of pages is behind, a batch ends with so many bytes of them. A program that
// writes more counts as long, and so waits without delaying others.
constexpr std::size_t kSparedPageBytesMax = 16U << 10U;

// For a guess at the number of keys of a batch.
constexpr std::size_t kShortProgramBytes = 32;
constexpr std::size_t kExpectedKeysMax = 1024;

// Enough for a pop of the largest element.
constexpr std::size_t kKeptRepliesBytesMax = 18U << 20U;
// For a command's stamp and control.
constexpr std::size_t kEntrySpareBytes = 1024;

void add_reply(Bytes& replies, Ending ending, ByteView reply) {
    put_fixed(replies, ending);
    put_length_prefixed(replies, reply);
}

// Takes the buffer of a large reply, which ends its batch.
void move_reply(Bytes& replies, Bytes& reply) {
    if (reply.size() <= kBatchReplyBytesMax) {
        add_reply(replies, Ending::kDone, reply);
        return;
    }
    put_fixed(replies, Ending::kDone);
    put_varint(replies, reply.size());
    replies.swap(reply.insert(0, replies));
}

// Fetches the keys of the next programs into the CPU's cache. Returns: how many programs.
std::size_t hint_at_programs(const ProgramRunner& runner, LeaderSource& source, Decoder programs) {
    std::array<ByteView, storage::kRunKeysMax> keys;
    std::size_t count = 0;
    while (count < keys.size() && programs.ok() && !programs.at_end()) {
        keys[count++] = runner.likely_key(programs.length_prefixed());
    }
    source.hint_all(std::span(keys).first(count));
    return count;
}

// No schema keeps the fields of a hash from expiring.
Status check_writes(const LeaderSource& source, ByteView program, mvcc::Workspace& workspace) {
    if (!source.links().empty()) [[unlikely]] {
        KVSTORE_TRY_OK(workspace.check_links(source.links()));
    }
    return source.tables()->all.empty() || program.starts_with(mvcc::kFieldExpiryProgram)
               ? Status()
               : workspace.check_tables();
}

std::size_t written_page_bytes(const mvcc::Workspace& workspace) {
    std::size_t bytes = 0;
    workspace.visit_writes([&bytes](ByteView /*key*/, const std::optional<mvcc::Record>& state) {
        bytes += state && state->kind == mvcc::ValueKind::kPage ? state->value.size() : 0;
    });
    return bytes;
}

// A reply that must be staged makes every program that writes a long one.
std::size_t fast_written_bytes_max(const LeaderSource& source, ByteView reply) {
    const bool is_staged = reply.size() > kUnstagedRepliesBytesMax && source.must_stage_replies();
    return is_staged ? 0 : kFastWrittenBytesMax;
}

// Returns: why a short program cannot stay in its batch. `page_bytes` are those of the batch so far.
Obstacle find_late_obstacle(const LeaderSource& source,
                            ByteView program,
                            const mvcc::Workspace& workspace,
                            std::size_t& page_bytes) {
    if (source.must_spare_pages() && !program.starts_with(mvcc::kFieldExpiryProgram)) [[unlikely]] {
        const std::size_t before = std::exchange(page_bytes, written_page_bytes(workspace));
        if (page_bytes > before + kSparedPageBytesMax) {
            return Obstacle::kLong;
        }
    }
    return source.meets_program_locks(workspace) ? Obstacle::kLockedByProgram : Obstacle::kNone;
}

// The most that a command takes in its entry, without its control.
std::size_t entry_bytes_max(const mvcc::Command& command) {
    std::size_t bytes = 0;
    for (const mvcc::KeyCondition& test : command.conditions) {
        bytes += mvcc::encoded_bytes_max({.key = test.key, .condition = test.condition});
    }
    for (const mvcc::Operation& operation : command.operations) {
        bytes += mvcc::encoded_bytes_max(operation);
    }
    return bytes;
}

}  // namespace

Pass run_pass(ProgramRunner& runner, LeaderSource& source, ByteView batch, PassMode mode) {
    mvcc::Workspace::Setting setting = source.setting();
    setting.expected_keys = std::min(batch.size() / kShortProgramBytes, kExpectedKeysMax);
    setting.recorded = &source.recorded();
    Pass pass{.workspace = std::make_unique<mvcc::Workspace>(source, setting), .replies = {}};
    mvcc::Workspace& workspace = *pass.workspace;
    Bytes reply;
    std::size_t hinted = 0;
    std::size_t page_bytes = 0;
    bool has_large_read = false;
    for (Decoder programs(batch); !programs.at_end(); --hinted) {
        hinted = hinted > 0 ? hinted : hint_at_programs(runner, source, programs);
        const ByteView program = programs.length_prefixed();
        if (!programs.ok()) {
            break;
        }
        const std::size_t written_before = workspace.written_bytes();
        reply.clear();
        source.begin_program(workspace);
        workspace.begin_program();
        if (program.starts_with(mvcc::kFieldExpiryProgram)) {
            mvcc::remove_due_fields(workspace, program.substr(1));
        } else {
            runner.run(program, workspace, reply);
        }
        Obstacle obstacle = source.obstacle();
        KVSTORE_ASSERT(workspace.has_stopped() == (obstacle != Obstacle::kNone));
        if (obstacle == Obstacle::kNone && mode != PassMode::kFirstAlone &&
            workspace.written_bytes() > written_before + fast_written_bytes_max(source, reply)) {
            obstacle = Obstacle::kLong;
        }
        if (obstacle == Obstacle::kNone) {
            obstacle = find_late_obstacle(source, program, workspace, page_bytes);
        }
        // The shard would refuse the whole batch for the write of one program.
        const Status allowed =
            obstacle == Obstacle::kNone ? check_writes(source, program, workspace) : Status();
        if (obstacle != Obstacle::kNone || !allowed.ok()) {
            workspace.roll_back();
        }
        has_large_read = has_large_read || (reply.size() > kLoggedReadBytesMax &&
                                            workspace.written_bytes() == written_before);
        if (has_large_read && workspace.has_writes() && !pass.replies.empty()) {
            workspace.roll_back();
            break;
        }
        if (pass.obstacle == Obstacle::kNone) {
            pass.obstacle = obstacle;
            if (!allowed.ok()) {
                add_reply(pass.replies, Ending::kRefused, encode_fields(allowed));
            } else if (obstacle == Obstacle::kNone) {
                move_reply(pass.replies, reply);
            } else if (obstacle == Obstacle::kOtherShard) {
                add_reply(pass.replies, Ending::kNeedsOtherShards, {});
            }
        }
        const bool looks_ahead = mode == PassMode::kLookAhead && pass.obstacle == Obstacle::kOnDisk;
        if (mode >= PassMode::kFirst || (pass.obstacle != Obstacle::kNone && !looks_ahead) ||
            source.steps() >= LeaderSource::kStepsMax || page_bytes >= kSparedPageBytesMax ||
            workspace.written_bytes() >= std::min(kBatchWrittenBytesMax, source.full_bytes()) ||
            workspace.byte_count() >= setting.bytes_max / kBatchShareOfLimit ||
            pass.replies.size() >= kBatchReplyBytesMax) {
            break;
        }
    }
    if (mode == PassMode::kLookAhead && pass.obstacle == Obstacle::kOnDisk) {
        pass.replies.clear();
    }
    return pass;
}

Bytes replies_to_keep(ByteView replies, const mvcc::Command& command) {
    if (replies.size() <= kBatchReplyBytesMax) {
        return Bytes(replies);
    }
    if (replies.size() <= kKeptRepliesBytesMax &&
        entry_bytes_max(command) + replies.size() + kEntrySpareBytes <=
            mvcc::kShortCommandBytesMax) {
        return Bytes(replies);
    }
    // A batch ends with its first large reply.
    Bytes kept;
    for (Decoder all(replies); all.ok() && !all.at_end();) {
        const auto ending = all.fixed<Ending>();
        const ByteView reply = all.length_prefixed();
        const bool fits = reply.size() <= kBatchReplyBytesMax;
        add_reply(kept, fits ? ending : Ending::kReplyLost, fits ? reply : ByteView());
    }
    return kept;
}

}  // namespace kvstore::replication
