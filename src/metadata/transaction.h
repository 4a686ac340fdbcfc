// Changes of the system shard, with the conditions under which they may be written.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/callback.h"
#include "base/fields.h"
#include "base/status.h"
#include "metadata/system_rows.h"

namespace kvstore::metadata {

// Unless is_write(), it is only a condition. Nullopt means that the row is absent.
struct Change {
    Bytes key;
    std::optional<Bytes> value;
    std::optional<Bytes> expected;
    std::optional<MapVersion> unwritten_since{};  // a further condition; see Transaction::rewrite()

    [[nodiscard]] bool is_write() const { return value != expected || unwritten_since.has_value(); }
};

// Reads a copy of the rows, with its own changes over it. Each row that it reads by its key, or
// writes, becomes a condition: Store::commit() fails if that row has changed since.
//
// Lifetime    The rows outlive it, unless it shares them. changes() does not need them.
// Invariants  changes() names each key once, in the order of first use
class Transaction {
public:
    explicit Transaction(const SystemRows& rows) : rows_(&rows) {}
    explicit Transaction(std::shared_ptr<const SystemRows> rows)
        : rows_(rows.get()), shared_rows_(std::move(rows)) {}

    // Without the changes. Reading them adds no condition.
    [[nodiscard]] const SystemRows& rows() const { return *rows_; }

    [[nodiscard]] std::optional<Bytes> find(ByteView key) const { return change_of(key).value; }
    // The values of the rows with this prefix, by key. They last until the next call.
    // It adds no condition, because conditions cannot exclude new rows. Use a version row for that.
    [[nodiscard]] std::vector<ByteView> list(ByteView prefix) const;

    // Nullopt deletes the row.
    void set(ByteView key, std::optional<Bytes> value);
    // As set(), for an edit that also acts outside the rows. It writes even the same value, and
    // conflicts with any other write of the row. Requires: neither merge() nor apply() is used.
    void rewrite(ByteView key, Bytes value) {
        set(key, std::move(value));
        change_of(key).unwritten_since = rows_->version;
    }
    // Replaces the set of rows `before` by `after`. Only rows that differ become conditions.
    void replace_all(std::span<const SystemRows::Row> before, std::vector<SystemRows::Row> after);
    // As set(), on the condition that the row is absent.
    void insert(ByteView key, Bytes value) {
        require(key, std::nullopt);
        set(key, std::move(value));
    }
    void require_unchanged(ByteView key) { change_of(key); }
    // For a value that was not read from rows(). Requires: the row has not been set.
    void require(ByteView key, std::optional<Bytes> value);
    // Adds the changes of a transaction that was planned on the same rows.
    void merge(const Transaction& other);
    // Runs `edit`, and takes its changes back if it fails. Its conditions stay.
    Status apply(Callback<Status(Transaction&)>& edit);
    // Makes Store::update() start again, because the edit has found that the rows are outdated.
    void mark_stale() { is_stale_ = true; }

    // ---- typed records ----
    //
    // A record type has the fields of base/fields.h, and these static members:
    //     std::string_view kRowPrefix          its row is this prefix and its name
    //     std::string_view kDescription        for errors, such as "the record of a pin"
    //     Status not_found(std::string_view name)

    // Errors: Record::not_found(), kCorruption.
    template <typename Record>
    Result<Record> load(std::string_view name) const {
        const std::optional<Bytes> row = find(key_of<Record>(name));
        if (!row) {
            return Record::not_found(name);
        }
        return decode_fields<Record>(*row, Record::kDescription);
    }
    // As list(). Leaves out rows that are unreadable.
    template <typename Record>
    [[nodiscard]] std::vector<Record> load_all() const {
        std::vector<Record> records;
        for (const ByteView row : list(Record::kRowPrefix)) {
            if (Result<Record> record = decode_fields<Record>(row, Record::kDescription);
                record.ok()) {
                records.push_back(*std::move(record));
            }
        }
        return records;
    }
    template <typename Record>
    void store(std::string_view name, const Record& record) {
        set(key_of<Record>(name), encode_fields(record));
    }
    template <typename Record>
    void store(const Record& record) {
        store(record.name, record);
    }
    template <typename Record>
    void erase(std::string_view name) {
        set(key_of<Record>(name), std::nullopt);
    }

    // ---- for the Store ----

    [[nodiscard]] const std::vector<Change>& changes() const { return changes_; }
    [[nodiscard]] bool has_writes() const;
    [[nodiscard]] bool is_stale() const { return is_stale_; }

private:
    template <typename Record>
    static Bytes key_of(std::string_view name) {
        return Bytes(Record::kRowPrefix).append(name);
    }
    // Adds it as a condition, if the key is new.
    Change& change_of(ByteView key) const;

    const SystemRows* rows_;
    std::shared_ptr<const SystemRows> shared_rows_;
    // Reads add conditions, which do not change what later reads return.
    mutable std::vector<Change> changes_;
    mutable std::map<Bytes, std::size_t, std::less<>> positions_;  // in `changes_`
    // The earlier values of what was set, by position.
    std::vector<std::pair<std::size_t, std::optional<Bytes>>> undo_;
    bool is_stale_ = false;
};

}  // namespace kvstore::metadata
