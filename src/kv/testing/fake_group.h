// A group over another's shard, which is as fresh, as old and as lonely as the test says.
#pragma once

#include <optional>
#include <span>
#include <utility>

#include "async/sync.h"
#include "env/env.h"
#include "kv/data/reads.h"
#include "replication/group.h"
#include "replication/reads/read_confirmer.h"

namespace kvstore::kv::testing {

// Lifetime  Reads that wait for it end before it.
class FakeGroup final : public replication::Group {
public:
    FakeGroup(env::Env& env, replication::Group& real)
        : real_(real), told_(env.scheduler), confirmer_(*this, env.scheduler) {}

    // Makes read_barrier() answer all confirmations of `reads`. Until then, batches cannot read
    // this group from memory.
    void confirm_for(Reads& reads) {
        reads.set_confirmer(confirmer_);
        is_confirming_ = true;
    }
    [[nodiscard]] Index readable_index() const override {
        return is_confirming_ && failure.ok() && !has_left ? real_.readable_index() : Index();
    }
    [[nodiscard]] bool may_have_deleted_after(ByteView key, Revision since) override {
        return real_.may_have_deleted_after(key, since);
    }

    Status propose(const mvcc::Operation& operation, replication::Proposal* proposal) override {
        return real_.propose(operation, proposal);
    }
    Status propose(const mvcc::Command& command, replication::Proposal* proposal) override {
        return real_.propose(command, proposal);
    }
    [[nodiscard]] bool has_replica() const override { return !has_left; }
    async::Task<Result<Bytes>> ask(Bytes /*request*/,
                                   replication::AskWhom /*whom*/,
                                   async::Deadline /*deadline*/) override {
        co_return Status(Code::kUnavailable, "there is nobody to ask");
    }
    [[nodiscard]] bool can_read_now() const override { return false; }
    async::Task<Status> read_barrier(async::Deadline /*deadline*/) override {
        ++barriers;
        has_left = leaves_in_barrier;
        if (std::exchange(waits_in_barrier, false)) {
            co_return co_await told_;
        }
        co_return barrier;
    }
    [[nodiscard]] Duration staleness() const override { return stale; }
    async::Task<Status> wait_applied(Revision revision, async::Deadline deadline) override {
        waited_for = revision;
        waited_until = deadline;
        co_return co_await told_;
    }
    // Ends the one wait that there may be.
    void end_wait(const Status& status) { told_.set(status); }
    [[nodiscard]] std::uint64_t now_ms() const override { return real_.now_ms() - behind_ms; }
    [[nodiscard]] std::int64_t ahead_ms() const override { return real_.ahead_ms(); }
    [[nodiscard]] replication::ReplicaFacts facts() override { return real_.facts(); }
    [[nodiscard]] Revision revision() override { return real_.revision(); }
    [[nodiscard]] bool can_read_in_outcomes() const override { return false; }
    [[nodiscard]] const mvcc::Ledger* ledger() override { return real_.ledger(); }
    void hint(ByteView key) override { real_.hint(key); }
    storage::Lookup find(ByteView key, std::uint64_t now, mvcc::Record* record) override {
        return while_reading ? storage::Lookup::kMustWait : real_.find(key, now, record);
    }
    std::size_t find_all(std::span<const ByteView> keys,
                         std::span<std::optional<mvcc::Record>> records) override {
        return while_reading ? 0 : real_.find_all(keys, records);
    }
    async::Task<Result<replication::LoadedRecord>> load(Bytes key,
                                                        std::uint64_t now,
                                                        Bytes* stored) override {
        KVSTORE_CO_TRY_OK(wait_for_disk());
        co_return co_await real_.load(std::move(key), now, stored);
    }
    async::Task<Status> read(replication::ViewWork work) override {
        KVSTORE_CO_TRY_OK(wait_for_disk());
        co_return co_await real_.read(std::move(work));
    }
    async::Task<Result<mvcc::ScanPage>> scan_past(mvcc::ScanRequest request,
                                                  async::Deadline deadline) override {
        return real_.scan_past(std::move(request), deadline);
    }
    Status read_at_once(replication::ViewWork work) override {
        return real_.read_at_once(std::move(work));
    }
    [[nodiscard]] const Status& health() const override { return failure; }

    Status barrier;
    int barriers = 0;               // that were asked for
    bool waits_in_barrier = false;  // the next one lasts until end_wait()
    bool leaves_in_barrier = false;
    bool has_left = false;
    Duration stale = Duration::max();
    std::uint64_t behind_ms = 0;  // its time, as after a start, before it hears of other clocks
    Revision waited_for;
    async::Deadline waited_until;
    Status failure;
    Callback<void()>
        while_reading;  // if set, every read goes to the disk, and this happens meanwhile

private:
    class Confirmer final : public replication::ReadConfirmer {
    public:
        Confirmer(FakeGroup& group, async::Scheduler& scheduler)
            : group_(group), scheduler_(scheduler) {}
        virtual ~Confirmer() = default;

        void confirm(ShardId /*shard*/,
                     async::Deadline deadline,
                     replication::ConfirmWaiter* waiter,
                     std::uint32_t tag) override {
            scheduler_.post(
                [this, deadline, waiter, tag] { async::spawn(answer(deadline, waiter, tag)); });
        }
        void cancel(const replication::ConfirmWaiter* /*waiter*/) override {
            KVSTORE_ASSERT(false);  // a batch waits for all its results
        }
        async::Task<Status> barrier(ShardId /*shard*/, async::Deadline deadline) override {
            return group_.read_barrier(deadline);
        }

    private:
        async::Task<void> answer(async::Deadline deadline,
                                 replication::ConfirmWaiter* waiter,
                                 std::uint32_t tag) {
            const Status passed = co_await group_.read_barrier(deadline);
            if (passed.ok()) {
                waiter->on_confirmed(tag, group_.real_.readable_index());
            } else {
                waiter->on_unconfirmed(tag, passed);
            }
        }

        FakeGroup& group_;
        async::Scheduler& scheduler_;
    };

    Status wait_for_disk() {
        if (while_reading) {
            while_reading();
        }
        return has_left ? Status(Code::kUnavailable, "the shard was dropped") : Status();
    }

    replication::Group& real_;
    async::OneShot<Status> told_;
    Confirmer confirmer_;
    bool is_confirming_ = false;
};

}  // namespace kvstore::kv::testing
