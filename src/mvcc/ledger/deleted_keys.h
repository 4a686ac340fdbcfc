// Tells whether a range has lost a key since a revision. Its sum misses a key that came and went.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"

namespace kvstore::mvcc {

// No part of the logged state: a replica that knows less says "may have" more often.
class DeletedKeys {
public:
    static constexpr std::size_t kCountMax = 2048;
    static constexpr std::size_t kKeyBytesMax = 256;  // of a longer key, the beginning is kept

    // Keys are kept only from the first call on, so that most shards pay nothing.
    void expect_questions() const { ring_.resize(kCountMax); }

    void note(ByteView key, Revision revision);
    void note_all(Revision revision) { unknown_until_ = revision; }

    // An empty `to` is no bound.
    [[nodiscard]] bool may_have_lost_after(ByteView from, ByteView to, Revision revision) const;

private:
    mutable std::vector<std::pair<Bytes, Revision>> ring_;
    std::size_t count_ = 0;
    Revision unknown_until_;  // of the newest deletion that the ring lacks
};

}  // namespace kvstore::mvcc
