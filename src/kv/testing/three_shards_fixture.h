// A keyspace of three shards, split at "h" and "p". The test plays the coordinator of transactions.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kv/testing/kv_fixture.h"
#include "mvcc/ledger/ledger.h"
#include "txn/mark.h"

namespace kvstore::kv::testing {

class ThreeShardsFixture : public KvFixture {
protected:
    explicit ThreeShardsFixture(const KeyspaceOptions& options = memory_options()) {
        options_.level = kNewestLevel;
        must_open();
        std::vector<Bytes> split_at{"h", "p"};
        keyspace_ = *run(kv_->catalog().create({}, "parts", options, std::move(split_at)));
    }

    [[nodiscard]] ShardId shard(ByteView key) const { return keyspace_->shard_of(key)->id(); }

    // ---- transaction `number` writes its number to `key`, and is decided in the first shard ----

    static txn::Id id_of(std::uint64_t number) { return {.coordinator = 2, .number = number}; }
    CommandOutcome play(ByteView key, mvcc::Control control, bool writes) {
        const Bytes value = std::to_string(control.id.number);
        mvcc::Command command{.control = control};
        command.control->deciding = shard("a");
        command.control->timeout_ms = mvcc::Ledger::kTimeoutMs;
        command.operations.assign(writes ? 1 : 0, put_of(key, value));
        return *run(await_own(kv_.get(), shard(key), &command));
    }
    void prepare(std::uint64_t number, ByteView key) {
        const Revision before =
            play(key, {.step = mvcc::Step::kPrepare, .id = id_of(number)}, /*writes=*/true)
                .revision;
        txn::Mark& mark = marks_[number];
        mark.id = id_of(number);
        mark.parts.push_back(
            {.shard = shard(key), .before = before, .changes = true, .is_prepared = true});
    }
    void commit(std::uint64_t number, ByteView key) {
        const Bytes mark = txn::encode_mark(marks_[number]);
        marks_[number] =
            *txn::decode_mark(play(key,
                                   {.step = mvcc::Step::kCommit, .id = id_of(number), .mark = mark},
                                   /*writes=*/true)
                                  .operations.back()
                                  .text);
    }
    void settle(std::uint64_t number, ByteView key) {
        const Bytes mark = txn::encode_mark(marks_[number]);
        play(key,
             {.step = mvcc::Step::kSettle, .id = id_of(number), .mark = mark},
             /*writes=*/false);
    }

    static async::Task<Result<CommandOutcome>> await_own(Kv* kv,
                                                         ShardId shard,
                                                         const mvcc::Command* command) {
        const Pending pending =
            kv->transactions().proposer().propose_own(shard, *command, async::Deadline::never());
        co_return co_await pending->done();
    }

private:
    std::map<std::uint64_t, txn::Mark> marks_;
};

}  // namespace kvstore::kv::testing
