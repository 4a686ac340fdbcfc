// The operations on one key or two. A shard runs them on its records, and a leader on a buffer.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "base/bytes.h"
#include "base/status.h"
#include "mvcc/command.h"
#include "mvcc/float_text.h"
#include "mvcc/record.h"
#include "mvcc/string_part.h"
#include "storage/splice.h"

namespace kvstore::mvcc::internal {

// What stands at a key when an operation comes to it.
struct Found {
    ByteView stored;  // in the engine: until its next call
    Record record;    // its value is the end of `stored`
    std::uint64_t key_hash = 0;
    bool exists = false;       // in the table
    bool present = false;      // and has not expired at the command's time
    bool was_cleared = false;  // the table held a cleared record, which is now removed
};

// RecordWriter has the contracts.
class RecordStore {
public:
    [[nodiscard]] virtual std::uint64_t now_ms() const = 0;
    virtual Status look_up(ByteView key, Found& found) = 0;
    virtual void put(ByteView key, const Found& old, Record record, Change::Cause cause) = 0;
    // As put(), for the old value with these splices, at less cost. `record` has no value.
    // Returns: false, with nothing done, if the store wants the whole value.
    virtual bool put_spliced(ByteView /*key*/,
                             const Found& /*old*/,
                             const Record& /*record*/,
                             storage::Splices /*splices*/,
                             Change::Cause /*cause*/) {
        return false;
    }
    virtual void erase(ByteView key, const Found& old, Change::Kind kind, Change::Cause cause) = 0;
    // Copies the pages of the collection at `from`, and gives `copy` their header.
    // Returns: false if this store cannot.
    virtual bool copy_pages(ByteView /*from*/, ByteView /*to*/, Record& /*copy*/) { return false; }
    // The buffer of the key's value, if the caller may change it in place; otherwise null.
    // Requires: the key is present, and the next call is put() with all of the buffer.
    virtual Bytes* find_buffer(ByteView /*key*/) { return nullptr; }

protected:
    ~RecordStore() = default;
};

// Never  Allocates for an operation that is like an earlier one: its buffers keep their room.
class KeyOperations {
public:
    explicit KeyOperations(RecordStore& store) : store_(store) {}

    // Whether evaluate() takes it.
    [[nodiscard]] static bool can_evaluate(const Operation& operation);
    // Requires: its end is settled. Errors: those of look_up().
    Status evaluate(const Operation& operation);
    // As a kSetRange for each part, in one write that keeps the expiry.
    // Requires: the key has no collection, and there is a part.
    Status overwrite(ByteView key, std::span<const StringPart> parts, Change::Cause cause);
    [[nodiscard]] const OperationResult& result() const { return result_; }

protected:
    // Looks up the key into `found_`, and keeps the record before if that is wanted.
    // Returns: whether the operation may go on; `result_` has the reason if not.
    Result<bool> admit(const Operation& operation, ByteView key);
    void refuse(Code code) { result_.code = code; }
    void keep_previous();
    void release_room();

    // ---- these require admit() ----
    Status get(const Operation& operation);
    Status put(const Operation& operation);
    Status increment(const Operation& operation);
    Status increment_float(const Operation& operation);
    Status append(const Operation& operation);
    Status set_range(const Operation& operation);
    Status erase(const Operation& operation);
    Status set_expiry(const Operation& operation);

    Status move(const Operation& operation);

    // Stores the value of `found_`, expired or not, with these splices. `record` has the rest.
    void put_spliced(ByteView key, Record record, storage::Splices splices, Change::Cause cause);

    OperationResult result_;
    Found found_;
    Bytes value_;  // the value to write, where it is made from parts

private:
    [[nodiscard]] bool takes_expiry(const Operation& operation) const;
    // Whether its expiry is over, so that it deletes the key.
    [[nodiscard]] bool expires_at_once(const Operation& operation) const;
    // The kind, expiry and lease that the operation gives its key.
    [[nodiscard]] Record head_of(const Operation& operation, ValueKind kind) const;
    // As write(), for the value of `found_` with these splices. Requires: it is present.
    void write_spliced(const Operation& operation, storage::Splices splices);
    // Stores `value` with the operation's expiry and lease. Requires: not bytes of the engine.
    void write(const Operation& operation, ByteView value);

    RecordStore& store_;
    Bytes previous_;  // the value before, while it is shown
    // Five kilobytes that few shards need.
    std::unique_ptr<FloatText> float_text_;
};

}  // namespace kvstore::mvcc::internal
