#include "kv/kv.h"

#include "async/all_of.h"
#include "env/on_core.h"
#include "kv/forward/read_forwarder.h"
#include "kv/serve/forwarded_read_server.h"
#include "kv/shard/retention.h"
#include "kv/tables/pins.h"
#include "kv/types/keyspace_record.h"
#include "replication/cores/spread.h"
#include "replication/quorum/slice_host.h"

namespace kvstore::kv {
namespace {

async::Task<void> serve(ShardClient* reader,
                        ShardId shard,
                        Bytes request,
                        rpc::Responder responder) {
    auto answered = co_await reader->serve(shard, std::move(request));
    if (answered.ok()) {
        responder.answer(*std::move(answered));
    } else {
        responder.fail(answered.status());
    }
}

}  // namespace

Kv::Kv(Key /*key*/, env::Env& env, replication::Host& host, Options options)
    : CoreContext(env, host, std::move(options)),
      home_(*this),
      catalog_(std::make_unique<Catalog>(
          reader_,
          reads_,
          writes_,
          [this] { publish(); },
          [this](ShardId shard) { return drain(shard); })),
      restores_(std::make_unique<Restores>(*catalog_, reader_)) {
    set_metadata(catalog_->store());
    keyspaces().set_source(catalog_->source());
    start_forwarding();
}

Kv::Kv(Key /*key*/, env::Env& env, Kv& home, replication::CoreShards& shards)
    : CoreContext(env, home, shards), home_(home) {
    keyspaces().set_source(home.catalog_->source());
    start_forwarding();
}

Kv::~Kv() = default;

void Kv::start_forwarding() {
    read_forwarder_ = std::make_unique<ReadForwarder>(*this);
    set_forwarder(*read_forwarder_);
    const auto server_of = [this](env::CoreId core) -> const ForwardedReadServer& {
        return *of(core).forwarded_read_server_;
    };
    forwarded_read_server_ =
        std::make_unique<ForwardedReadServer>(*this, reads_, programs_, server_of);
}

async::Task<Result<std::unique_ptr<Kv>>> Kv::open(env::Env* env,
                                                  replication::Host* host,
                                                  Options options) {
    KVSTORE_CO_TRY_OK(Admission::check_configured(options.limits));
    auto kv = std::make_unique<Kv>(Key(), *env, *host, std::move(options));
    if (host->spread() != nullptr) {
        kv->start_workers(*host->spread());
    }
    host->set_ask_server(kv.get());
    host->set_policy(kv.get());
    const Status loaded = co_await kv->catalog_->load();
    if (!loaded.ok()) {
        co_await kv->stop();
        co_return loaded;
    }
    kv->admission_.start();
    kv->set_open();
    co_return kv;
}

// The other cores may use their Kv in any work that is posted to them afterwards.
void Kv::start_workers(replication::Spread& spread) {
    std::vector<CoreContext*> cores{this};
    for (std::uint32_t number = 1; number < env().cores.count(); ++number) {
        const env::CoreId core(number);
        workers_.push_back(
            std::make_unique<Kv>(Key(), env().cores.env_of(core), *this, spread.shards_of(core)));
        cores.push_back(workers_.back().get());
    }
    broadcast_ = std::make_unique<CatalogBroadcast>(spread, cores);
    for (std::uint32_t number = 1; number < cores.size(); ++number) {
        const env::CoreId core(number);
        env().cores.post(core, [worker = &of(core)] {
            worker->own_host().set_ask_server(worker);
            worker->own_host().set_policy(worker);
        });
    }
}

void Kv::publish() {
    if (broadcast_ != nullptr) {
        broadcast_->publish();
    }
    keyspaces().note_change();
}

async::Task<Status> Kv::drain(ShardId shard) {
    const Inside inside = enter();
    KVSTORE_CO_TRY_OK(inside.status());
    std::vector<async::Task<Status>> cores;
    cores.push_back(drain_here(shard));
    for (std::uint32_t number = 1; number <= workers_.size(); ++number) {
        const env::CoreId core(number);
        cores.push_back(env::on_core(&env(), core, of(core).drain_here(shard)));
    }
    const std::vector<Status> outcomes = co_await async::all_of(&env().scheduler, std::move(cores));
    for (const Status& drained : outcomes) {
        KVSTORE_CO_TRY_OK(drained);
    }
    co_return Status();
}

// The commands of a core are applied in their order, so an empty one comes after the earlier ones.
async::Task<Status> Kv::drain_here(ShardId shard) {
    constexpr Duration kDrainTimeout = std::chrono::seconds(2);
    const Inside inside = enter();
    KVSTORE_CO_TRY_OK(inside.status());
    const async::Deadline deadline = deadline_after(kDrainTimeout);
    const Pending pending = proposer_.propose_own(shard, {}, deadline);
    const Result<CommandOutcome> outcome = co_await pending->done();
    KVSTORE_CO_TRY_OK(outcome.status());
    while (programs_.has_unmovable(shard)) {
        if (deadline.has_passed(env().clock.now())) {
            co_return Status(Code::kOverloaded, "a script or a large command is still running");
        }
        co_await env().clock.sleep(std::chrono::milliseconds(1));
    }
    co_return Status();
}

void Kv::exclude(Status why) {
    set_exclusion(std::move(why));
    host().retire(exclusion());
    publish();
}

// A stopped worker still serves the reads of other cores.
async::Task<void> Kv::stop_worker() {
    if (!is_home()) {
        own_host().set_ask_server(/*server=*/nullptr);
        own_host().set_policy(/*policy=*/nullptr);
        co_await gate().close();
        // Other workers may end once the catalogues that this one has posted to them have arrived.
        co_await env::wait_for_all_cores(&env());
    }
}

async::Task<void> Kv::stop() {
    admission_.stop();
    // First, since its work for other nodes runs on the workers too.
    co_await catalog().resharder().stop();
    if (broadcast_ != nullptr) {
        const auto stop_there = [this](env::Env* there) {
            return of(there->cores.self()).stop_worker();
        };
        co_await env::run_on_all_cores(&env(), stop_there);
    }
    // Before the gate closes, since its changes are made of what the gate would refuse.
    co_await catalog().stop();
    host().set_ask_server(/*server=*/nullptr);
    host().set_policy(/*policy=*/nullptr);
    co_await gate().close();
    // The workers end on their cores, after all that was posted to them.
    if (const std::unique_ptr<CatalogBroadcast> last = std::move(broadcast_)) {
        const auto end_there = [this](env::CoreId core) {
            if (core != env::kHomeCore) {
                workers_[core.value() - 1].reset();
            }
        };
        co_await env::call_on_all_cores(&env(), end_there);
    }
}

std::vector<KeyspaceStatistics> Kv::statistics() {
    std::vector<replication::ShardStatistics> shards = host().statistics();
    std::vector<KeyspaceStatistics> all;
    for (const auto& [name, keyspace] : keyspaces().by_name()) {
        for (const ShardHandle& part : keyspace->shards()) {
            const auto here = std::ranges::find(
                shards, part->id(), [](const auto& shard) { return shard.description.id; });
            if (here != shards.end()) {
                all.push_back({.info = keyspace->info(), .shard = std::move(*here)});
            }
        }
    }
    return all;
}

// ---- calls from the replicas of this core ----

void Kv::on_ask(ShardId shard, rpc::Received request, rpc::Responder responder) {
    // A closed gate drops the responder, which then reports that to the other node.
    gate().spawn(serve(&reader_, shard, Bytes(request.bytes), std::move(responder)));
}

void Kv::on_reads(const rpc::Received& reads, rpc::Responder responder) {
    gate().spawn(forwarded_read_server_->serve(reads, std::move(responder)));
}

void Kv::tend_ledger(ShardId id) {
    const ShardHandle shard = is_open() ? keyspaces().find_shard(id) : nullptr;
    if (shard != nullptr && !shard->is_gone() && shard->group().ledger() != nullptr) {
        transactions_.tend(shard);
        leases_.tend(shard);
        index_builder_.tend(shard);
        if (id == cluster::kSystemShardId) {
            remove_expired_pins(*this, pin_jobs_);
        }
    }
}

replication::ProgramSite Kv::program_site(ShardId id) {
    const ShardHandle shard = is_open() ? keyspaces().find_shard(id) : nullptr;
    if (shard == nullptr || shard->is_gone()) {
        return {};
    }
    return {.runner = programs_.runner(), .from = shard->range_start(), .to = shard->range_end()};
}

mvcc::CacheOptions Kv::cache_options(ShardId id) {
    const ShardHandle shard = is_open() ? keyspaces().find_shard(id) : nullptr;
    return shard != nullptr ? shard->cache() : mvcc::CacheOptions();
}

// The slices of a quorum keyspace are not among its shards.
std::optional<Compression> Kv::find_compression(const replication::ShardDescription& description) {
    if (!is_open()) {
        return std::nullopt;
    }
    const ShardHandle shard = keyspaces().find_shard(description.id);
    const KeyspaceHandle keyspace =
        keyspaces().find(shard != nullptr ? shard->keyspace_name() : description.keyspace);
    return keyspace != nullptr ? std::optional(keyspace->info().options.compression) : std::nullopt;
}

Revision Kv::compaction_limit(ShardId id, std::uint64_t bytes, Revision expired) {
    // While it opens, it has not read the floors yet.
    if (expired == Revision() || (is_home() && !is_open())) {
        return {};
    }
    // etcd clients watch from the revision of a read, including that revision's own changes.
    const cluster::ShardRecord* const shard = view()->map->find(id);
    if (shard != nullptr && view()->rows.find(kEtcdKey) == shard->keyspace) {
        expired = Revision(expired.value() - 1);
    }
    return std::min(expired, history_floor(*view(), id, bytes));
}

replication::slices::Usage Kv::ring_usage(ShardId keyspace) {
    return own_host().slices().usage(keyspace);
}

async::Task<void> Kv::refresh_ring_usages() {
    return own_host().slices().refresh_usages();
}

}  // namespace kvstore::kv
