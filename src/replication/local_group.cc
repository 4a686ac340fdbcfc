#include "replication/local_group.h"

#include <utility>

#include "mvcc/cache/shard_cache.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/shard/past.h"
#include "replication/read_view.h"

namespace kvstore::replication {
namespace {

// Keeps the shard alive.
class GroupViews final : public mvcc::ViewRunner {
public:
    GroupViews(LocalGroup& group, const env::Clock& clock, async::Deadline deadline)
        : group_(group), gate_(group.gate()), guard_(gate_), clock_(clock), deadline_(deadline) {}
    virtual ~GroupViews() = default;

    [[nodiscard]] Status check() const override {
        if (gate_.is_closing()) {
            return {Code::kUnavailable, "the shard is closing"};
        }
        if (deadline_.has_passed(clock_.now())) {
            return {Code::kDeadlineExceeded, "the deadline has passed"};
        }
        return {};
    }
    async::Task<Status> run(Work work) override {
        ViewWork with_facts = [&work](storage::View* view, const ReplicaFacts& /*facts*/) {
            return work(view);
        };
        co_return co_await group_.read(std::move(with_facts));
    }

private:
    LocalGroup& group_;
    async::Gate& gate_;
    async::GateGuard guard_;
    const env::Clock& clock_;
    async::Deadline deadline_;
};

}  // namespace

ReplicaFacts LocalGroup::facts() {
    if (!has_replica()) {
        return {};
    }
    const mvcc::Shard& here = shard();
    return {here.state(),
            here.applied_index(),
            here.cleared_below(),
            here.expired_count(),
            here.is_in_command()};
}

Revision LocalGroup::revision() {
    return has_replica() ? shard().shown_revision() : Revision();
}

// A long delete hides its keys before it notes them.
bool LocalGroup::may_have_deleted_after(ByteView key, Revision since) {
    return revision() > since &&
           (shard().is_in_command() || shard().ledger().deletions.may_have_gone_after(key, since));
}

void LocalGroup::hint(ByteView key) {
    if (has_replica()) {
        shard().engine().hint(storage::Table::kCurrent, key);
    }
}

storage::Lookup LocalGroup::find(ByteView key, std::uint64_t now_ms, mvcc::Record* record) {
    return gate().is_closing() ? storage::Lookup::kMustWait : shard().find(key, now_ms, record);
}

std::size_t LocalGroup::find_all(std::span<const ByteView> keys,
                                 std::span<std::optional<mvcc::Record>> records) {
    return gate().is_closing() ? 0 : shard().find_all(keys, records);
}

void LocalGroup::note_cache_reads(std::span<const std::uint64_t> key_hashes) {
    if (mvcc::ShardCache* const cache = has_replica() ? shard().cache() : nullptr) {
        cache->note_reads(key_hashes, now_ms(), shard().state().key_count);
    }
}

async::Task<Result<LoadedRecord>> LocalGroup::load(Bytes key, std::uint64_t now_ms, Bytes* stored) {
    const async::GateGuard guard(gate());
    if (!guard.is_inside()) {
        co_return Status(Code::kUnavailable, "the shard is closing");
    }
    mvcc::Shard& here = shard();
    const auto loaded = co_await here.load(std::move(key), now_ms, stored);
    if (loaded.status().code() == Code::kCorruption) {
        note_damage(loaded.status());
    }
    KVSTORE_CO_TRY_OK(loaded.status());
    co_return LoadedRecord{.record = *loaded, .revision = here.shown_revision()};
}

// A failure shows again in the read that follows.
async::Task<bool> LocalGroup::bring(const std::vector<Bytes>* keys) {
    constexpr std::size_t kBroughtKeysMax = 1024;
    constexpr std::size_t kBroughtBytesMax = 1U << 20U;
    async::Gate& entered = gate();
    const async::GateGuard guard(entered);
    if (!guard.is_inside() || keys->size() > kBroughtKeysMax) {
        co_return false;
    }
    if (!shard().engine().view_blocks()) {
        co_return !shard().is_in_command();
    }
    const Status brought = co_await shard().engine().prefetch(*keys, kBroughtBytesMax);
    co_return brought.ok() && !entered.is_closing();
}

async::Task<Status> LocalGroup::read(ViewWork work) {
    KVSTORE_CO_TRY_OK(co_await wait_for_whole_state(this));
    shard().reads().note_others(1);
    auto run = [&work, now = facts()](storage::View* view) -> Result<bool> {
        KVSTORE_TRY_OK(work(view, now));
        return true;
    };
    const Result<bool> done = co_await read_view<bool>(&env_, this, run);
    co_return done.status();
}

async::Task<Result<mvcc::ScanPage>> LocalGroup::scan_past(mvcc::ScanRequest request,
                                                          async::Deadline deadline) {
    GroupViews views(*this, env_.clock, deadline);
    KVSTORE_CO_TRY_OK(views.check());
    shard().reads().note_others(1);
    mvcc::Past past(shard(), views);
    if (request.count_only || request.to == request.from + '\0') {
        co_return co_await past.scan(std::move(request));
    }
    co_await past_pages_->acquire();
    Result<mvcc::ScanPage> page = co_await past.scan(std::move(request));
    past_pages_->release();
    co_return page;
}

async::Task<Result<std::vector<mvcc::Change>>> LocalGroup::changes(
    Revision from,
    std::size_t bytes_max,
    mvcc::Previous previous,
    const mvcc::WantedStrings* strings) {
    GroupViews views(*this, env_.clock, async::Deadline::never());
    KVSTORE_CO_TRY_OK(views.check());
    mvcc::Past past(shard(), views);
    co_return co_await past.changes(from, bytes_max, previous, strings);
}

async::Task<Result<std::optional<Revision>>> LocalGroup::revision_before(std::uint64_t before_ms) {
    GroupViews views(*this, env_.clock, async::Deadline::never());
    KVSTORE_CO_TRY_OK(views.check());
    mvcc::Past past(shard(), views);
    co_return co_await past.revision_before(before_ms);
}

Status LocalGroup::read_at_once(ViewWork work) {
    const storage::Engine& engine = shard().engine();
    if (gate().is_closing() || (engine.view_blocks() && !engine.holds_rows()) ||
        shard().is_in_command()) {
        return {Code::kUnavailable, "the shard cannot be read without waiting"};
    }
    shard().reads().note_others(1);
    const auto view = shard().view();
    return work(view.get(), facts());
}

}  // namespace kvstore::replication
