// The only way from a front end to kv: its operations, each authorized for the caller.
//
// A call is authorized when it is made, before anything enters a log. While the cluster is open
// that costs one test of a flag.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "access/activity.h"
#include "access/authorizer.h"
#include "access/leases.h"
#include "access/query_log.h"
#include "cluster/all_nodes.h"
#include "env/on_core.h"
#include "kv/catalog/function_store.h"
#include "kv/data/read_batch.h"
#include "kv/kv.h"
#include "kv/programs/key_transfer.h"
#include "kv/shard/holders.h"
#include "kv/types/databases.h"
#include "kv/types/elements.h"
#include "replication/node_clock.h"

namespace kvstore::access {

class ReadBatch;
struct KvHandle;

// Whether a read makes a cache keep its keys longer. One that only inspects a key does not.
enum class CacheUse : std::uint8_t { kCount, kIgnore };

// A function with a context is that of the same name in kv, with the further errors of Authorizer.
//
// Lifetime  Outlives the front ends of its core. The Kv outlives its calls.
// Runs on   The core of that Kv. Any core may construct and destroy it.
class alignas(64) Access {
public:
    using Counter = kv::Reads::Counter;
    using Records = kv::Records;
    static constexpr Duration kMemoryCheckInterval = kv::Admission::kMemoryCheckInterval;
    // The most by which date_ms() on a leader is ahead of that on a follower.
    static constexpr std::uint64_t kLeaderAheadMsMax = replication::NodeClock::kLeaderAheadMsMax;

    explicit Access(kv::Kv& kv) : kv_(kv), reads_(kv.reads()), writes_(kv.writes()) {}
    Access(const Access&) = delete;
    Access& operator=(const Access&) = delete;

    [[nodiscard]] const bool& is_guarded() const { return authenticator_.is_guarded(); }
    [[nodiscard]] Authenticator& authenticator() { return authenticator_; }
    [[nodiscard]] Authorizer& authorizer() { return authorizer_; }
    [[nodiscard]] AuditSink& audit() { return audit_; }
    [[nodiscard]] Leases& leases() { return leases_; }
    // Shows keys. The coroutines below add to it; callers of the plain calls do that themselves.
    [[nodiscard]] Activity& activity() { return activity_; }
    [[nodiscard]] QueryLog& query_log() { return query_log_; }
    // Adds the sample only if the caller has the permission for that use.
    void add_sample(const kv::CallContext& context,
                    const kv::Keyspace& keyspace,
                    const KeyUse& use);
    // Counts a read for the hot keys, if the call is monitored.
    void count_read(const kv::CallContext& context, const kv::Keyspace& keyspace, ByteView key);

    // ---- all that a front end gets from kv without a caller: it shows no key and no value ----

