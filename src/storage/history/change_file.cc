#include "storage/history/change_file.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "async/sync.h"
#include "base/assert.h"
#include "base/text/ascii.h"
#include "storage/history/stored_file.h"

namespace kvstore::storage::history {
namespace {

// Read and parsed in one turn.
constexpr std::uint64_t kRunBytes = 512U << 10U;

// Reads sealed bytes of a file, wherever they are.
class Fetcher {
public:
    Fetcher(env::Disk& disk, const ChangeFile& file) : disk_(disk), file_(file) {}

    async::Task<Result<Bytes>> read(std::uint64_t offset, std::uint64_t size) {
        // First: the tail is let go once it is durable.
        const std::uint64_t border = std::clamp(file_.durable_size, offset, offset + size);
        Bytes tail;
        file_.copy_unwritten(border, offset + size - border, tail);
        if (border == offset) {
            co_return tail;
        }
        if (!opened_) {
            auto opened = co_await StoredFile::open(&disk_, file_.path);
            if (opened.status().code() == Code::kNotFound) {
                co_return Status(Code::kCorruption, file_.path + " is missing");
            }
            KVSTORE_CO_TRY(opened_, std::move(opened));
        }
        KVSTORE_CO_TRY(Bytes bytes, co_await opened_->read(offset, border - offset));
        if (bytes.size() != border - offset) {
            co_return Status(Code::kCorruption, file_.path + " is truncated");
        }
        bytes.append(tail);
        co_return bytes;
    }

private:
    env::Disk& disk_;
    const ChangeFile& file_;
    std::optional<StoredFile> opened_;
};

// Adds the whole pieces at the front of `bytes` to `spans`. Returns: how many bytes they have.
Result<std::size_t> survey(ByteView bytes,
                           PiecePlace place,
                           std::uint64_t span_bytes,
                           std::vector<Span>& spans) {
    std::size_t taken = 0;
    while (bytes.size() >= kPieceHeaderSize && piece_size(bytes) <= bytes.size()) {
        Span piece;
        piece.offset = place.offset;
        piece.size = piece_size(bytes);
        EntryVisitor note = [&piece](std::uint64_t /*offset*/, const Entry& entry) {
            piece.note(entry);
        };
        KVSTORE_TRY_OK(visit_pieces(bytes.substr(0, piece.size), place, note));
        add_to_spans(spans, piece, span_bytes);
        bytes.remove_prefix(piece.size);
        place.offset += piece.size;
        taken += piece.size;
    }
    return taken;
}

}  // namespace

ByteView ChangeFile::unwritten_from(std::uint64_t offset) const {
    KVSTORE_ASSERT(offset >= durable_size);
    const auto block = std::ranges::upper_bound(blocks, offset, {}, &Block::end);
    return block != blocks.end() ? ByteView(block->bytes).substr(offset - block->offset)
                                 : ByteView(tail).substr(offset - tail_offset());
}

void ChangeFile::copy_unwritten(std::uint64_t offset, std::size_t count, Bytes& to) const {
    to.reserve(to.size() + count);
    for (const std::uint64_t end = offset + count; offset < end;) {
        const ByteView part = unwritten_from(offset).substr(0, end - offset);
        KVSTORE_ASSERT(!part.empty());
        to.append(part);
        offset += part.size();
    }
}

std::vector<Span> ChangeFile::spans_ending_after(Revision at, std::uint64_t offset) const {
    std::vector<Span> found;
    auto span = std::ranges::upper_bound(
        spans, offset, {}, [](const Span& each) { return each.offset + each.size; });
    for (; span != spans.end(); ++span) {
        if (span->ended_max > at) {
            Span& rest = found.emplace_back(*span);
            rest.offset = std::max(span->offset, offset);
            rest.size -= rest.offset - span->offset;
        }
    }
    return found;
}

std::uint64_t ChangeFile::bytes_ending_after(Revision at) const {
    std::uint64_t bytes = unknown_size();
    for (const Span& span : spans) {
        bytes += span.ended_max > at ? span.size : 0;
    }
    return bytes;
}

std::string change_file_name(std::uint64_t number) {
    constexpr std::size_t kDigits = 10;
    return "changes-" + with_zeros(number, kDigits);
}

void add_to_spans(std::vector<Span>& spans, const Span& piece, std::uint64_t span_bytes) {
    if (spans.empty() || spans.back().size >= span_bytes) {
        spans.push_back(piece);
        return;
    }
    Span& span = spans.back();
    span.size += piece.size;
    if (span.first == Revision()) {
        span.first = piece.first;
        span.first_ms = piece.first_ms;
    }
    span.last = std::max(span.last, piece.last);
    span.ended_max = std::max(span.ended_max, piece.ended_max);
}

async::Task<Status> visit_spans(env::Env* env,
                                const ChangeFile* file,
                                std::vector<Span> spans,
                                EntryVisitor visit) {
    Fetcher fetcher(env->disk, *file);
    for (std::size_t next = 0; next < spans.size();) {
        const PiecePlace place{.salt = file->salt, .offset = spans[next].offset};
        std::uint64_t size = 0;
        while (next < spans.size() && size < kRunBytes &&
               spans[next].offset == place.offset + size) {
            size += spans[next++].size;
        }
        KVSTORE_CO_TRY(const Bytes bytes, co_await fetcher.read(place.offset, size));
        if (const Status visited = visit_pieces(bytes, place, visit); !visited.ok()) {
            co_return visited.with_context(file->path);
        }
        if (next < spans.size()) {
            co_await async::next_turn(env->scheduler);
        }
    }
    co_return Status();
}

async::Task<Result<Bytes>> read_span(env::Env* env, const ChangeFile* file, Span span) {
    Fetcher fetcher(env->disk, *file);
    co_return co_await fetcher.read(span.offset, span.size);
}

async::Task<Status> load_spans(env::Env* env, ChangeFile* file, std::uint64_t span_bytes) {
    const std::uint64_t end = file->unknown_size();
    Fetcher fetcher(env->disk, *file);
    std::vector<Span> spans;
    Bytes bytes;
    PiecePlace place{.salt = file->salt};
    while (place.offset + bytes.size() < end) {
        const std::uint64_t from = place.offset + bytes.size();
        const std::uint64_t size = std::min(kRunBytes, end - from);
        KVSTORE_CO_TRY(const Bytes more, co_await fetcher.read(from, size));
        bytes.append(more);
        const Result<std::size_t> taken = survey(bytes, place, span_bytes, spans);
        if (!taken.ok()) {
            co_return taken.status().with_context(file->path);
        }
        bytes.erase(0, *taken);
        place.offset += *taken;
    }
    if (!bytes.empty()) {
        co_return Status(Code::kCorruption,
                         file->path + ": the block at offset " + std::to_string(place.offset) +
                             " extends past the end of the file");
    }
    if (file->unknown_size() == end) {  // or another reader was quicker
        file->spans.insert(file->spans.begin(), spans.begin(), spans.end());
    }
    co_return Status();
}

}  // namespace kvstore::storage::history
