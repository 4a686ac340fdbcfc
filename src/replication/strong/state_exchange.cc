#include "replication/strong/state_exchange.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/landmark.h"
#include "base/log.h"
#include "replication/replica/group_meta.h"
#include "replication/replica/log/kept_entries.h"
#include "replication/shard_folder.h"
#include "replication/strong/state_transfer.h"
#include "wire/topics.h"

namespace kvstore::replication {
namespace {

constexpr Duration kStreamLook = std::chrono::milliseconds(10);
constexpr Duration kOpenPatience = std::chrono::seconds(5);
// Until the receiver has made everything durable and installed it.
constexpr Duration kInstallPatience = std::chrono::minutes(10);

std::string replaced_folder(ShardId shard) {
    return shard_folder(shard) + "/replaced";
}

class Received final : public ReceivedState {
public:
    Received(env::Env& env, StateOwner& owner, ShardDescription description)
        : env_(env), owner_(owner), description_(std::move(description)) {}
    virtual ~Received() = default;

    async::Task<Result<std::unique_ptr<storage::Engine>>> adopt() override {
        const ShardId shard = description_.id;
        KVSTORE_CO_TRY_OK(
            co_await env_.disk.rename(shard_engine_folder(shard), replaced_folder(shard)));
        KVSTORE_CO_TRY_OK(co_await settle_received_state(&env_.disk, shard));
        co_return co_await owner_.open_engine(description_, shard_engine_folder(shard));
    }

private:
    env::Env& env_;
    StateOwner& owner_;
    ShardDescription description_;
};

}  // namespace

async::Task<Status> settle_received_state(env::Disk* disk, ShardId shard) {
    KVSTORE_CO_TRY(const bool has_engine, co_await disk->exists(shard_engine_folder(shard)));
    KVSTORE_CO_TRY(const bool has_received, co_await disk->exists(shard_received_folder(shard)));
    if (!has_engine && has_received) {
        KVSTORE_CO_TRY_OK(
            co_await disk->rename(shard_received_folder(shard), shard_engine_folder(shard)));
        KVSTORE_CO_TRY_OK(co_await disk->sync_directory(shard_folder(shard)));
    }
    for (const std::string& rubbish : {replaced_folder(shard),
                                       shard_received_folder(shard),
                                       shard_incoming_folder(shard),
                                       kept_folder(shard)}) {
        KVSTORE_CO_TRY(const bool exists, co_await disk->exists(rubbish));
        if (exists) {
            KVSTORE_CO_TRY_OK(co_await disk->remove(rubbish));
        }
    }
    co_return Status();
}

StateExchange::StateExchange(
    env::Env& env, StateOwner& owner, rpc::Messenger& transport, NodeId self, NodeSums* sums)
    : env_(env),
      owner_(owner),
      transport_(transport),
      self_(self),
      node_streams_(sums != nullptr ? sums->state_streams : own_streams_),
      ended_(env.scheduler),
      slots_(env.scheduler, kStreamsMax),
      gate_(env.scheduler) {}

async::Task<void> StateExchange::stop() {
    is_stopping_ = true;
    for (auto& [which, sending] : sending_) {
        break_off(sending);
    }
    for (const auto& [shard, receiving] : receiving_) {
        receiving.stream->cancel();
    }
    co_await gate_.close();
}

void StateExchange::cancel(ShardId shard) {
    for (auto& [which, sending] : sending_) {
        if (which.first == shard) {
            break_off(sending);
        }
    }
    if (const auto found = receiving_.find(shard); found != receiving_.end()) {
        found->second.stream->cancel();
    }
}

async::Task<void> StateExchange::end(ShardId shard) {
    cancel(shard);
    while (is_busy_with(shard)) {
        ended_.reset();
        co_await ended_;
    }
}

// One that waits for a slot has nothing of the replica yet, and will not look for it.
bool StateExchange::is_busy_with(ShardId shard) const {
    return receiving_.contains(shard) || std::ranges::any_of(sending_, [shard](const auto& entry) {
               return entry.first.first == shard && entry.second.is_running;
           });
}

void StateExchange::cancel_stale() {
    for (auto& [which, sending] : sending_) {
        ShardDescription description;
        const RaftGroup* const group = owner_.find_replica(which.first, &description);
        if (group == nullptr || !group->is_leader()) {
            break_off(sending);
        }
    }
}

void StateExchange::break_off(Sending& sending) {
    if (!sending.is_cancelled) {
        sending.is_cancelled = true;
        if (sending.stream != nullptr) {
            sending.stream->cancel();
        }
    }
}

// ---- sending ----

void StateExchange::send(ShardId shard, NodeId to) {
    // The core asks again when it hears that a stream has failed.
    if (!is_stopping_ && sending_.try_emplace({shard, to}).second) {
        gate_.spawn(send_and_report(shard, to));
    }
}

async::Task<void> StateExchange::send_and_report(ShardId shard, NodeId to) {
    co_await slots_.acquire();
    Sending& sending = sending_.at({shard, to});
    Status sent(Code::kUnavailable, "it was cancelled");
    const bool may_send = co_await take_stream_of_node(&sending);
    if (may_send) {
        sending.is_running = true;
        sent = co_await send_state_of(shard, to);
        --node_streams_;
    }
    const bool is_cancelled = sending.is_cancelled;
    slots_.release();
    sending_.erase({shard, to});
    ended_.set();
    if (sent.ok()) {
        reach(Landmark::kStateSent);
    } else if (!is_cancelled) {
        log_warning("sending a snapshot failed; retrying",
                    {{"shard", shard.value()}, {"to", to.value()}, {"reason", sent.to_string()}});
    }
    ShardDescription description;
    RaftGroup* const group = owner_.find_replica(shard, &description);
    if (group != nullptr) {
        group->on_snapshot_sent(
            to, sent.ok() ? raft::SnapshotOutcome::kArrived : raft::SnapshotOutcome::kFailed);
    }
}

// It looks again and again, so that a core that stops need not wait for another's stream.
async::Task<bool> StateExchange::take_stream_of_node(const Sending* sending) {
    while (!sending->is_cancelled) {
        std::uint64_t count = node_streams_;
        if (count >= kStreamsMax) {
            co_await env_.clock.sleep(kStreamLook);
        } else if (node_streams_.compare_exchange_strong(count, count + 1)) {
            co_return true;
        }
    }
    co_return false;
}

async::Task<Status> StateExchange::send_state_of(ShardId shard, NodeId to) {
    TransferHeader header;
    RaftGroup* const group = owner_.find_replica(shard, &header.shard);
    if (group == nullptr || !group->is_leader()) {
        co_return Status(Code::kUnavailable, "this node does not lead the shard");
    }
    async::Gate& gate = group->gate();
    if (!gate.try_enter()) {
        co_return Status(Code::kUnavailable, "the shard is closing");
    }
    Status sent;
    {
        header.from = self_;
        header.term = group->term();
        auto source = co_await group->snapshot_source_when_ready();
        sent = group->term() == header.term ? source.status()
                                            : Status(Code::kUnavailable, "leadership was lost");
        if (sent.ok()) {
            header.applied = (*source)->applied_index();
            sent = co_await send_stream(source->get(), std::move(header), to);
        }
    }
    gate.leave();
    co_return sent;
}

async::Task<Status> StateExchange::send_stream(storage::SnapshotSource* source,
                                               TransferHeader header,
                                               NodeId to) {
    auto opened =
        co_await transport_.open_stream(to,
                                        wire::kRaftTopic,
                                        encode_transfer_header(header),
                                        async::Deadline::after(env_.clock.now(), kOpenPatience));
    KVSTORE_CO_TRY(const std::unique_ptr<rpc::OutgoingStream> stream, std::move(opened));
    Sending& sending = sending_.at({header.shard.id, to});
    if (sending.is_cancelled) {
        co_return Status(Code::kUnavailable, "it was cancelled");
    }
    sending.stream = stream.get();
    Status sent = co_await send_state(source, stream.get());
    if (sent.ok()) {
        auto answered =
            co_await stream->finish(async::Deadline::after(env_.clock.now(), kInstallPatience));
        sent = answered.status();
    }
    sending.stream = nullptr;
    co_return sent;
}

// ---- receiving ----

async::Task<Result<Bytes>> StateExchange::receive(NodeId from,
                                                  Bytes header,
                                                  std::unique_ptr<rpc::IncomingStream> stream) {
    if (!gate_.try_enter()) {
        co_return Status(Code::kUnavailable, "the server is stopping");
    }
    const Status received =
        co_await receive_and_install(from, std::move(header), std::move(stream));
    gate_.leave();
    if (!received.ok()) {
        co_return received;
    }
    co_return Bytes();
}

async::Task<Status> StateExchange::receive_and_install(
    NodeId from, Bytes header_bytes, std::unique_ptr<rpc::IncomingStream> stream) {
    KVSTORE_CO_TRY(const TransferHeader header, decode_transfer_header(header_bytes));
    const ShardId shard = header.shard.id;
    if (header.from != from) {
        co_return Status(Code::kInvalidArgument, "the snapshot does not belong to its sender");
    }
    const Receiving receiving{.stream = stream.get(), .from = from, .term = header.term};
    const auto [known, is_first] = receiving_.emplace(shard, receiving);
    if (!is_first) {
        // Its sender has given it up or been deposed, and may be unable to say so.
        const Receiving& other = known->second;
        if (header.term > other.term || (header.term == other.term && from == other.from)) {
            other.stream->cancel();
        }
        co_return Status(Code::kUnavailable, "a snapshot of this shard is already being received");
    }
    ShardDescription description;
    RaftGroup* const group = owner_.find_replica(shard, &description);
    Status done;
    if (group != nullptr && group->shard().applied_index() >= header.applied) {
        // Its sender does not know, since an answer was lost. The group tells it.
        done = co_await install(header, GroupMeta());
    } else {
        auto meta = co_await store(header, stream.get());
        done = meta.status();
        if (done.ok()) {
            done = co_await install(header, *std::move(meta));
        }
    }
    receiving_.erase(shard);
    ended_.set();
    co_return done;
}

// Everything up to a complete and durable state in received/.
async::Task<Result<GroupMeta>> StateExchange::store(TransferHeader header,
                                                    rpc::IncomingStream* stream) {
    env::Disk& disk = env_.disk;
    const ShardId shard = header.shard.id;
    ShardDescription description;
    RaftGroup* const group = owner_.find_replica(shard, &description);
    if (group == nullptr) {
        co_return Status(Code::kNotFound, "no replica of shard " + std::to_string(shard.value()));
    }
    KVSTORE_CO_TRY_OK(co_await disk.remove(shard_incoming_folder(shard)));
    auto opened = co_await owner_.open_engine(header.shard, shard_incoming_folder(shard));
    KVSTORE_CO_TRY(const std::unique_ptr<storage::Engine> engine, std::move(opened));
    const Status stored = co_await receive_state(stream, engine.get(), header.applied);
    auto meta = co_await load_group_meta(engine.get());
    const Status closed = co_await engine->close();
    KVSTORE_CO_TRY_OK(stored);
    KVSTORE_CO_TRY_OK(closed);
    KVSTORE_CO_TRY_OK(meta.status());
    if (!meta->has_value()) {
        co_return Status(Code::kCorruption, "the received snapshot lacks its group record");
    }
    KVSTORE_CO_TRY_OK(co_await disk.remove(shard_received_folder(shard)));
    KVSTORE_CO_TRY_OK(
        co_await disk.rename(shard_incoming_folder(shard), shard_received_folder(shard)));
    KVSTORE_CO_TRY_OK(co_await disk.sync_directory(shard_folder(shard)));
    co_return **std::move(meta);
}

async::Task<Status> StateExchange::install(TransferHeader header, GroupMeta meta) {
    const ShardId shard = header.shard.id;
    raft::Message message;
    message.kind = raft::MessageKind::kSnapshot;
    message.group = GroupId(shard.value());
    message.from = header.from;
    message.to = self_;
    message.term = header.term;
    message.snapshot = std::make_shared<const raft::SnapshotMeta>(raft::SnapshotMeta{
        .index = header.applied, .term = meta.term, .conf = std::move(meta.conf)});
    // The replica may have gone while the state came.
    ShardDescription description;
    RaftGroup* const group = owner_.find_replica(shard, &description);
    if (group == nullptr) {
        co_return Status(Code::kUnavailable, "the replica was removed");
    }
    Received state(env_, owner_, header.shard);
    co_return co_await group->install_snapshot(std::move(message), &state);
}

}  // namespace kvstore::replication
