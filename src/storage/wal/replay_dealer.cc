#include "storage/wal/replay_dealer.h"

#include <utility>

#include "base/assert.h"
#include "env/on_core.h"

namespace kvstore::storage {
namespace {

async::Task<Status> show_and_wait(const LogItems* items, WalVisitor* visitor) {
    KVSTORE_CO_TRY_OK(items->show(*visitor));
    co_await visitor->catch_up();
    co_return Status();
}

}  // namespace

ReplayDealer::ReplayDealer(env::Env& home,
                           std::vector<WalVisitor*> visitors,
                           Callback<env::CoreId(GroupId)> core_of)
    : env_(home),
      visitors_(std::move(visitors)),
      core_of_(std::move(core_of)),
      gathered_(visitors_.size()),
      unsent_(visitors_.size()),
      shown_(home.scheduler) {}

WalVisitor& ReplayDealer::of(GroupId group) {
    const env::CoreId core = core_of_(group);
    return core == env::kHomeCore ? *visitors_.front() : gathered_[core.value()];
}

async::Task<void> ReplayDealer::catch_up() {
    co_await send_and_wait(kWaitingBytesMax);
    co_await visitors_.front()->catch_up();
}

async::Task<void> ReplayDealer::send_and_wait(std::size_t waiting_bytes_max) {
    for (std::uint32_t core = 1; core < gathered_.size(); ++core) {
        if (gathered_[core].size() > 0) {
            waiting_bytes_ += gathered_[core].size();
            unsent_[core].push_back(std::exchange(gathered_[core], LogItems()));
            if (unsent_[core].size() == 1) {
                async::spawn(send(env::CoreId(core)));
            }
        }
    }
    while (waiting_bytes_ > waiting_bytes_max) {
        shown_.reset();
        co_await shown_;
    }
}

// One part at a time: a visitor is shown nothing while it catches up.
async::Task<void> ReplayDealer::send(env::CoreId core) {
    std::deque<LogItems>& parts = unsent_[core.value()];
    while (!parts.empty()) {
        auto show = show_and_wait(&parts.front(), visitors_[core.value()]);
        const Status shown = co_await env::on_core(&env_, core, std::move(show));
        KVSTORE_ASSERT(shown.ok());
        waiting_bytes_ -= parts.front().size();
        parts.pop_front();
        shown_.set();
    }
}

}  // namespace kvstore::storage