    [[nodiscard]] env::Env& env() { return kv_.env(); }
    [[nodiscard]] bool is_home() const { return kv_.is_home(); }
    [[nodiscard]] const kv::Limits& limits() const { return kv_.limits(); }
    [[nodiscard]] const kv::Options& options() const { return kv_.options(); }
    [[nodiscard]] Level level() { return kv_.level(); }
    [[nodiscard]] bool can_call_all_nodes() { return cluster::can_call_all_nodes(*kv_.view()); }
    [[nodiscard]] std::uint64_t now_ms() { return kv_.now_ms(); }
    [[nodiscard]] std::uint64_t age_ms(const kv::Keyspace& keyspace, ByteView key, Version stamp) {
        return kv_.age_ms(keyspace, key, stamp);
    }
    // The date by which the key's shard expires hash fields. Requires: it is not dropped.
    [[nodiscard]] static std::uint64_t date_ms(const kv::Keyspace& keyspace, ByteView key) {
        const replication::Group& group = keyspace.shard_of(key)->group();
        return group.now_ms() - static_cast<std::uint64_t>(group.ahead_ms());
    }
    // The date of a command that is not applied yet, and renews a field that has expired since.
    [[nodiscard]] static std::optional<std::uint64_t> find_field_renewal(
        const kv::KeyspaceShard& shard, ByteView key) {
        replication::Group& group = shard.group();
        const auto stamp_ms =
            group.find_pending_renewal(replication::Expired::kFields, key, group.now_ms());
        return stamp_ms ? std::optional(*stamp_ms - static_cast<std::uint64_t>(group.ahead_ms()))
                        : std::nullopt;
    }
    [[nodiscard]] bool is_memory_full() const { return kv_.admission().is_memory_full(); }
    Status check_limits(const mvcc::Operation& operation) const {
        return kv_.admission().check_limits(operation);
    }
    // A cache then keeps the key longer. Requires: a client has just been allowed to read it.
    void note_cache_read(const kv::Keyspace& keyspace, ByteView key) {
        if (keyspace.has_cache_policy()) [[unlikely]] {
            kv_.shard_client().cache_reads().note(keyspace, key);
        }
    }
    [[nodiscard]] kv::KeyspaceHandle find_keyspace(std::string_view name) const {
        return kv_.keyspaces().find(name);
    }
    [[nodiscard]] const kv::KeyspaceHandle& default_keyspace() const {
        return kv_.keyspaces().default_keyspace();
    }
    [[nodiscard]] std::vector<kv::KeyspaceInfo> keyspaces() const { return kv_.keyspaces().list(); }
    [[nodiscard]] const std::uint64_t& route_change_count() const {
        return kv_.keyspaces().route_change_count();
    }
    // Whether a shard can split without waiting for this node's writes.
    [[nodiscard]] bool may_miss_split(const kv::Keyspace& keyspace) const {
        return keyspace.info().options.splits && kv_.view()->metadata.nodes.size() > 1;
    }
    // As in kv/types/databases.h.
    [[nodiscard]] std::string database_name(std::uint32_t database) const {
        return kv::database_name(kv_.view()->rows, database);
    }
    [[nodiscard]] auto list_databases() const { return kv::list_databases(kv_.view()->rows); }
    // As kv::Keyspaces::set_listener().
    void set_keyspace_listener(Callback<void()> listener) {
        kv_.keyspaces().set_listener(std::move(listener));
    }
    async::Task<Status> refresh_keyspaces(async::Deadline deadline) {
        return kv_.keyspaces().refresh(deadline);
    }
    [[nodiscard]] std::uint64_t certain_holders(ShardId shard) {
        return kv::certain_holders(kv_, shard);
    }
    async::Task<Result<kv::ReplicaCount>> count_replicas(kv::ShardHandle shard,
                                                         kv::CountReplicas question) {
        return kv::count_replicas(&kv_.shard_client(), std::move(shard), question);
    }
    [[nodiscard]] std::vector<std::string> other_replicas(ShardId shard) {
        return kv::other_replicas(kv_, shard);
    }

    // ---- this node, on the main core. Requires: the action has been authorized ----

    [[nodiscard]] auto ring_usage(ShardId keyspace) { return kv_.ring_usage(keyspace); }
    async::Task<void> refresh_ring_usages() { return kv_.refresh_ring_usages(); }
    [[nodiscard]] auto shard_statistics() { return kv_.host().statistics(); }
    [[nodiscard]] auto wal_statistics() { return kv_.host().wal_statistics(); }
    async::Task<Status> persist_all() { return kv_.host().persist_all(); }
    void limit_memory(std::uint64_t bytes) { kv_.admission().limit_memory(bytes); }

    // ---- for services (kv_handle.h) ----

    // As Authorizer::check_any(), authorize() and authorize_action().
    Result<KvHandle> authorize_kv(const kv::CallContext& context,
                                  const kv::Keyspace& keyspace,
                                  Verb verb);
    Result<KvHandle> authorize_kv(const kv::CallContext& context,
                                  const kv::Keyspace& keyspace,
                                  Verb verb,
                                  const security::KeyRange& range);
    Result<KvHandle> authorize_kv(const kv::CallContext& context,
                                  Verb verb,
                                  std::string_view action);
    // For work that has no caller, or that authorizes each key itself.
    [[nodiscard]] KvHandle unchecked_kv();

    // ---- keyspaces ----

    async::Task<Result<kv::KeyspaceHandle>> find_newest_keyspace(kv::CallContext context,
                                                                 std::string name);
    // `wanted` is as for Authorizer::check_keyspace().
    async::Task<Result<kv::KeyspaceHandle>> ensure_keyspace(kv::CallContext context,
                                                            std::string name,
                                                            Verb wanted = Verb::kRead);

    // ---- plain calls. A read that is refused has to wait, and a ReadBatch then reports why ----

