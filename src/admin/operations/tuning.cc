// Collects the measurements for `kvstore tune`.
#include <algorithm>
#include <bit>
#include <map>
#include <set>
#include <utility>

#include <boost/json/value_from.hpp>

#include "admin/internal/families.h"
#include "admin/monitor/advice.h"
#include "admin/monitor/monitor.h"
#include "admin/operations/monitoring.h"

namespace kvstore::admin {
namespace {

using storage::Compression;

// Of the largest keyspaces. Each takes about 0.2 s on the pool.
constexpr std::size_t kSampledKeyspacesMax = 5;
constexpr std::size_t kSampleBytes = 2U << 20U;
constexpr std::size_t kSampledShardsMax = 4;
constexpr std::uint64_t kSampledKeyspaceBytesMin = 4U << 20U;

double mean_of(std::uint64_t sum, std::uint64_t count) {
    return static_cast<double>(sum) / static_cast<double>(std::max<std::uint64_t>(count, 1));
}

// Of its replicas on this node.
struct StoredKeyspace {
    kv::KeyspaceHandle handle{};
    std::uint64_t bytes = 0;
    std::uint64_t key_count = 0;
};

class Tuning {
public:
    Tuning(Call& call, Monitor& monitor)
        : call_(call), kv_(call.services().kv), monitor_(monitor) {}

    Reply make() {
        co_await add_memory();
        co_await add_disks();
        co_await add_indexes();
        co_await add_compressions();
        co_return json::object{{"advice", std::move(advice_)},
                               {"nodes", std::move(nodes_)},
                               {"missing", json::value_from(missing_)}};
    }

private:
    void add(const std::optional<Advice>& advice) {
        if (advice) {
            advice_.push_back(json::object{{"kind", advice->kind},
                                           {"subject", advice->subject},
                                           {"evidence", advice->evidence},
                                           {"action", advice->action},
                                           {"command", advice->command}});
        }
    }

    async::Task<void> add_memory() {
        const auto answers =
            co_await monitor_.ask<storage::MemoryForecast>(Question::kTuning, NoFields());
        missing_.insert(answers.missing.begin(), answers.missing.end());
        for (const auto& entry : answers.entries) {
            const storage::MemoryForecast& memory = entry.answer;
            const auto percent = [&memory](std::uint64_t misses) {
                const auto reads = static_cast<double>(memory.reads_each_hour);
                return rounded_number(
                    reads > 0 ? std::min(100.0, 100 * static_cast<double>(misses) / reads) : 0);
            };
            nodes_.push_back(json::object{
                {"node", entry.name},
                {"tuning", memory.tuning == storage::Tuning::kAuto ? "auto" : "advise"},
                {"memory_bytes", memory.budget_bytes},
                {"reads_per_second", memory.reads_each_hour / 3600},
                {"miss_percent", percent(memory.misses_each_hour)},
                {"predicted_miss_percent", percent(memory.predicted_misses_each_hour)},
                {"wanted_memory_bytes", memory.wanted_bytes}});
            add(advise_memory(entry.name, memory));
        }
    }

    async::Task<void> add_disks() {
        const SeriesQuery query{.steps = TimeSteps::before(to_unix_ms(call_.env().clock.wall_now()),
                                                           SeriesStore::kWindowMsMax,
                                                           SeriesStore::kCoarseStepMs),
                                .names = {"disk_used"}};
        const auto answers = co_await monitor_.ask<SeriesTable>(Question::kSeries, query);
        missing_.insert(answers.missing.begin(), answers.missing.end());
        for (const auto& entry : answers.entries) {
            std::vector<float> percents;
            for (const auto& row : entry.answer) {
                for (const std::uint32_t bits : row) {
                    percents.push_back(std::bit_cast<float>(bits));
                }
            }
            add(advise_disk(entry.name, percents, query.steps.step_ms));
        }
    }

    async::Task<void> add_indexes() {
        const auto answers = co_await monitor_.ask<access::QueryLog>(Question::kQueries, ShardId());
        missing_.insert(answers.missing.begin(), answers.missing.end());
        access::QueryLog log = answers.merged();
        std::ranges::sort(log.shapes, std::greater(), &access::QueryShape::total_us);
        const std::vector<kv::KeyspaceInfo> keyspaces = kv_.keyspaces().list();
        std::set<std::string> commands;
        for (const access::QueryShape& shape : log.shapes) {
            const auto info =
                std::ranges::find(keyspaces, shape.keyspace, &kv::KeyspaceInfo::shard);
            if (info == keyspaces.end()) {
                continue;
            }
            const kv::TablesHandle tables = kv_.tables_of(*kv_.keyspaces().find(info->name));
            const auto table = tables->find(shape.table);
            const std::optional<Advice> advice =
                table.ok() ? advise_index(info->name, shape, (*table)->indexes) : std::nullopt;
            if (advice && commands.insert(advice->command).second) {
                add(advice);
            }
        }
    }

