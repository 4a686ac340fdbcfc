#include "storage/wal/replay_dealer.h"

#include <utility>

#include "base/assert.h"
#include "env/on_core.h"

namespace kvstore::storage {

ReplayDealer::ReplayDealer(env::Env& home,
                           std::vector<WalVisitor*> visitors,
                           Callback<env::CoreId(GroupId)> core_of)
    : env_(home),
      visitors_(std::move(visitors)),
      core_of_(std::move(core_of)),
      gathered_(visitors_.size()),
      shown_(home.scheduler) {}

WalVisitor& ReplayDealer::of(GroupId group) {
    const env::CoreId core = core_of_(group);
    return core == env::kHomeCore ? *visitors_.front() : gathered_[core.value()];
}

async::Task<void> ReplayDealer::send_and_wait(std::size_t waiting_bytes_max) {
    for (std::uint32_t core = 1; core < gathered_.size(); ++core) {
        if (gathered_[core].size() > 0) {
            waiting_bytes_ += gathered_[core].size();
            async::spawn(send(env::CoreId(core), std::exchange(gathered_[core], LogItems())));
        }
    }
    while (waiting_bytes_ > waiting_bytes_max) {
        shown_.reset();
        co_await shown_;
    }
}

async::Task<void> ReplayDealer::send(env::CoreId core, LogItems items) {
    const auto show = [&items, visitor = visitors_[core.value()]] {
        return items.show(*visitor);
    };
    const Status shown = co_await env::call_on_core(&env_, core, show);
    KVSTORE_ASSERT(shown.ok());
    waiting_bytes_ -= items.size();
    shown_.set();
}

}  // namespace kvstore::storage
