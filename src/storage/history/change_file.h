// One file of changes: its facts, the bytes that are not on the disk yet, and reading both.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "env/env.h"
#include "storage/history/piece.h"

namespace kvstore::storage::history {

// Some pieces that follow each other: the least that a reader fetches.
struct Span {
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
    // Of its changes; 0: it has none.
    Revision first;
    Revision last;
    std::uint64_t first_ms = 0;
    Revision ended_max;  // of the records that it ends

    void note(const Entry& entry) {
        if (entry.kind != 0) {
            if (first == Revision()) {
                first = entry.revision;
                first_ms = entry.time_ms;
            }
            last = entry.revision;
        }
        if (entry.born != Revision() && entry.revision > ended_max) {
            ended_max = entry.revision;
        }
    }
};

// What the catalogue stores of a file.
struct FileFacts {
    std::uint64_t number = 0;
    std::uint64_t salt = 0;
    Revision base;               // the log's last revision when the file was begun
    Revision last;               // and when it was last appended to
    std::uint64_t first_ms = 0;  // of its first change; 0: it has none
    std::uint64_t durable_size = 0;

    friend bool operator==(const FileFacts&, const FileFacts&) = default;
};

// Lifetime  Shared by the log and its readers, for which it outlives its removal.
// Runs on   The core of its log.
struct ChangeFile : FileFacts {
    std::string path;
    std::uint64_t size = 0;  // of its sealed pieces
    // What is not durable is in `blocks` and then in `tail`, so that a backlog is never moved. Each
    // has whole pieces. The first block may begin before durable_size.
    struct Block {
        std::uint64_t offset = 0;
        Bytes bytes;

        [[nodiscard]] std::uint64_t end() const { return offset + bytes.size(); }
    };
    std::vector<Block> blocks;
    Bytes tail;  // from tail_offset() on, with the open piece
    // Rising, up to `size`. After a start they leave out what was durable, until load_spans().
    std::vector<Span> spans;
    std::uint64_t compressed_size = 0;  // on the disk; 0: it is plain there
    bool is_removed = false;
    bool has_no_index = false;  // one could not be written

    [[nodiscard]] std::uint64_t tail_offset() const {
        return blocks.empty() ? durable_size : blocks.back().end();
    }
    // The bytes from `offset` to the end of their block or the tail. Requires: they are not durable.
    [[nodiscard]] ByteView unwritten_from(std::uint64_t offset) const;
    // Appends `count` such bytes.
    void copy_unwritten(std::uint64_t offset, std::size_t count, Bytes& to) const;

    [[nodiscard]] std::string index_path() const { return path + ".index"; }
    [[nodiscard]] std::uint64_t unknown_size() const {
        return spans.empty() ? size : spans.front().offset;
    }
    // The spans that end a record after `at`, without the bytes before the piece at `offset`.
    [[nodiscard]] std::vector<Span> spans_ending_after(Revision at, std::uint64_t offset) const;
    // Their size, with the bytes whose spans are not known.
    [[nodiscard]] std::uint64_t bytes_ending_after(Revision at) const;
};

[[nodiscard]] std::string change_file_name(std::uint64_t number);

// Adds a piece to the last of `spans`, or as a new one where that has `span_bytes`.
void add_to_spans(std::vector<Span>& spans, const Span& piece, std::uint64_t span_bytes);

// Shows the entries of `spans`, which rise, and yields in between.
// Errors: kCorruption with the path, also for a file that is missing or short; kIoError.
async::Task<Status> visit_spans(env::Env* env,
                                const ChangeFile* file,
                                std::vector<Span> spans,
                                EntryVisitor visit);

// The bytes of a span, unchecked. Errors: as visit_spans().
async::Task<Result<Bytes>> read_span(env::Env* env, const ChangeFile* file, Span span);

// Reads the part of the file whose spans are not known. Errors: as visit_spans().
async::Task<Status> load_spans(env::Env* env, ChangeFile* file, std::uint64_t span_bytes);

}  // namespace kvstore::storage::history
