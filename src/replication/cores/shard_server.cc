#include "replication/cores/shard_server.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/parse.h"
#include "replication/host/shown_end.h"

namespace kvstore::replication {
namespace {

constexpr std::size_t kSpareVisitsMax = 16'384;
constexpr std::size_t kSpareVisitBytesMax = 1024;

void put_failure(Bytes& to, const Status& why) {
    to.clear();
    put_fixed(to, ReplyItem::kFailed);
    env::put_status(to, why);
}

}  // namespace

// The calls of one core on one shard that are under way, oldest first. It owns them.
struct ShardServer::Queue {
    Served* shard = nullptr;
    Visit* first = nullptr;
    Visit* last = nullptr;
    Revision answered{};  // the highest of the outcomes that have left it

    // Whether a read that has left the queue sees all commands before it and none behind it, in a
    // replica that has gained company since the read was sent.
    //
    // The sender saw can_read_now() after the read began, so the replica is fresh enough. But a
    // command that was forwarded to a new leader is answered before or after it is applied here.
    [[nodiscard]] bool shows_its_turn(Group& group) const {
        if (!group.has_replica() || !group.health().ok() || group.facts().is_closed() ||
            group.facts().is_superseded) {
            return false;
        }
        return first == nullptr ? group.revision() >= answered : group.revision() == answered;
    }
};

struct ShardServer::Served {
    Group* group = nullptr;  // null: forgotten
    std::uint32_t epoch = 0;
    std::vector<Queue> queues;  // by core
};

// A command until its outcome, or a read until its turn.
class ShardServer::Visit final : public Proposal {
public:
    enum class State : std::uint8_t { kProposed, kAnswered, kRead };

    explicit Visit(ShardServer& server) : server_(server) {}
    virtual ~Visit() = default;

    void on_operation(std::size_t /*at*/, const mvcc::OperationResult& result) override {
        const std::size_t size = result.previous ? result.previous->value.size() : 0;
        // A result without a value is about as long as its operation was.
        const bool fits = size == 0 || server_.room_.has_room_for_outcome(bytes.size() + size);
        if (lacking_bytes > 0 || !fits) {
            lacking_bytes += bytes.size() + size;
            recycle(bytes, kRecycledBytesMax);
            return;
        }
        Group* const group = queue->shard->group;
        put_fixed(bytes, ReplyItem::kOperation);
        put_result(bytes, result);
        KeyCounts counts;
        if (is_command && group != nullptr) {
            const ReplicaFacts facts = group->facts();
            counts = {.all = facts.key_count, .expiring = facts.expiring_key_count};
        }
        put_fixed(bytes, counts);
    }
    void on_command(const mvcc::CommandResult& result) override {
        revision = result.revision;
        if (lacking_bytes > 0) {
            on_failed(server_.lack_of_room(lacking_bytes).with_unknown_effect());
            return;
        }
        put_fixed(bytes, ReplyItem::kCommand);
        put_fixed(bytes, result);
        answer();
    }
    void on_failed(const Status& why) override {
        put_failure(bytes, why);
        answer();
    }

    Queue* queue = nullptr;
    Visit* next = nullptr;
    env::ReplyPath path;
    State state = State::kProposed;
    Revision revision;              // of its outcome
    bool is_command = false;        // and not a single operation
    std::size_t lacking_bytes = 0;  // of an outcome that found no room
    Bytes bytes;                    // the outcome so far, or the keys of a read

private:
    void answer() {
        server_.send(path, bytes);
        state = State::kAnswered;
        server_.drain(*queue);
    }

