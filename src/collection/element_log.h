// The changes that one command makes to the elements of a collection, for feeds.
//
// A log is a sequence of changes. Each is its action (1 byte), a byte with one bit for each of the
// six numbers that is not 0, those numbers as varints, and the name and the value after their lengths.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/header.h"
#include "collection/pages.h"
#include "collection/stream_items.h"

namespace kvstore::collection {

struct ElementChange {
    // The numbers are stored.
    enum class Action : std::uint8_t {
        kReset = 1,        // the collection is new, or has lost all elements
        kPut = 2,          // not of a list
        kRemove = 3,       // not of a list
        kInsert = 4,       // of a list, at `rank`
        kReplace = 5,      // of a list, at `rank`
        kRemoveRange = 6,  // of a list: `count` elements from `rank` on
        kTrim = 7,         // of a stream: the entries up to and including `id`
    };

    Action action = Action::kReset;
    std::uint64_t rank = 0;
    std::uint64_t count = 0;
    std::uint64_t deadline_ms = 0;
    double score = 0;
    StreamId id{};
    ByteView name{};
    ByteView value{};  // of a stream: the names and values of the fields, each after its length
};

class ElementLog {
public:
    static constexpr std::size_t kBytesMax = 12U << 20U;

    // Returns: false if the log is incomplete now. It has no bytes then.
    bool add(const ElementChange& change);
    // Nullopt: the changes have more than kBytesMax.
    [[nodiscard]] std::optional<ByteView> bytes() const {
        return is_complete_ ? std::optional<ByteView>(bytes_) : std::nullopt;
    }

private:
    Bytes bytes_;
    bool is_complete_ = true;
};

// Takes the first change from `log`, whose bytes it views. Nullopt: it is malformed.
[[nodiscard]] std::optional<ElementChange> take_change(ByteView& log);

// Shows the elements from rank `first` on as the changes that add them, until `visitor` returns
// false. It includes fields that are due. The ranks of one header are the same on every node.
// Returns: false if the collection has failed.
bool visit_elements(Type type,
                    ByteView header,
                    Pages& pages,
                    std::uint64_t first,
                    Callback<bool(const ElementChange& change)> visitor);

}  // namespace kvstore::collection
