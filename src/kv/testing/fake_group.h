// A group over another's shard, which is as fresh, as old and as lonely as the test says.
#pragma once

#include <optional>
#include <span>
#include <utility>

#include "async/sync.h"
#include "env/env.h"
#include "replication/group.h"

namespace kvstore::kv::testing {

// Lifetime  Reads that wait for it end before it.
class FakeGroup final : public replication::Group {
public:
    FakeGroup(env::Env& env, replication::Group& real) : real_(real), told_(env.scheduler) {}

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
        wait_for_disk();
        return real_.load(std::move(key), now, stored);
    }
    async::Task<Status> read(replication::ViewWork work) override {
        wait_for_disk();
        return real_.read(std::move(work));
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
    void wait_for_disk() {
        if (while_reading) {
            while_reading();
        }
    }

    replication::Group& real_;
    async::OneShot<Status> told_;
};

}  // namespace kvstore::kv::testing
