// What the final comparison keeps of a key: its type, its expiry time, and a hash of its content.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "rdb/item.h"

namespace kvstore::cli::redis {

// It does not depend on the encoding, or on the order of unordered elements.
//
// It leaves out what Redis does not replicate exactly. Of a HyperLogLog, only the registers count.
// Of a stream, the entries, the last id, the groups' last delivered ids and the owners of pending
// entries count. A pending entry whose entry was deleted does not.
class KeySummary {
public:
    struct Tolerance {
        // A key or field that expires up to this time may be missing on either side.
        std::int64_t gone_by_ms = 0;
        std::int64_t expiry_ms = 0;  // between the expiry times of keys
    };

    // An absent key.
    KeySummary() = default;
    explicit KeySummary(rdb::Type type) : type_(type) {}

    // Requires: the items are in the order of rdb/item.h. Consumers may be left out.
    void add(const rdb::Item& item);

    // Requires: this is the source's key.
    // Returns:  how the target's key differs, for a message; empty: it does not.
    [[nodiscard]] std::string_view compare(const KeySummary& target, Tolerance tolerance) const;

    static constexpr std::string_view kOtherExpiry = "has another expiry time";

    std::optional<std::int64_t> expires_at_ms;

private:
    void add_element(const rdb::Element& element);
    [[nodiscard]] bool is_gone(std::int64_t gone_by_ms) const;
    [[nodiscard]] std::uint64_t content(std::int64_t gone_by_ms) const;

    std::optional<rdb::Type> type_;
    bool has_lasting_content_ = false;
    std::uint64_t ordered_ = 0;                                            // a chain of hashes
    std::uint64_t unordered_ = 0;                                          // a sum of hashes
    std::vector<std::pair<std::int64_t, std::uint64_t>> expiring_fields_;  // time and hash
    std::vector<rdb::StreamId> entry_ids_;
    std::uint64_t group_ = 0;  // the hash of the current group's name
};

// Reads the remaining items of a FileReader or PayloadReader.
template <typename Reader>
Result<KeySummary> summarize(Reader& reader, rdb::Type type) {
    KeySummary summary(type);
    while (true) {
        KVSTORE_TRY(const rdb::Item* const item, reader.next_item());
        if (item == nullptr) {
            return summary;
        }
        summary.add(*item);
    }
}

Result<KeySummary> summarize_payload(ByteView payload);

}  // namespace kvstore::cli::redis
