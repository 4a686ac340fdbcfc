#include "frontend/etcd/import/migration.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include <etcd/import.pb.h>

#include "base/coding.h"
#include "frontend/etcd/import/source.h"

namespace kvstore::etcd {
namespace {

// Of one request to the target, which applies it in one step.
constexpr std::size_t kBatchBytes = 512U << 10U;
constexpr int kBatchRowsMax = 2000;
constexpr std::size_t kSnapshotPageBytes = 8U << 20U;
constexpr Duration kFollowPause = std::chrono::milliseconds(100);
constexpr int kCopiesMax = 3;
// For a lease that has ended since the records were read.
constexpr std::int64_t kEndedLeaseSeconds = 2;

std::string import_path(std::string_view method) {
    return "/kvstore.etcd.v1.Import/" + std::string(method);
}

// For an error of the first call to the source.
Status with_source_hint(const Status& why) {
    return why.ok() ? why
                    : why.with_message(
                          std::string(why.message()) +
                          "; a source with TLS needs https://, --from-cacert and perhaps "
                          "--from-cert, and one with logins a --from-user that may read all keys");
}

// Lifetime  The plan and the observer outlive it.
class Migration {
public:
    Migration(MigrationPlan& plan, MigrationObserver& observer)
        : plan_(plan), observer_(observer), target_(plan.target) {
        if (plan.source) {
            source_.emplace(*plan.source);
        }
    }

    async::Task<Result<MigrationReport>> run() {
        KVSTORE_CO_TRY_OK(open_snapshot());
        Status loaded = co_await load_all();
        for (int copies = 1; loaded.code() == Code::kCompacted && copies < kCopiesMax; ++copies) {
            observer_.on_notice(std::string(loaded.message()) + "; copying its keys again");
            snapshot_.reset();
            loaded = co_await load_all();
        }
        // A source that was never written has nothing to load.
        if (loaded.ok() && revision_ > 1) {
            loaded = co_await finish();
        }
        if (!loaded.ok() || revision_ == 1) {
            co_await cancel();
        }
        KVSTORE_CO_TRY_OK(
            loaded.code() == Code::kCompacted
                ? loaded.with_message(std::string(loaded.message()) +
                                      "; pause the source's compaction, or use --snapshot")
                : loaded);
        co_return co_await compare();
    }

private:
    [[nodiscard]] Status of_snapshot(const Status& why) const {
        return why.with_context("cannot use " + plan_.snapshot_name);
    }

    Status open_snapshot() {
        if (!plan_.read_snapshot) {
            return {};
        }
        auto opened = SnapshotFile::open(&plan_.read_snapshot, plan_.snapshot_bytes);
        KVSTORE_TRY_OK(of_snapshot(opened.status()));
        snapshot_ = *std::move(opened);
        if (!snapshot_->has_hash()) {
            observer_.on_notice(
                plan_.snapshot_name +
                " has no SHA-256, so damaged values would go unnoticed, and a copy "
                "from a running etcd lacks the last writes; prefer `etcdctl snapshot save`");
        }
        if (snapshot_->has_users() && !source_) {
            observer_.on_notice(
                "the snapshot has users, which are not copied; add them with `kvstore user add`");
        }
        return {};
    }

    [[nodiscard]] Status check_goes_on() const {
        return observer_.is_interrupted()
                   ? Status(Code::kUnavailable, "interrupted; the etcd keyspace is unchanged")
                   : Status();
    }

    // Everything before the switch.
    async::Task<Status> load_all() {
        revision_ = snapshot_ ? snapshot_->revision() : 0;
        if (source_) {
            const Result<std::int64_t> first = co_await load_revision(&*source_);
            KVSTORE_CO_TRY_OK(with_source_hint(first.status()));
            const std::int64_t newest = *first;
            if (newest < revision_) {
                co_return Status(Code::kInvalidArgument,
                                 plan_.snapshot_name + " is newer than " + source_->name() +
                                     ", so it is of another cluster");
            }
            revision_ = snapshot_ ? revision_ : newest;
        }
        const v1::BeginRequest begin;
        v1::BeginResponse begun;
        KVSTORE_CO_TRY_OK(co_await target_.call(import_path("Begin"), &begin, &begun));
        import_ = begun.id();
        keyspace_ = begun.keyspace();
        KVSTORE_CO_TRY_OK(co_await copy());
        if (const std::int64_t copied = revision_; source_) {
            KVSTORE_CO_TRY_OK(co_await follow());
            if (revision_ != copied || snapshot_) {
                KVSTORE_CO_TRY(expected_, co_await load_sum(&*source_, revision_));
            }
        }
        KVSTORE_CO_TRY_OK(co_await copy_leases());
        co_return check_goes_on();
    }

