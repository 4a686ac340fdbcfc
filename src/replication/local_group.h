// A group whose replica, if this node has one, lives on the caller's core.
#pragma once

#include <cstdint>

#include "async/sync.h"
#include "async/task.h"
#include "base/status.h"
#include "env/env.h"
#include "mvcc/shard/shard.h"
#include "replication/group.h"

namespace kvstore::replication {

// Serves the reads of Group straight from the shard. Modules above replication see only Group.
class LocalGroup : public Group {
public:
    // Requires: has_replica().
    [[nodiscard]] virtual mvcc::Shard& shard() = 0;

    // Code that uses the shard across a suspension enters this gate, which keeps the shard alive.
    // Keep the reference until leave(): another replica has another gate. Without a replica it is
    // closed.
    [[nodiscard]] virtual async::Gate& gate() = 0;

    // Reports that a read found the replica damaged. If other nodes hold its data, it stops serving.
    virtual void note_damage(const Status& why) = 0;

    // Requires: the caller is inside gate(), and the shard is in a command.
    // Suspends: until that has ended. Errors: kUnavailable: it never will.
    virtual async::Task<Status> wait_for_command() = 0;

    [[nodiscard]] ReplicaFacts facts() override;
    [[nodiscard]] Revision revision() override;
    [[nodiscard]] bool may_have_deleted_after(ByteView key, Revision since) override;
    void hint(ByteView key) override;
    storage::Lookup find(ByteView key, std::uint64_t now_ms, mvcc::Record* record) override;
    std::size_t find_all(std::span<const ByteView> keys,
                         std::span<std::optional<mvcc::Record>> records) override;
    void note_cache_reads(std::span<const std::uint64_t> key_hashes) override;
    async::Task<Result<LoadedRecord>> load(Bytes key, std::uint64_t now_ms, Bytes* stored) override;
    async::Task<bool> bring(const std::vector<Bytes>* keys) override;
    async::Task<Status> read(ViewWork work) override;
    async::Task<Result<mvcc::ScanPage>> scan_past(mvcc::ScanRequest request,
                                                  async::Deadline deadline) override;
    async::Task<Result<std::vector<mvcc::Change>>> changes(
        Revision from,
        std::size_t bytes_max,
        mvcc::Previous previous,
        const mvcc::WantedStrings* strings) override;
    [[nodiscard]] const mvcc::Ledger* ledger() override {
        return has_replica() ? &shard().ledger() : nullptr;
    }
    Status read_at_once(ViewWork work) override;
    // As mvcc::Past::revision_before(). Suspends and fails as load().
    async::Task<Result<std::optional<Revision>>> revision_before(std::uint64_t before_ms);

protected:
    // `past_pages` may be null where there never is a shard of its own.
    explicit LocalGroup(env::Env& env, async::Semaphore* past_pages = nullptr)
        : env_(env), past_pages_(past_pages) {}

private:
    env::Env& env_;
    async::Semaphore* past_pages_;  // of the core
};

}  // namespace kvstore::replication
