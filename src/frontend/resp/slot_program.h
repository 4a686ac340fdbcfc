// A slot's command or transaction as a program, on the client's core: from its bytes to its reply.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/reads/program_order.h"
#include "frontend/resp/internal/request_reader.h"
#include "kv/programs/program_call.h"
#include "redis/program_codec.h"

namespace kvstore::resp {

class Tracker;

// Lifetime  Owned by its slot, and used again with it.
// Runs on   One core.
class SlotProgram final : public kv::ProgramCall {
public:
    enum class Attempt : std::uint8_t { kFirst, kRetry };

    SlotProgram(Hub& hub, Slot& slot) : hub_(hub), slot_(slot) {}
    virtual ~SlotProgram() = default;

    // Begins the program, for the slot's keyspace and transaction. Requires: it has a session.
    // Errors: those of access::Authorizer.
    Status begin(Attempt which = Attempt::kFirst);
    void add(Arguments arguments) { redis::put_program_command(program, arguments); }
    // Instead of add(): makes it a run, with a program for each request.
    void add_run(Requests requests);
    // Each of these three finishes the slot, perhaps within the call.
    // `shard` is null if the program needs several. Returns: the lane in which others can follow it.
    std::uint8_t submit(const kv::ShardHandle& shard);
    // For a read of collections. It goes to the leader only if this node has no replica.
    async::Task<void> read(ProgramPlace place);
    // Fails all its programs. Requires: `why` has no effect.
    void refuse(const Status& why);

    void on_program_failed(const Status& why) override;

    // Runs the slot's blocking command once, and leaves its reply in the slot without finishing it.
    // The reply is empty if the attempt was withdrawn in time. Requires: the slot has a session.
    async::Task<Status> attempt(Attempt which);

    // Whether the pipeline counts it.
    bool is_counted = false;

private:
    void on_reply(ByteView reply, Bytes& buffer) override;
    void on_written(ShardId shard, Revision revision) override;
    async::Task<bool> wait_for_turn() override;
    // Null if the connection has closed, or does not track keys.
    [[nodiscard]] Tracker* tracker() const;
    [[nodiscard]] std::vector<Bytes> named_keys() const override;
    async::Task<void> run_across();
    void hold_back_next_read(ProgramPlace& place);
    async::Task<void> start_read(ProgramPlace place);
    async::Task<void> read_in_order(kv::ShardHandle shard,
                                    std::vector<Bytes> keys,
                                    ProgramPlace place);
    // Returns: whether it is the reply of the whole program.
    bool take(redis::ReplyItem kind, ByteView bytes, Bytes& buffer);
    void take_permission_item(redis::ReplyItem kind, ByteView bytes);
    void take_message(ByteView item);
    void take_reply(ByteView reply, Bytes& buffer);
    void take_retry(ByteView item);
    void end();
    void report_replies();

    Hub& hub_;
    Slot& slot_;
    kv::CallContext caller_;         // for the audit log; the connection may close first
    std::size_t next_step_ = 0;      // of the transaction
    std::size_t first_publish_ = 0;  // its first step that is a PUBLISH, or its size
    async::OneShot<Status>* attempt_ = nullptr;  // gets the outcome instead of the slot
    ShardId target_;                             // of the last submit(); 0: several shards
    bool is_retry_ = false;
    std::uint64_t change_count_ = 0;  // of the tracking table, when it began
    // Of a read that has gone to the leader, so that later reads find its lane until it ends.
    std::shared_ptr<ProgramPlace::Signal> position_;
    // Of a read during a split or merge. It is published when the read ends.
    std::shared_ptr<ProgramPlace::Signal> moved_position_;
    std::shared_ptr<ProgramStage> stage_;  // of a read
};

// Sends the message of an item of kind kMessage.
void publish_item(Hub& hub, ByteView item);

}  // namespace kvstore::resp
