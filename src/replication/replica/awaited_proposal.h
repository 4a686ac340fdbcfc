// A proposal of which only matters whether it is done, and whether it has changed a record.
#pragma once

#include "async/sync.h"
#include "base/status.h"
#include "replication/group.h"

namespace kvstore::replication {

// Lifetime  In the frame of whoever awaits done().
class AwaitedProposal final : public Proposal {
public:
    explicit AwaitedProposal(async::Scheduler& scheduler) : done_(scheduler) {}
    virtual ~AwaitedProposal() = default;

    void on_operation(std::size_t /*at*/, const mvcc::OperationResult& /*result*/) override {}
    void on_command(const mvcc::CommandResult& result) override {
        has_changed_ = result.changed;
        done_.set(Status());
    }
    void on_failed(const Status& why) override { done_.set(why); }

    async::OneShot<Status>& done() { return done_; }
    [[nodiscard]] bool has_changed() const { return has_changed_; }

private:
    async::OneShot<Status> done_;
    bool has_changed_ = false;
};

}  // namespace kvstore::replication