    ShardServer& server_;
};

ShardServer::ShardServer(env::CoreLink& link,
                         std::size_t core_count,
                         storage::Durability durability,
                         ReplyRoom& room)
    : link_(link),
      core_count_(core_count),
      has_log_(durability != storage::Durability::kMemory),
      room_(room) {
    link.set_server(this);
}

ShardServer::~ShardServer() {
    link_.set_server(/*server=*/nullptr);
}

void ShardServer::serve(const ShardPlace& place, Group* group) {
    if (is_stopped_) {
        return;
    }
    std::unique_ptr<Served>& served = shards_[place.shard];
    KVSTORE_ASSERT(served == nullptr);
    served = std::make_unique<Served>();
    served->group = group;
    served->epoch = place.epoch;
    served->queues.resize(core_count_, {.shard = served.get()});
    group->show_in(place.window);
}

void ShardServer::forget(ShardId shard) {
    if (auto node = shards_.extract(shard)) {
        std::exchange(node.mapped()->group, nullptr)->show_in(nullptr);
        forgotten_.push_back(std::move(node.mapped()));
    }
    std::erase_if(forgotten_, [](const std::unique_ptr<Served>& served) {
        return std::ranges::none_of(served->queues, &Queue::first);
    });
}

void ShardServer::stop() {
    is_stopped_ = true;
    while (!shards_.empty()) {
        forget(shards_.begin()->first);
    }
}

ShardServer::Served* ShardServer::find_served(const CallHead& head) const {
    const auto found = shards_.find(head.shard);
    return found != shards_.end() && found->second->epoch == head.epoch ? found->second.get()
                                                                        : nullptr;
}

// Behind a log, the apply loop looks ahead by itself.
void ShardServer::on_call_ahead(ByteView request) {
    Decoder call(request);
    const auto head = call.fixed<CallHead>();
    if (has_log_ || head.is_traced || head.kind != CallKind::kOperation) {
        return;
    }
    if (const Served* const served = find_served(head)) {
        served->group->hint(take_operation(call).key);
    }
}

void ShardServer::on_call(ByteView request, const env::ReplyPath& path) {
    Decoder call(request);
    const auto head = call.fixed<CallHead>();
    Served* const served = find_served(head);
    Group* const group = served != nullptr ? served->group : nullptr;
    Queue* const queue = group != nullptr ? &served->queues[path.core.value()] : nullptr;
    if (head.kind == CallKind::kReadInTurn && queue != nullptr && queue->first != nullptr) {
        Visit& visit = push(*queue, path);
        visit.state = Visit::State::kRead;
        visit.bytes = call.rest();
    } else if (head.kind == CallKind::kReadInTurn) {
        read(group, queue, call, path);
    } else if (queue != nullptr) {
        propose(*queue, head, call, path);
    } else {
        put_failure(
            reply_,
            is_stopped_ ? Status(Code::kUnavailable, "the server is stopping") : closed_status());
        send(path, reply_);
    }
}

void ShardServer::propose(Queue& queue, CallHead head, Decoder call, const env::ReplyPath& path) {
    Visit& visit = push(queue, path);
    visit.state = Visit::State::kProposed;
    visit.lane = head.lane;
    visit.trace = head.is_traced ? call.fixed<trace::Context>() : trace::Context();
    visit.is_command = head.kind == CallKind::kCommand;
    Status taken;
    if (visit.is_command) {
        mvcc::Command command;
        take_command(call, command);
        taken = queue.shard->group->propose(command, &visit);
    } else {
        taken = queue.shard->group->propose(take_operation(call), &visit);
    }
    if (!taken.ok()) {
        visit.on_failed(taken);
    }
}

void ShardServer::read(Group* group, const Queue* turn, Decoder keys, const env::ReplyPath& path) {
    bool is_found = group != nullptr &&
                    (group->can_read_now() || (turn != nullptr && turn->shows_its_turn(*group)));
    const std::uint64_t now_ms = is_found ? group->now_ms() : 0;
    std::size_t lacking_bytes = 0;
    put_fixed(reply_, ReplyItem::kRecords);
    while (is_found && !keys.at_end()) {
        mvcc::Record record;
        const ByteView key = keys.length_prefixed();
        storage::Lookup found = group->find(key, /*now_ms=*/0, &record);
        // It cannot wait for a write that may renew the key, so it takes effect before that write.
        if (found == storage::Lookup::kFound && record.has_expired(now_ms) &&
            !group->find_pending_renewal(Expired::kKey, key, record.expires_at_ms)) {
            found = storage::Lookup::kAbsent;
            record = {};
        }
        if (!room_.has_room_for(reply_.size() + record.value.size())) {
            lacking_bytes = reply_.size() + record.value.size();
        }
        is_found = found != storage::Lookup::kMustWait && lacking_bytes == 0;
        if (is_found) {
            show_end(record, *group);
            put_record(reply_,
                       found == storage::Lookup::kFound ? std::optional(record) : std::nullopt);
        }
    }
    // A read that is tried again has lost its turn, and may see later commands.
    const bool has_lost_turn =
        !is_found && turn != nullptr && group != nullptr && group->health().ok();
    if (has_lost_turn && lacking_bytes > 0) {
        put_failure(reply_, lack_of_room(lacking_bytes));
    } else if (has_lost_turn) {
        put_failure(reply_, {Code::kUnavailable, "the shard has just changed; try again"});
    } else if (!is_found) {
        reply_.clear();
        put_fixed(reply_, ReplyItem::kMustWait);
    }
    send(path, reply_);
}

ShardServer::Visit& ShardServer::push(Queue& queue, const env::ReplyPath& path) {
    if (spare_.empty()) {
        spare_.push_back(std::make_unique<Visit>(*this));
    }
    Visit* const visit = spare_.back().release();
    spare_.pop_back();
    visit->queue = &queue;
    visit->next = nullptr;
    visit->path = path;
    visit->lacking_bytes = 0;
    visit->revision = {};
    (queue.first != nullptr ? queue.last->next : queue.first) = visit;
    queue.last = visit;
    return *visit;
}

// A command can fail while earlier ones are still under way, so a read waits for all before it.
void ShardServer::drain(Queue& queue) {
    while (queue.first != nullptr && queue.first->state != Visit::State::kProposed) {
        std::unique_ptr<Visit> visit(std::exchange(queue.first, queue.first->next));
        queue.answered = std::max(queue.answered, visit->revision);
        if (visit->state == Visit::State::kRead) {
            read(queue.shard->group, &queue, Decoder(visit->bytes), visit->path);
            visit->bytes.clear();
        }
        if (spare_.size() < kSpareVisitsMax && visit->bytes.capacity() <= kSpareVisitBytesMax) {
            spare_.push_back(std::move(visit));
        }
    }
}

void ShardServer::send(const env::ReplyPath& path, Bytes& reply) {
    room_.on_sent(reply.size());
    link_.reply(path, reply);
    recycle(reply, kRecycledBytesMax);
}

Status ShardServer::lack_of_room(std::size_t wanted) const {
    const std::string bound = "requests and responses may use " + format_size(room_.bytes_max()) +
                              " in total (limits.client_bytes_max)";
    if (wanted > room_.bytes_max()) {
        return {Code::kTooLarge, "the response needs too much memory: " + bound};
    }
    return {Code::kOverloaded, "too much data in flight: " + bound};
}

}  // namespace kvstore::replication
