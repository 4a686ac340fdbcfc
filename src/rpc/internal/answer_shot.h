// The answer to a call, for the coroutine in whose frame this stands.
#pragma once

#include <utility>

#include "async/sync.h"
#include "rpc/transport.h"

namespace kvstore::rpc::internal {

class AnswerShot final : public CallSink {
public:
    explicit AnswerShot(async::Scheduler& scheduler) : shot_(scheduler) {}
    virtual ~AnswerShot() = default;

    void on_answer(Received answer) override { shot_.set(std::move(answer)); }
    void on_failed(const Status& why) override { shot_.set(Result<Received>(why)); }
    [[nodiscard]] async::OneShot<Result<Received>>& shot() { return shot_; }

private:
    async::OneShot<Result<Received>> shot_;
};

}  // namespace kvstore::rpc::internal
