#include "kv/programs/programs.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/upgrade/feature.h"
#include "kv/forward/read_forwarder.h"
#include "kv/programs/batch_sender.h"
#include "kv/programs/cross_shard_queues.h"
#include "kv/programs/view_source.h"
#include "kv/shard/internal/read_place.h"
#include "kv/shard/local_read.h"
#include "mvcc/page_key.h"
#include "replication/programs/stable_view.h"

namespace kvstore::kv {
namespace {

// Of a read that cannot yield. A longer one begins again, so this is what it wastes.
constexpr std::uint64_t kShortReadStepsMax = mvcc::RecordSource::kStepsMax / 4;

// Runs on  The replica's core, on the reader's fiber.
class StableViewSource final : public LendingSource {
public:
    StableViewSource(replication::StableView& view,
                     replication::FiberReader& reader,
                     env::ReadLoan* loan,
                     std::size_t lent_bytes)
        : LendingSource(loan, lent_bytes), view_(view), reader_(reader) {}
    virtual ~StableViewSource() = default;

    storage::Lookup find(ByteView key, mvcc::Record& record) override {
        return view_.find(reader_, key, record);
    }
    bool keep_running(std::uint64_t steps) override { return reader_.keep_running(steps); }

private:
    replication::StableView& view_;
    replication::FiberReader& reader_;
};

struct RunReadOnlyProgram {
    using Response = std::optional<Bytes>;
    static constexpr bool kIsLocalOnly = true;

    // What a read that has turned out long begins again with.
    struct LongRead {
        std::optional<replication::StableView> view;
        mvcc::Workspace::Setting setting;
        std::size_t lent_bytes = 0;
    };

    async::Task<Status> run(LocalRead* here, Response* reply) const {
        env::Env& env = here->core().env();
        ProgramRunner* const runner = (*by_core)[env.cores.self().value()]->runner();
        if (runner == nullptr) {
            co_return stopping_status();
        }
        const Inside in_runner(runner->gate());
        KVSTORE_CO_TRY_OK(in_runner.status());
        LongRead rest;
        LocalRead::ViewReader read = [&, seed = env.entropy.next()](storage::View* view,
                                                                    const mvcc::RecordReader& at) {
            // A view that may block is read off the core, where it delays no other work.
            ViewSource source(*view,
                              at.cleared_below,
                              here->context().loan,
                              view->may_block() ? UINT64_MAX : kShortReadStepsMax);
            rest.setting = {.now_ms = at.now_ms, .ahead_ms = at.ahead_ms, .seed = seed};
            mvcc::Workspace workspace(source, rest.setting);
            runner->run(*program, workspace, reply->emplace());
            if (source.is_long()) {
                reply->reset();
                rest.lent_bytes = source.lent_bytes();
                rest.view.emplace(here->replica(), *keys);
            }
            return source.failure();
        };
        KVSTORE_CO_TRY_OK(co_await here->read_view(keys, std::move(read)));
        Status done;
        if (!reply->has_value() && may_be_long) {
            Callback<void(async::Fiber&)> work = [&](async::Fiber& fiber) {
                done = run_long(*here, *runner, rest, fiber, *reply);
            };
            co_await async::Fiber::run(std::move(work));
        }
        co_return done;
    }

    // Leaves no reply if the view is lost, so that the leader runs the program.
    Status run_long(LocalRead& here,
                    ProgramRunner& runner,
                    LongRead& rest,
                    async::Fiber& fiber,
                    Response& reply) const {
        KVSTORE_TRY_OK(check_is_here(*here.shard()));
        replication::FiberReader reader(here.core().env(), here.replica(), fiber, [&] {
            rest.view->collect();
            return runner.gate().is_closing() ? stopping_status() : check_is_here(*here.shard());
        });
        StableViewSource source(*rest.view, reader, here.context().loan, rest.lent_bytes);
        mvcc::Workspace workspace(source, rest.setting);
        runner.run(*program, workspace, reply.emplace());
        if (!reader.failure().ok()) {
            reply.reset();
        }
        return reader.failure().code() == Code::kCorruption ? reader.failure() : Status();
    }

    const std::vector<Programs*>* by_core = nullptr;
    const std::vector<Bytes>* keys = nullptr;
    const Bytes* program = nullptr;
    bool may_be_long = true;  // otherwise a long read gets no reply
};

async::Task<Result<std::optional<Bytes>>> read_on_replica(ShardClient* reader,
                                                          CallContext context,
                                                          ShardHandle shard,
                                                          RunReadOnlyProgram request) {
    if (shard->is_closing_or_closed()) {
        co_return std::optional<Bytes>();  // as a program, it follows the split
    }
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    for (const Bytes& key : *request.keys) {
        reader->cache_reads().note(shard, key);
    }
    auto reply = co_await reader->read(std::move(context), std::move(shard), request);
    co_return reply.status().code() == Code::kMoved ? std::optional<Bytes>() : std::move(reply);
}

}  // namespace

Programs::Programs(ShardClient& reader, Reads& reads, Writes& writes, Programs* home)
    : reader_(reader),
      core_(reader.core()),
      writes_(writes),
      home_(home != nullptr ? *home : *this),
      queues_(std::make_unique<CrossShardQueues>(reader, reads, writes)) {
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

// The rest of a pipeline follows into the same lane of other shards. So the first choice is the
// lowest lane that is idle in every shard, which all connections of a turn then share.
std::uint8_t Programs::choose_lane(const Lanes& lanes) const {
    if (const auto* const idle = std::ranges::find(busy_counts_, 0U); idle != busy_counts_.end()) {
        return static_cast<std::uint8_t>(idle - busy_counts_.begin());
    }
    auto chosen = std::ranges::find_if(lanes, [](const auto& lane) { return !lane->busy_since(); });
    if (chosen == lanes.end() && lanes.size() == kLanesMax) {
        chosen = std::ranges::min_element(lanes, {}, &BatchSender::busy_since);
    }
    return static_cast<std::uint8_t>(chosen - lanes.begin());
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
    call->is_movable = !call->is_run && shard->is_closing_or_closed();
    Lanes& lanes = lanes_of(shard);
    if (!call->lane) {
        call->lane = choose_lane(lanes);
    }
    while (lanes.size() <= *call->lane) {
        lanes.push_back(
            std::make_unique<BatchSender>(*this, keyspace, shard, &busy_counts_[lanes.size()]));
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
        const RunReadOnlyProgram request{
            .by_core = &home_.by_core_, .keys = keys, .program = program};
        co_return co_await read_on_replica(&reader_, std::move(context), std::move(shard), request);
    }
    co_return co_await core_.forwarder().run_program(&context, std::move(shard), keys, program);
}

async::Task<Result<std::optional<Bytes>>> Programs::read_here(CallContext context,
                                                              ShardHandle shard,
                                                              const std::vector<Bytes>* keys,
                                                              const Bytes* program) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    // A long read would delay the others that have come in the same call from another node.
    const RunReadOnlyProgram request{
        .by_core = &home_.by_core_, .keys = keys, .program = program, .may_be_long = false};
    co_return co_await read_on_replica(&reader_, std::move(context), std::move(shard), request);
}

}  // namespace kvstore::kv
