#include "kv/programs/programs.h"

#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "base/coding.h"
#include "kv/testing/kv_fixture.h"
#include "kv/testing/three_shards_fixture.h"
#include "mvcc/ledger/requests.h"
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

// Every program writes a key, and has a reply that no entry could hold.
class LargeReplyRunner final : public replication::ProgramRunner {
public:
    explicit LargeReplyRunner(async::Scheduler& scheduler) : gate_(scheduler) {}
    virtual ~LargeReplyRunner() = default;

    void run(ByteView program, mvcc::Workspace& workspace, Bytes& reply) override {
        if (program != "long" || workspace.keep_running(2 * mvcc::RecordSource::kStepsMax)) {
            workspace.apply(put_of(program, "value"));
            ++run_count;
            for (std::uint64_t number = 0; reply.size() < (20U << 20U); ++number) {
                put_fixed(reply, number);
            }
        }
    }
    [[nodiscard]] ByteView likely_key(ByteView program) const override { return program; }
    [[nodiscard]] async::Gate& gate() override { return gate_; }

    int run_count = 0;

private:
    async::Gate gate_;
};

class BatchOutcome final : public replication::Proposal {
public:
    virtual ~BatchOutcome() = default;

    void on_operation(std::size_t /*at*/, const mvcc::OperationResult& result) override {
        replies = result.text;
    }
    void on_command(const mvcc::CommandResult& /*result*/) override {}
    void on_failed(const Status& why) override { failure = why; }

    Bytes replies;
    Status failure;
};

class KvLargeReplies : public KvFixture {
protected:
    void SetUp() override {
        KvFixture::SetUp();
        options_.level = kNewestLevel;
        start();
    }
    void TearDown() override {
        remove_runner();
        KvFixture::TearDown();
    }

    void start() {
        must_open();
        wait_for_shard_levels();
        kv_->programs().set_runner(&runner_.emplace(kv_->env().scheduler));
    }
    void remove_runner() {
        kv_->programs().set_runner(/*runner=*/nullptr);
        run(runner_->gate().close());
    }

    // Without a program, the sender releases its last replies.
    void send(std::uint64_t number, ByteView program, BatchOutcome& outcome) {
        mvcc::Command command{
            .control = mvcc::Control{.request = mvcc::make_node_request(kNewestLevel, 0, 7),
                                     .fingerprint = number,
                                     .is_of_programs = true,
                                     .is_numbered = true}};
        Bytes batch;
        if (!program.empty()) {
            put_length_prefixed(batch, program);
            command.operations.push_back({.kind = mvcc::OperationKind::kRun, .argument = batch});
        }
        on_core([&] { EXPECT_TRUE(keyspace()->group().propose(command, &outcome).ok()); });
        world_.run_for(std::chrono::seconds(5));
    }

    std::optional<LargeReplyRunner> runner_;
};

TEST_F(KvLargeReplies, ARetryGetsThemUntilTheirPagesExpire) {
    BatchOutcome first;
    BatchOutcome repeated;
    BatchOutcome late;

    send(1, "long", first);
    remove_runner();
    crash();
    start();
    send(1, "long", repeated);
    world_.run_for(std::chrono::seconds(70));
    send(1, "long", late);

    EXPECT_GT(first.replies.size(), 20U << 20U) << first.failure.to_string();
    EXPECT_TRUE(repeated.replies == first.replies) << repeated.failure.to_string();
    EXPECT_EQ(late.failure.code(), mvcc::done_without_outcome_status().code());
    EXPECT_EQ(runner_->run_count, 0);
    EXPECT_EQ(keys({.shows_pages = true}), "long");
}

TEST_F(KvLargeReplies, ARetryGetsThoseOfAShortProgram) {
    BatchOutcome first;
    BatchOutcome repeated;

    send(1, "short", first);
    send(1, "short", repeated);

    EXPECT_GT(first.replies.size(), 20U << 20U) << first.failure.to_string();
    EXPECT_TRUE(repeated.replies == first.replies) << repeated.failure.to_string();
}

TEST_F(KvLargeReplies, AreDeletedOnceTheSenderHasThem) {
    BatchOutcome first;
    BatchOutcome release;

    send(1, "long", first);
    EXPECT_NE(keys({.shows_pages = true}), "long");
    send(2, /*program=*/"", release);

    EXPECT_TRUE(release.failure.ok()) << release.failure.to_string();
    EXPECT_TRUE(keys({.shows_pages = true}) == "long");
}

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

// A program is the name of a key, which it writes.
class WritingRunner final : public replication::ProgramRunner {
public:
    explicit WritingRunner(async::Scheduler& scheduler) : gate_(scheduler) {}
    virtual ~WritingRunner() = default;

    void run(ByteView program, mvcc::Workspace& workspace, Bytes& reply) override {
        workspace.apply(put_of(program, "value"));
        reply = "done";
    }
    [[nodiscard]] ByteView likely_key(ByteView program) const override { return program; }
    [[nodiscard]] async::Gate& gate() override { return gate_; }

private:
    async::Gate gate_;
};

class KeyWrite final : public ProgramCall {
public:
    KeyWrite(std::uint64_t client, ByteView key) {
        sender = client;
        program = key;
    }
    virtual ~KeyWrite() = default;

    void on_reply(ByteView text, Bytes& /*buffer*/) override { outcome = text; }
    void on_program_failed(const Status& why) override { outcome = why.to_string(); }
    [[nodiscard]] std::vector<Bytes> named_keys() const override { return {program}; }

    Bytes outcome;
};

class ProgramLanes : public ThreeShardsFixture {
protected:
    ProgramLanes() { kv_->programs().set_runner(&runner_); }
    ~ProgramLanes() override {
        kv_->programs().set_runner(/*runner=*/nullptr);
        run(runner_.gate().close());
    }

    // The batches of one list are under way when the next list is submitted.
    async::Task<void> submit(std::vector<std::vector<KeyWrite*>> lists) {
        for (const std::vector<KeyWrite*>& calls : lists) {
            for (KeyWrite* const call : calls) {
                const ShardHandle& its_shard = keyspace_->shard_of(call->program);
                EXPECT_TRUE(kv_->programs().submit(keyspace_, its_shard, call).ok());
            }
            co_await async::yield(kv_->env().scheduler);
        }
    }

    WritingRunner runner_{kv_->env().scheduler};
};

TEST_F(ProgramLanes, ClientsThatBeginTogetherShareOneThatIsIdleInAllShards) {
    KeyWrite earlier(1, "a");
    KeyWrite in_idle_shard(2, "i");
    KeyWrite in_busy_shard(3, "b");
    KeyWrite later(4, "c");

    run(submit({{&earlier}, {&in_idle_shard, &in_busy_shard}}));
    world_.run_for(std::chrono::seconds(1));
    run(submit({{&later}}));
    world_.run_for(std::chrono::seconds(1));

    EXPECT_EQ(in_idle_shard.lane, in_busy_shard.lane);
    EXPECT_NE(in_idle_shard.lane, earlier.lane);
    EXPECT_EQ(later.lane, earlier.lane);
    for (const KeyWrite* const call : {&earlier, &in_idle_shard, &in_busy_shard, &later}) {
        EXPECT_EQ(call->outcome, "done");
    }
}

}  // namespace
}  // namespace kvstore::kv::testing