    // `verb` is kRead, or kList, which gives records without their values.
    kv::Lookup find(const kv::CallContext& context,
                    kv::Keyspace& keyspace,
                    ByteView key,
                    mvcc::Record* record,
                    Verb verb = Verb::kRead) {
        if (is_guarded() && !authorizer_.may_read_unaudited(context, verb, keyspace, key))
            [[unlikely]] {
            return kv::Lookup::kMustWait;
        }
        return hide_value(reads_.find(context, keyspace, key, record), verb, record);
    }
    // Linearizable, and leaves the context's session as it is.
    kv::Lookup find_newest(const kv::CallContext& context,
                           kv::Keyspace& keyspace,
                           ByteView key,
                           mvcc::Record* record,
                           Verb verb = Verb::kRead) {
        if (is_guarded() && !authorizer_.may_read_unaudited(context, verb, keyspace, key))
            [[unlikely]] {
            return kv::Lookup::kMustWait;
        }
        return hide_value(reads_.find(keyspace, key, record), verb, record);
    }
    // As kv::ReadBatch::begin(). Defined in reads/read_batch.h.
    inline void begin_reads(ReadBatch& batch,
                            const kv::CallContext& context,
                            const kv::KeyspaceHandle& keyspace,
                            const kv::ReadOptions& options = {});
    bool send_read(const kv::CallContext& context,
                   const kv::Keyspace& keyspace,
                   std::span<const ByteView> keys,
                   kv::KeysRead* read);
    [[nodiscard]] std::optional<std::uint64_t> find_key_count(const kv::CallContext& context,
                                                              const kv::Keyspace& keyspace,
                                                              Counter counter);

    // `Write` is mvcc::Operation or mvcc::Command.
    // Requires of these three: no put names a lease, and `proposal` shows its client a previous
    // record only where the operation asked for it.
    template <typename Write>
    Status submit(const kv::CallContext& context,
                  const kv::Keyspace& keyspace,
                  const Write& write,
                  kv::Proposal* proposal,
                  ShardId* shard) {
        if (is_guarded()) [[unlikely]] {
            KVSTORE_TRY_OK(authorizer_.authorize(context, keyspace, write));
        }
        return writes_.submit(context, keyspace, write, proposal, shard);
    }
    std::size_t submit_run(const kv::CallContext& context,
                           const kv::Keyspace& keyspace,
                           std::span<const mvcc::Operation> run,
                           kv::Proposal* proposal,
                           ShardId* shard) {
        if (is_guarded()) {
            run = run.first(authorizer_.count_unaudited(context, keyspace, run));
        }
        return writes_.submit_run(keyspace, run, proposal, shard);
    }
    void submit_slowly(kv::CallContext context,
                       kv::KeyspaceHandle keyspace,
                       const mvcc::Command& command,
                       kv::Proposal* proposal);

    // ---- programs (kv/programs/programs.h) ----
    // Each carries what Authorizer::export_permissions() gave, and its runner checks every key.

    void set_program_runner(kv::ProgramRunner* runner) { kv_.programs().set_runner(runner); }
    [[nodiscard]] Status check_programs(const kv::Keyspace& keyspace, std::string_view what) {
        return kv_.programs().check_supported(keyspace, what);
    }
    Status submit_program(const kv::KeyspaceHandle& keyspace,
                          const kv::ShardHandle& shard,
                          kv::ProgramCall* call) {
        return kv_.programs().submit(keyspace, shard, call);
    }
    async::Task<Result<Bytes>> run_program_across(kv::KeyspaceHandle keyspace,
                                                  const kv::ProgramCall* call) {
        return kv_.programs().run_across(std::move(keyspace), call);
    }
    async::Task<Result<std::optional<Bytes>>> read_program(kv::CallContext context,
                                                           kv::ShardHandle shard,
                                                           const std::vector<Bytes>* keys,
                                                           const Bytes* program) {
        return kv_.programs().read(std::move(context), std::move(shard), keys, program);
    }
    // Requires: the caller was shown the header of `owner` in this turn.
    std::optional<ByteView> find_page(const kv::Keyspace& keyspace,
                                      ByteView owner,
                                      Revision header,
                                      collection::PageAddress page) {
        return reads_.find_page(keyspace, owner, header, page);
    }

    // ---- libraries of functions (kv/catalog/function_store.h) ----
    // Requires: the action has been authorized.

    // As this core knows them, which may be a little old.
    Result<kv::FunctionsHandle> known_functions(kv::FunctionsHandle known) {
        return kv::functions_of(*kv_.view(), std::move(known));
    }
    async::Task<Result<kv::FunctionsHandle>> load_functions(kv::FunctionsHandle known) {
        kv::Kv& home = kv_.home();
        return env::on_core(&env(), env::kHomeCore, kv::load_functions(&home, std::move(known)));
    }
    async::Task<Status> change_functions(kv::FunctionsEdit edit) {
        kv::Kv& home = kv_.home();
        return env::on_core(&env(), env::kHomeCore, kv::change_functions(&home, std::move(edit)));
    }

    // ---- coroutines ----