    // The first rows of a few shards. Those that cannot be read now are left out.
    async::Task<Bytes> read_sample(kv::KeyspaceHandle keyspace, double* mean_row_bytes) {
        std::vector<Bytes> starts;
        const std::size_t count = std::min(kSampledShardsMax, keyspace->shards().size());
        starts.reserve(count);
        for (std::size_t i = 0; i < count; ++i) {
            starts.push_back(
                keyspace->shards()[i * keyspace->shards().size() / count]->range_start());
        }
        Bytes rows;
        std::size_t row_count = 0;
        for (std::size_t i = 0; i < count; ++i) {
            const kv::CallContext context{.deadline = kv_.deadline_after(Monitor::kTimeout)};
            const mvcc::ScanRequest request{.from = starts[i],
                                            .to = i + 1 < count ? starts[i + 1] : Bytes(),
                                            .limit = kv_.limits().scan_rows_max,
                                            .bytes_max = kSampleBytes / count};
            const auto page = co_await kv_.reads().scan(context, keyspace, request);
            for (std::size_t row = 0; page.ok() && row < page->rows.size(); ++row) {
                rows.append(page->rows[row].key).append(page->rows[row].value);
                ++row_count;
            }
        }
        *mean_row_bytes = mean_of(rows.size(), row_count);
        rows.resize(std::min(rows.size(), kSampleBytes));
        co_return rows;
    }

    std::vector<StoredKeyspace> find_largest() {
        std::map<std::string, StoredKeyspace> by_name;
        for (const replication::ShardStatistics& shard : kv_.host().statistics()) {
            const kv::ShardHandle known = kv_.keyspaces().find_shard(shard.description.id);
            if (known != nullptr) {
                by_name[known->keyspace_name()].bytes += shard.engine.data_bytes;
                by_name[known->keyspace_name()].key_count += shard.state.key_count;
            }
        }
        std::vector<StoredKeyspace> largest;
        for (auto& [name, stored] : by_name) {
            stored.handle = kv_.keyspaces().find(name);
            if (stored.handle != nullptr && stored.bytes >= kSampledKeyspaceBytesMin &&
                stored.handle->info().options.compression != Compression::kZstdDictionary) {
                largest.push_back(std::move(stored));
            }
        }
        std::ranges::sort(largest, std::greater(), &StoredKeyspace::bytes);
        largest.resize(std::min(largest.size(), kSampledKeyspacesMax));
        return largest;
    }

    async::Task<void> add_compressions() {
        for (const StoredKeyspace& stored : find_largest()) {
            const kv::KeyspaceHandle& keyspace = stored.handle;
            const Compression chosen = keyspace->info().options.compression;
            CompressionSample sample{
                .current =
                    chosen == Compression::kDefault ? call_.services().node.compression : chosen,
                .mean_stored_row_bytes = mean_of(stored.bytes, stored.key_count)};
            const Bytes rows = co_await read_sample(keyspace, &sample.mean_row_bytes);
            sample.plain_bytes = rows.size();
            Callback<void()> estimate = [&rows, &sample] {
                sample.current_share = storage::estimate_compressed_share(rows, sample.current);
                sample.dictionary_share =
                    storage::estimate_compressed_share(rows, Compression::kZstdDictionary);
            };
            co_await call_.env().disk.run_blocking(std::move(estimate));
            add(advise_compression(keyspace->info().name, sample));
        }
    }

    Call& call_;
    kv::Kv& kv_;
    Monitor& monitor_;
    json::array advice_;
    json::array nodes_;
    std::set<std::string> missing_;
};

Reply show_tuning(Call* call) {
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    Tuning tuning(*call, *monitor);
    co_return co_await tuning.make();
}

}  // namespace

std::vector<Operation> tuning_operations() {
    // clang-format off
    return {
        {.name = "getTuning", .permission = kOperate, .handler = show_tuning,
         .route = "GET /v1/tuning", .command = "tune",
         .help = "Advise on memory, indexes, compression and disks"},
    };
    // clang-format on
}

}  // namespace kvstore::admin
