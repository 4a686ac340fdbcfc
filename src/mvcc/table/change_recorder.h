// Keeps the records that writes replace while a query reads a shard in slices, so that the query
// shows one moment. It is no part of the logged state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"

namespace kvstore::mvcc {

struct ReplacedRecord {
    Bytes key;
    Bytes stored;
    Revision replaced_at;
};

// Runs on  The shard's core.
struct ChangeRecorder {
    static constexpr std::size_t kBytesMax = 64U << 20U;

    [[nodiscard]] std::vector<ReplacedRecord> take() {
        bytes = 0;
        return std::exchange(replaced, {});
    }

    Bytes from{};
    Bytes to{};                              // exclusive; empty: to the last key
    Revision moment{UINT64_MAX};             // newer records are not kept
    std::vector<std::uint64_t> index_ids{};  // that the query may read
    bool has_lost_changes = false;           // the query has to begin again
    std::vector<ReplacedRecord> replaced{};
    std::size_t bytes = 0;
};

// Runs on  The shard's core.
class ChangeRecorders {
public:
    ChangeRecorders() = default;
    ChangeRecorders(const ChangeRecorders&) = delete;
    ChangeRecorders& operator=(const ChangeRecorders&) = delete;
    ~ChangeRecorders() { abandon_all(); }

    [[nodiscard]] bool empty() const { return all_.empty(); }
    // It records until the last pointer to it ends.
    [[nodiscard]] std::shared_ptr<ChangeRecorder> add(ChangeRecorder recorder) const;

    void note(ByteView key, ByteView stored, Revision written_at, Revision replaced_at);
    // For changes that note() is not told.
    void abandon_all();
    void abandon_readers_of(std::uint64_t index_id);

private:
    mutable std::vector<std::weak_ptr<ChangeRecorder>> all_;
};

}  // namespace kvstore::mvcc
