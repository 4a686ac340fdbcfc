// The feeds and links of one node. The leader of the system shard runs their background jobs.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "env/worker.h"
#include "feeds/base/shared.h"
#include "feeds/feed_metrics.h"

namespace kvstore::feeds {

// Front ends pass shared() to the functions of read/, deliver/ and link/.
//
// Lifetime  Owned by the node. stop_jobs() before its leaderships move; stop() after the front ends
//           have stopped, and before the Kv does.
// Runs on   The main core. Without feeds and links, it never wakes.
class Service {
public:
    Service(kv::Kv& kv,
            access::Access& access,
            env::Env& outer_env,
            Settings settings,
            metrics::Registry& registry);

    [[nodiscard]] Shared* shared() { return &shared_; }
    // Requested by stop_jobs(). It also ends the calls of operators that wait.
    [[nodiscard]] env::Worker* stopping() { return &worker_; }

    // Lets the feeds of a keyspace pass `position`, so that its history can be dropped.
    // Suspends: until they have, or until `deadline`.
    // Returns:  those that have not.
    async::Task<std::vector<FeedRecord>> wait_for_feeds(const kv::Position* position,
                                                        async::Deadline deadline);
    // Moves the feeds of the keyspace that have nothing to read to the present, several times a
    // second. Suspends: until `stop` is requested.
    async::Task<void> keep_feeds_current(ShardId keyspace, env::Worker* stop);
    // Of the keyspace with this first shard, as this node knows them, with those of its links.
    [[nodiscard]] std::vector<FeedRecord> feeds_of(ShardId keyspace) const;

    // For a tool that works on a data directory, and must not call anybody.
    void disable_jobs() { are_jobs_disabled_ = true; }
    async::Task<void> stop_jobs() { return worker_.stop(); }
    async::Task<void> stop() { return shared_.rows.stop(); }

private:
    struct Job {
        Job(env::Env& env, std::uint64_t its_identity) : identity(its_identity), stop(env) {}

        std::uint64_t identity;  // it is started again when this changes
        env::Worker stop;
    };

    async::Task<void> supervise();
    void follow_rows();
    [[nodiscard]] bool has_work() const {
        return !feeds_.empty() || !links_.empty() || has_recording_;
    }
    void assign_jobs();
    async::Task<void> read_copies();
    async::Task<void> store_contacts();
    // Keeps the job alive while its task runs.
    static async::Task<void> run_job(std::shared_ptr<Job> job, async::Task<void> task);

    Shared shared_;
    FeedMetrics metrics_;
    env::Worker worker_;
    bool are_jobs_disabled_ = false;
    MonotonicTime copies_due_;  // when read_copies() runs next
    MapVersion version_;        // of the next three
    std::vector<FeedRecord> feeds_;
    std::vector<LinkRecord> links_;
    bool has_recording_ = false;  // it may outlast the last feed
    std::map<std::string, std::shared_ptr<Job>> jobs_;
};

}  // namespace kvstore::feeds
