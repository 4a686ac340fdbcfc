// Fails a MULTI that only reads as soon as a plain read of its keys fails.
//
// In a pipeline or as a program, such a transaction travels like a write, and a write waits much
// longer for a majority than a read does. A timeout would also end one that only waits for a lock or
// a script. So while it is slow, a plain read runs beside it.
#pragma once

#include <memory>

#include "async/task.h"
#include "env/timer.h"

namespace kvstore::resp {

class Hub;
class Pipeline;
class Slot;

// Lifetime  Owned by its pipeline, which its plain read may outlive.
// Runs on   One core.
class ReadTransactionWatch {
public:
    ReadTransactionWatch(Hub& hub, Pipeline& pipeline);
    ReadTransactionWatch(const ReadTransactionWatch&) = delete;
    ReadTransactionWatch& operator=(const ReadTransactionWatch&) = delete;
    ~ReadTransactionWatch();

    // To be called for each transaction that is about to be proposed.
    void note(const Slot& slot);

private:
    using Link = std::shared_ptr<ReadTransactionWatch*>;

    void look_later();
    void look();
    static async::Task<void> probe(Hub* hub, Link link);

    Hub& hub_;
    Pipeline& pipeline_;
    env::Timer timer_;
    Link link_;  // set while a plain read runs
};

}  // namespace kvstore::resp