    // A linearizable get_many() without permission or audit. The result may only decide when
    // an authorized command is retried. Requires: no key is that of a page.
    async::Task<Result<Records>> poll(kv::KeyspaceHandle keyspace,
                                      std::vector<Bytes> keys,
                                      std::size_t values_bytes_max,
                                      async::Deadline deadline);
    async::Task<Result<std::optional<kv::OwnedRecord>>> get(kv::CallContext context,
                                                            kv::KeyspaceHandle keyspace,
                                                            Bytes key,
                                                            Revision as_of,
                                                            CacheUse use = CacheUse::kCount);
    async::Task<Result<Records>> get_many(kv::CallContext context,
                                          kv::KeyspaceHandle keyspace,
                                          std::vector<Bytes> keys,
                                          std::size_t values_bytes_max,
                                          Verb verb = Verb::kRead,
                                          CacheUse use = CacheUse::kCount);
    // As get_many() for kv::keys_of_read_only(), with the permissions that executing `command` needs.
    // It is not monitored, and counts no use of a cache.
    async::Task<Result<Records>> get_keys_of(kv::CallContext context,
                                             kv::KeyspaceHandle keyspace,
                                             const mvcc::Command* command,
                                             std::size_t values_bytes_max);
    // A range that is open at its far end shows its granted part; another must be granted whole.
    async::Task<Result<mvcc::ScanPage>> scan(kv::CallContext context,
                                             kv::KeyspaceHandle keyspace,
                                             mvcc::ScanRequest request);
    async::Task<Result<std::uint64_t>> count_keys(kv::CallContext context,
                                                  kv::KeyspaceHandle keyspace);
    // As scan_elements() and write_elements() of kv.
    async::Task<Result<std::optional<kv::ElementPage>>> scan_elements(kv::CallContext context,
                                                                      kv::KeyspaceHandle keyspace,
                                                                      const kv::ElementScan* scan);
    async::Task<Result<bool>> write_elements(kv::CallContext context,
                                             kv::KeyspaceHandle keyspace,
                                             const kv::ElementWrite* write);
    // Needs `read` on the source, `write` on the target, and for a move `write` on the source.
    async::Task<Result<bool>> transfer_key(kv::CallContext context,
                                           const kv::KeyTransfer* transfer);
    // Outcomes have no previous record of a key that the caller may not read.
    async::Task<Result<kv::CommandOutcome>> execute(kv::CallContext context,
                                                    kv::KeyspaceHandle keyspace,
                                                    const mvcc::Command* command);
    async::Task<Result<kv::BatchOutcome>> execute_batch(
        kv::CallContext context,
        kv::KeyspaceHandle keyspace,
        const std::vector<mvcc::Operation>* operations);
    async::Task<Result<kv::RangeDeletion>> delete_range(
        kv::CallContext context,
        kv::KeyspaceHandle keyspace,
        Bytes from,
        Bytes to,
        kv::DeleteMode mode = kv::DeleteMode::kWholeShards);
    async::Task<Result<kv::Position>> take_snapshot(kv::CallContext context,
                                                    kv::KeyspaceHandle keyspace,
                                                    Bytes from,
                                                    Bytes to);
    // Watch::take() fails permanently once the caller may no longer read the range.
    async::Task<Result<std::unique_ptr<kv::Watch>>> open_watch(kv::CallContext context,
                                                               kv::KeyspaceHandle keyspace,
                                                               kv::WatchRequest request,
                                                               Callback<void()> on_ready);

private:
    static kv::Lookup hide_value(kv::Lookup found, Verb verb, mvcc::Record* record) {
        if (verb == Verb::kList) {
            record->value = {};
        }
        return found;
    }
    void count_operations(const kv::CallContext& context,
                          const kv::Keyspace& keyspace,
                          std::span<const mvcc::Operation> operations);
    async::Task<Result<mvcc::ScanPage>> scan_untimed(kv::CallContext context,
                                                     kv::KeyspaceHandle keyspace,
                                                     mvcc::ScanRequest request);
    async::Task<Result<kv::CommandOutcome>> execute_guarded(kv::CallContext context,
                                                            kv::KeyspaceHandle keyspace,
                                                            const mvcc::Command* command);
    async::Task<Result<kv::BatchOutcome>> execute_batch_guarded(
        kv::CallContext context,
        kv::KeyspaceHandle keyspace,
        const std::vector<mvcc::Operation>* operations);
    void hide_unreadable(const kv::CallContext& context,
                         const kv::Keyspace& keyspace,
                         const mvcc::Operation& operation,
                         kv::OperationOutcome& outcome);

    kv::Kv& kv_;
    kv::Reads& reads_;
    kv::Writes& writes_;
    AuditSink audit_{kv_.env()};
    Authenticator authenticator_{kv_.env(), audit_};
    Authorizer authorizer_{authenticator_, audit_};
    Leases leases_{kv_.leases(), authorizer_};
    Activity activity_{kv_.env().clock};
    QueryLog query_log_;
};

// The Access of each core of a node, by core number.
using AccessByCore = std::vector<std::unique_ptr<Access>>;

}  // namespace kvstore::access
