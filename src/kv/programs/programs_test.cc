#include "kv/programs/programs.h"

#include <gtest/gtest.h>

#include "base/coding.h"
#include "kv/testing/kv_fixture.h"
#include "mvcc/programs/workspace.h"
#include "replication/replica/awaited_proposal.h"

namespace kvstore::kv::testing {
namespace {

// A program is the name of a key, which it looks up.
class LookingRunner final : public replication::ProgramRunner {
public:
    explicit LookingRunner(async::Scheduler& scheduler) : gate_(scheduler) {}
    virtual ~LookingRunner() = default;

    void run(ByteView program, mvcc::Workspace& workspace, Bytes& /*reply*/) override {
        has_found = workspace.find(program).has_value();
    }
    [[nodiscard]] ByteView likely_key(ByteView program) const override { return program; }
    [[nodiscard]] async::Gate& gate() override { return gate_; }

    bool has_found = false;

private:
    async::Gate gate_;
};

// As a route does with the commands that have waited for this node to lead.
class WriteThenLook final : public async::TurnEndHook {
public:
    WriteThenLook(async::Scheduler& scheduler, replication::Group& group)
        : written(scheduler), looked(scheduler), group_(group) {}
    ~WriteThenLook() override = default;

    void run_at_turn_end() override {
        Bytes batch;
        put_length_prefixed(batch, "key");
        const mvcc::Command look{
            .operations = {{.kind = mvcc::OperationKind::kRun, .argument = batch}}};
        EXPECT_TRUE(group_.propose(put_of("key", "value"), &written).ok());
        EXPECT_TRUE(group_.propose(look, &looked).ok());
    }

    replication::AwaitedProposal written;
    replication::AwaitedProposal looked;

private:
    replication::Group& group_;
};

using KvPrograms = KvFixture;

TEST_F(KvPrograms, ABatchSeesAWriteThatWasProposedAtTheEndOfItsTurn) {
    options_.level = kNewestLevel;
    must_open();
    wait_for_shard_levels();
    async::Scheduler& scheduler = kv_->env().scheduler;
    LookingRunner runner(scheduler);
    kv_->programs().set_runner(&runner);
    WriteThenLook hook(scheduler, keyspace()->group());

    on_core([&] { scheduler.at_turn_end(hook, async::TurnEndHook::Phase::kPropose); });
    world_.run_for(std::chrono::seconds(1));

    EXPECT_TRUE(hook.written.has_changed());
    EXPECT_TRUE(runner.has_found);
    kv_->programs().set_runner(/*runner=*/nullptr);
    run(runner.gate().close());
}

}  // namespace
}  // namespace kvstore::kv::testing