    [[nodiscard]] v1::LoadRequest new_batch() const {
        v1::LoadRequest batch;
        batch.set_id(import_);
        batch.set_from_revision(revision_);
        batch.set_to_revision(revision_);
        return batch;
    }

    async::Task<Status> send(v1::LoadRequest batch) {
        v1::LoadResponse response;
        if (batch.to_revision() == 1) {
            co_return Status();
        }
        co_return co_await target_.call(import_path("Load"), &batch, &response);
    }

    async::Task<Status> read_page(RecordPages* pages, Records* to) {
        if (pages != nullptr) {
            KVSTORE_CO_TRY(*to, co_await pages->next());
            co_return Status();
        }
        auto taken = snapshot_->take_records(kSnapshotPageBytes);
        KVSTORE_CO_TRY_OK(of_snapshot(taken.status()));
        *to = *std::move(taken);
        co_return Status();
    }

    // Each page is loaded while the next is read. The first round sends an empty batch, which sets
    // the revision also where there are no keys.
    async::Task<Status> copy() {
        std::optional<RecordPages> pages;
        if (!snapshot_) {
            pages.emplace(*source_, revision_);
        }
        expected_ = {};
        Records records;
        do {
            KVSTORE_CO_TRY_OK(check_goes_on());
            expected_.add(records);
            std::vector<async::Task<Status>> steps;
            v1::LoadRequest batch = new_batch();
            std::size_t bytes = 0;
            for (mvccpb::KeyValue& record : std::exchange(records, {})) {
                if (bytes >= kBatchBytes || batch.records_size() == kBatchRowsMax) {
                    steps.push_back(send(std::exchange(batch, new_batch())));
                    bytes = 0;
                }
                bytes += record.key().size() + record.value().size();
                *batch.add_records() = std::move(record);
            }
            steps.push_back(send(std::move(batch)));
            steps.push_back(read_page(pages ? &*pages : nullptr, &records));
            KVSTORE_CO_TRY_OK(co_await target_.run_all(std::move(steps)));
            observer_.on_copied(expected_.count, expected_.bytes);
        } while (!records.empty());
        co_return Status();
    }

    async::Task<Status> follow() {
        for (bool is_last = false; !is_last;) {
            is_last = !plan_.follows || observer_.wants_switch();
            KVSTORE_CO_TRY(const std::int64_t goal, co_await load_revision(&*source_));
            while (revision_ < goal) {
                KVSTORE_CO_TRY_OK(check_goes_on());
                KVSTORE_CO_TRY(std::vector<mvccpb::Event> events,
                               co_await load_events(&*source_, revision_, goal));
                KVSTORE_CO_TRY_OK(co_await apply(std::move(events)));
            }
            if (!is_last) {
                if (!std::exchange(has_caught_up_, true)) {
                    observer_.on_following();
                }
                KVSTORE_CO_TRY_OK(check_goes_on());
                co_await plan_.target.env->clock.sleep(kFollowPause);
            }
        }
        co_return Status();
    }

