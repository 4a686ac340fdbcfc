#include "kv/programs/programs.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/upgrade/feature.h"
#include "kv/forward/read_forwarder.h"
#include "kv/programs/batch_sender.h"
#include "kv/programs/cross_shard_queues.h"
#include "kv/programs/view_source.h"
#include "kv/shard/local_read.h"
#include "mvcc/page_key.h"

namespace kvstore::kv {
namespace {

// A program that finds all lanes busy misses the next write to the log.
constexpr std::size_t kLanesMax = 32;

// An idle lane, else a new one, else the one that has been busy for the longest time.
std::uint8_t choose_lane(const std::vector<std::unique_ptr<BatchSender>>& lanes) {
    auto chosen = std::ranges::find_if(lanes, [](const auto& lane) { return !lane->busy_since(); });
    if (chosen == lanes.end() && lanes.size() == kLanesMax) {
        chosen = std::ranges::min_element(lanes, {}, &BatchSender::busy_since);
    }
    return static_cast<std::uint8_t>(chosen - lanes.begin());
}

struct RunReadOnlyProgram {
    using Response = std::optional<Bytes>;
    static constexpr bool kIsLocalOnly = true;

    async::Task<Status> run(LocalRead* here, Response* reply) const {
        env::Env& env = here->core().env();
        ProgramRunner* const runner = (*by_core)[env.cores.self().value()]->runner();
        if (runner == nullptr) {
            co_return stopping_status();
        }
        const Inside in_runner(runner->gate());
        KVSTORE_CO_TRY_OK(in_runner.status());
        LocalRead::ViewReader read = [&, seed = env.entropy.next()](storage::View* view,
                                                                    const mvcc::RecordReader& at) {
            ViewSource source(*view, at.cleared_below, here->context().loan);
            mvcc::Workspace workspace(source,
                                      {.now_ms = at.now_ms, .ahead_ms = at.ahead_ms, .seed = seed});
            runner->run(*program, workspace, reply->emplace());
            return source.failure();
        };
        co_return co_await here->read_view(keys, std::move(read));
    }

    const std::vector<Programs*>* by_core = nullptr;
    const std::vector<Bytes>* keys = nullptr;
    const Bytes* program = nullptr;
};

}  // namespace

Programs::Programs(ShardClient& reader, Writes& writes, Programs* home)
    : reader_(reader),
      core_(reader.core()),
      writes_(writes),
      home_(home != nullptr ? *home : *this),
      queues_(std::make_unique<CrossShardQueues>(reader, writes)) {
    home_.by_core_.push_back(this);
}

Programs::~Programs() = default;

Status Programs::check_supported(const Keyspace& keyspace, std::string_view what) const {
    KVSTORE_TRY_OK(keyspace.require(Capability::kShardLog, what));
    return check_feature({.name = what, .level = mvcc::kCollectionLevel}, core_.level());
}

Programs::Lanes& Programs::lanes_of(const ShardHandle& shard) {
    for (auto [found, end] = senders_.equal_range(shard->id()); found != end; ++found) {
        if (found->second.front()->is_for(shard)) {
            return found->second;
        }
    }
    std::erase_if(senders_, [](const auto& other) {
        return std::ranges::all_of(other.second, &BatchSender::is_obsolete);
    });
    return senders_.emplace(shard->id(), Lanes())->second;
}

Status Programs::submit(const KeyspaceHandle& keyspace,
                        const ShardHandle& shard,
                        ProgramCall* call) {
    if (call->program.size() > kProgramBytesMax) {
        return {Code::kTooLarge,
                "the request has " + std::to_string(call->program.size()) + " bytes, at most " +
                    std::to_string(kProgramBytesMax) + " are allowed; divide it into several"};
    }
    if (core_.is_refusing() || !core_.gate().try_enter()) {
        return core_.enter().status();
    }
    call->is_movable = !call->is_run && (shard->is_closing() || shard->resharding().is_closed());
    Lanes& lanes = lanes_of(shard);
    if (!call->lane) {
        call->lane = choose_lane(lanes);
    }
    while (lanes.size() <= *call->lane) {
        lanes.push_back(std::make_unique<BatchSender>(*this, keyspace, shard));
    }
    lanes[*call->lane]->add(call);
    return {};
}

bool Programs::has_unmovable(ShardId shard) const {
    const auto [first, end] = senders_.equal_range(shard);
    return std::any_of(first, end, [](const auto& lanes) {
        return std::ranges::any_of(lanes.second, &BatchSender::has_unmovable);
    });
}

async::Task<Result<Bytes>> Programs::run_across(KeyspaceHandle keyspace, const ProgramCall* call) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    if (call->request.is_set()) {
        co_return Status(Code::kInvalidArgument,
                         "this request needs several shards, so a request id cannot deduplicate "
                         "it; nothing was done: send it without a request id");
    }
    if (runner_ == nullptr) {
        co_return stopping_status();
    }
    ProgramRunner* const runner = runner_;
    const Inside in_runner(runner->gate());
    KVSTORE_CO_TRY_OK(in_runner.status());
    co_return co_await queues_->run(runner, std::move(keyspace), call);
}

async::Task<Result<std::optional<Bytes>>> Programs::read(CallContext context,
                                                         ShardHandle shard,
                                                         const std::vector<Bytes>* keys,
                                                         const Bytes* program) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    if (shard->is_gone() || shard->is_closing() || shard->group().has_replica()) {
        co_return co_await read_here(std::move(context), std::move(shard), keys, program);
    }
    co_return co_await core_.forwarder().run_program(&context, std::move(shard), keys, program);
}

async::Task<Result<std::optional<Bytes>>> Programs::read_here(CallContext context,
                                                              ShardHandle shard,
                                                              const std::vector<Bytes>* keys,
                                                              const Bytes* program) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    if (shard->is_closing() || shard->resharding().is_closed()) {
        co_return std::optional<Bytes>();  // as a program, it follows the split
    }
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    for (const Bytes& key : *keys) {
        reader_.cache_reads().note(shard, key);
    }
    const RunReadOnlyProgram request{.by_core = &home_.by_core_, .keys = keys, .program = program};
    auto reply = co_await reader_.read(std::move(context), std::move(shard), request);
    co_return reply.status().code() == Code::kMoved ? std::optional<Bytes>() : std::move(reply);
}

}  // namespace kvstore::kv
