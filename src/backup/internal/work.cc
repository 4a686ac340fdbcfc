#include "backup/internal/work.h"

namespace kvstore::backup {

async::Deadline Work::deadline() const {
    constexpr Duration kShardPatience = std::chrono::seconds(5);
    return async::Deadline::after(env_.clock.now(), kShardPatience);
}

void Work::stop() {
    is_stopped_ = true;
    for (async::Event* const over : pauses_) {
        over->set();
    }
    for (ObjectStore* const store : stores) {
        store->cancel();
    }
}

Status Work::check() const {
    return is_stopped_ ? Status(Code::kUnavailable, "backup work has stopped on this node")
                       : Status();
}

async::Task<Status> Work::pause(Duration span) {
    KVSTORE_CO_TRY_OK(check());
    async::Event over(env_.scheduler);
    pauses_.push_back(&over);
    const env::TimerId timer = env_.clock.start_timer(env_.clock.now() + std::max(span, Duration()),
                                                      [&over] { over.set(); });
    co_await over;
    env_.clock.cancel_timer(timer);
    std::erase(pauses_, &over);
    co_return check();
}

bool Work::may_pass(const Status& why) {
    switch (why.code()) {
        case Code::kNotLeader:
        case Code::kMoved:
        case Code::kUnavailable:
        case Code::kOverloaded:
        case Code::kDeadlineExceeded:
        case Code::kIoError:
        case Code::kLocked: return true;
        default: return false;
    }
}

}  // namespace kvstore::backup