    // A batch has whole revisions, and of each key only its last change.
    async::Task<Status> apply(std::vector<mvccpb::Event> events) {
        std::map<ByteView, mvccpb::Event*> last_changes;
        std::size_t bytes = 0;
        for (std::size_t i = 0; i < events.size(); ++i) {
            const std::int64_t revision = events[i].kv().mod_revision();
            last_changes[events[i].kv().key()] = &events[i];
            bytes += events[i].ByteSizeLong();
            const bool is_full = bytes >= kBatchBytes || last_changes.size() >= kBatchRowsMax;
            if (i + 1 < events.size() &&
                (!is_full || events[i + 1].kv().mod_revision() == revision)) {
                continue;
            }
            v1::LoadRequest batch = new_batch();
            batch.set_to_revision(revision);
            for (const auto& [key, event] : std::exchange(last_changes, {})) {
                if (event->type() == mvccpb::Event::DELETE) {
                    put_length_prefixed(*batch.mutable_deleted_keys(), key);
                } else {
                    *batch.add_records() = event->kv();
                }
            }
            KVSTORE_CO_TRY_OK(co_await send(std::move(batch)));
            revision_ = revision;
            bytes = 0;
        }
        co_return Status();
    }

    // Last, since their time begins when they are granted.
    async::Task<Status> copy_leases() {
        LeaseTtls leases = snapshot_ ? snapshot_->leases() : LeaseTtls();
        if (source_) {
            KVSTORE_CO_TRY(leases, co_await load_leases(&*source_));
        }
        // kvstore has refused any key on such a lease.
        std::erase_if(leases, [](const auto& lease) { return lease.first <= 0; });
        lease_count_ = leases.size();
        for (const std::int64_t id : expected_.leases) {
            leases.try_emplace(id, kEndedLeaseSeconds);
        }
        if (revision_ == 1 && !leases.empty()) {
            observer_.on_notice("the source was never written, so its leases are not copied");
        }
        for (auto next = leases.begin(); next != leases.end();) {
            v1::LoadRequest batch = new_batch();
            for (; next != leases.end() && batch.leases_size() < kBatchRowsMax; ++next) {
                v1::Lease& lease = *batch.add_leases();
                lease.set_id(next->first);
                lease.set_ttl_seconds(std::max(next->second, kEndedLeaseSeconds));
            }
            KVSTORE_CO_TRY_OK(co_await send(std::move(batch)));
        }
        co_return Status();
    }

    async::Task<Status> finish() {
        v1::FinishRequest request;
        v1::FinishResponse response;
        request.set_id(import_);
        request.set_revision(revision_);
        co_return co_await target_.call(import_path("Finish"), &request, &response);
    }

    // If this fails, the next import drops what is left.
    async::Task<void> cancel() {
        v1::CancelRequest request;
        v1::CancelResponse response;
        request.set_id(import_);
        if (import_ != 0) {
            static_cast<void>(co_await target_.call(import_path("Cancel"), &request, &response));
        }
    }

    async::Task<Result<MigrationReport>> compare() {
        KVSTORE_CO_TRY(const RecordSum found,
                       co_await load_sum(&target_, revision_ > 1 ? revision_ : 0));
        MigrationReport report{.keyspace = keyspace_,
                               .revision = revision_,
                               .key_count = found.count,
                               .lease_count = revision_ > 1 ? lease_count_ : 0,
                               .is_equal = found.has_same_records(expected_),
                               .source_revision = revision_};
        if (!source_) {
            co_return report;
        }
        KVSTORE_CO_TRY(report.source_revision, co_await load_revision(&*source_));
        if (report.source_revision > revision_) {
            KVSTORE_CO_TRY(report.has_later_puts, co_await has_puts_after(&*source_, revision_));
        }
        Result<SourceAccess> access = co_await load_access(&*source_);
        if (access.ok()) {
            report.access = *std::move(access);
        } else {
            observer_.on_notice("users and roles are not copied, and could not be listed: " +
                                std::string(access.status().message()));
        }
        co_return report;
    }

    MigrationPlan& plan_;
    MigrationObserver& observer_;
    Remote target_;
    std::optional<Remote> source_;
    std::unique_ptr<SnapshotFile> snapshot_;  // null: the first copy comes from the source
    std::uint64_t import_ = 0;
    std::string keyspace_;
    std::int64_t revision_ = 0;  // of the source, that the target has
    RecordSum expected_;
    std::uint64_t lease_count_ = 0;
    bool has_caught_up_ = false;
};

}  // namespace

async::Task<Result<MigrationReport>> migrate(MigrationPlan* plan, MigrationObserver* observer) {
    Migration migration(*plan, *observer);
    co_return co_await migration.run();
}

}  // namespace kvstore::etcd
