// Turns one key of any size into the commands that replace it on the target.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/redis/expiry_shift.h"
#include "cli/redis/protocol.h"
#include "rdb/item.h"
#include "rdb/payload_writer.h"
#include "rdb/stream_writer.h"

namespace kvstore::cli::redis {

// A string is one SET, and a small collection one RESTORE. A larger one starts with a RESTORE, and
// the commands of its type add the rest. Sending all commands again has the same result.
//
// Those commands cannot set the times of a stream's consumers, or create a pending entry whose
// entry was deleted.
//
// Lifetime  `key` outlives it.
class KeyWriter {
public:
    struct Options {
        rdb::Type type = rdb::Type::kString;
        std::optional<std::int64_t> expires_at_ms{};
        Times times = Times::kReal;
        std::size_t piece_bytes = 256U << 10U;  // a command ends with the element that passes it
    };

    // Requires: the type is supported.
    KeyWriter(ByteView key, const Options& options);

    // Requires: the items come from one of the readers.
    void add(const rdb::Item& item, Requests& to);
    // Returns: false for an empty collection, which gets no command.
    bool finish(Requests& to);

private:
    void add_element(rdb::Element element, Requests& to);
    void add_stream_item(const rdb::Item& item, Requests& to);
    void add_entry(Requests& to);
    void add_stream_command(const rdb::Item& item, Requests& to) const;
    void restore(std::int64_t expires_at_ms, Requests& to);
    void keep_word(ByteView word);
    void add_kept_words(std::vector<ByteView> command, Requests& to);
    void flush_elements(Requests& to);

    const ByteView key_;
    const Options options_;
    bool has_items_ = false;
    // One of these two is set until the RESTORE is written.
    std::optional<rdb::CollectionWriter> collection_;
    std::optional<rdb::StreamWriter> stream_;
    // The elements of the next command, or the fields of the current entry.
    std::vector<Bytes> words_;
    std::size_t word_bytes_ = 0;

    rdb::StreamEntry entry_;
    rdb::StreamInfo info_;  // of the entries so far, until the stream's own arrives
    Bytes group_;
};

// "1700000000000-3".
[[nodiscard]] std::string id_text(rdb::StreamId id);

}  // namespace kvstore::cli::redis
