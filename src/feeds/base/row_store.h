// Reads and changes the rows of feeds and links.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "async/sync.h"
#include "base/callback.h"
#include "feeds/base/records.h"
#include "kv/kv.h"
#include "metadata/store.h"

namespace kvstore::feeds {

// Its name is empty until one is set.
[[nodiscard]] SiteRecord load_site(const metadata::Transaction& rows);
void store_site(metadata::Transaction& rows, const SiteRecord& site);

// Every write of the system shard makes all nodes read its rows again. So the changes of a node are
// gathered, and written together at most ten times a second.
//
// Lifetime  stop() before the Kv stops. Later calls fail.
// Runs on   The main core.
class RowStore {
public:
    // A definition also reaches the shard's files, so that it outlasts a restart without a log.
    enum class Content : std::uint8_t { kProgress, kDefinition };

    explicit RowStore(kv::Kv& kv) : kv_(kv), gate_(kv.env().scheduler) {}

    // As this node knows them, which may be a little old.
    [[nodiscard]] metadata::Transaction known() const;
    // Linearizable. Errors: those of a read.
    async::Task<Result<metadata::Transaction>> load();
    // Errors: also kNotFound.
    template <typename Record>
    async::Task<Result<Record>> load(std::string name) {
        KVSTORE_CO_TRY(const metadata::Transaction rows, co_await load());
        co_return rows.load<Record>(name);
    }
    // As metadata::Store::update().
    async::Task<Status> change(metadata::Edit edit, Content content = Content::kProgress);

    // Returns: the changed record. Errors: also kNotFound.
    template <typename Record>
    async::Task<Result<Record>> update(std::string name, Callback<Status(Record&)> edit) {
        Record changed;
        metadata::Edit of_rows = [&](metadata::Transaction& rows) -> Status {
            KVSTORE_TRY(changed, rows.load<Record>(name));
            KVSTORE_TRY_OK(edit(changed));
            rows.store(changed);
            return {};
        };
        KVSTORE_CO_TRY_OK(co_await change(std::move(of_rows)));
        co_return changed;
    }

    async::Task<void> stop() { return gate_.close(); }

private:
    struct Waiter {
        metadata::Edit edit;
        Content content;
        async::OneShot<Status> done;
        Status outcome{};
    };

    async::Task<void> flush_all();
    async::Task<Status> flush(const std::vector<Waiter*>* waiters);

    kv::Kv& kv_;
    async::Gate gate_;
    std::vector<Waiter*> waiting_;
    bool is_flushing_ = false;
    MonotonicTime next_flush_{};
};

}  // namespace kvstore::feeds
