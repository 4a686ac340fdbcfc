// Reads and changes the rows of feeds and links.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "async/sync.h"
#include "base/callback.h"
#include "feeds/base/records.h"
#include "kv/kv.h"

namespace kvstore::feeds {

// `noun` is a record's kNoun.
[[nodiscard]] Status not_found(std::string_view noun, std::string_view name);

// A view of the system shard, with some changes over it. `Record` is FeedRecord or LinkRecord.
class Rows {
public:
    explicit Rows(std::shared_ptr<const cluster::ClusterView> view) : view_(std::move(view)) {}

    [[nodiscard]] std::optional<Bytes> find(ByteView key) const;
    // Nullopt deletes the row.
    void set(Bytes key, std::optional<Bytes> value);
    // The values of the rows with this prefix, by key. They last until the next change.
    [[nodiscard]] std::vector<ByteView> list(std::string_view prefix) const;

    // Errors: kNotFound, kCorruption.
    template <typename Record>
    Result<Record> load(std::string_view name) const {
        const std::optional<Bytes> row = find(key_of<Record>(name));
        if (!row) {
            return not_found(Record::kNoun, name);
        }
        return decode_fields<Record>(*row, "the record of a feed or link");
    }
    // Leaves out rows that are unreadable.
    template <typename Record>
    [[nodiscard]] std::vector<Record> load_all() const {
        std::vector<Record> records;
        for (const ByteView row : list(Record::kRowPrefix)) {
            if (Result<Record> record = decode_fields<Record>(row, "a record"); record.ok()) {
                records.push_back(*std::move(record));
            }
        }
        return records;
    }
    template <typename Record>
    void store(const Record& record) {
        set(key_of<Record>(record.name), encode_fields(record));
    }
    template <typename Record>
    void erase(std::string_view name) {
        set(key_of<Record>(name), std::nullopt);
    }
    // Its name is empty until one is set.
    [[nodiscard]] SiteRecord site() const;
    void store_site(const SiteRecord& site) { set(Bytes(SiteRecord::kRow), encode_fields(site)); }

private:
    friend class RowStore;

    template <typename Record>
    static Bytes key_of(std::string_view name) {
        return Bytes(Record::kRowPrefix).append(name);
    }
    // Takes back the changes since `undo_` was cleared.
    void roll_back();
    [[nodiscard]] std::vector<cluster::MetadataChange> changes() const;

    std::shared_ptr<const cluster::ClusterView> view_;
    std::map<Bytes, std::optional<Bytes>, std::less<>> changed_;
    std::vector<std::pair<Bytes, std::optional<Bytes>>> undo_;
};

// Every write of the system shard makes all nodes read its rows again. So the changes of a node are
// gathered, and written together at most ten times a second.
//
// Lifetime  stop() before the Kv stops. Later calls fail.
// Runs on   The home core.
class RowStore {
public:
    // It may run several times, each time on newer rows. An error discards its changes.
    using Edit = Callback<Status(Rows& rows)>;
    // A definition also reaches the shard's files, so that it outlasts a restart without a log.
    enum class Content : std::uint8_t { kProgress, kDefinition };

    explicit RowStore(kv::Kv& kv) : kv_(kv), gate_(kv.env().scheduler) {}

    // As this node knows them, which may be a little old.
    [[nodiscard]] Rows known() const { return Rows(kv_.view()); }
    // Linearizable. Errors: those of a read.
    async::Task<Result<Rows>> load();
    // Applies `edit` atomically, provided that no row that it writes has changed meanwhile.
    // Errors: those of `edit`, and of a write.
    async::Task<Status> change(Edit edit, Content content = Content::kProgress);

    // Returns: the changed record. Errors: also kNotFound.
    template <typename Record>
    async::Task<Result<Record>> update(std::string name, Callback<Status(Record&)> edit) {
        Record changed;
        Edit of_rows = [&](Rows& rows) -> Status {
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
        Edit edit;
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
