#include "replication/programs/staged_replies.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "mvcc/ledger/requests.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/page_stream.h"
#include "replication/program_runner.h"

namespace kvstore::replication {
namespace {

constexpr std::size_t kReplyPageBytes = 64U << 10U;
// From the last stage. The command that follows it may wait a few seconds for locks.
constexpr std::uint64_t kReplyKeptMs = 2 * mvcc::Requests::kRetriedMs;
constexpr std::uint64_t kReplyPageSteps = kReplyPageBytes / 32;

struct StagedNote {
    std::uint64_t size = 0;
    ByteView marker;  // the key of the page before the first
};

std::optional<StagedNote> decode_staged_note(ByteView note) {
    Decoder from(note);
    const bool is_staged = from.fixed<Ending>() == Ending::kStaged;
    const std::uint64_t size = from.varint();
    const StagedNote decoded{.size = size, .marker = from.rest()};
    return from.ok() && is_staged ? std::optional(decoded) : std::nullopt;
}

}  // namespace

std::optional<Bytes> stage_replies(ByteView replies,
                                   ByteView owner,
                                   std::uint64_t id,
                                   Callback<bool(const mvcc::Command& stage)> log) {
    mvcc::PageStream stream(std::move(log), kReplyKeptMs);
    Bytes key;
    for (std::size_t at = 0; at < replies.size(); at += kReplyPageBytes) {
        mvcc::make_page_key(owner, {.id = id, .number = 1 + (at / kReplyPageBytes)}, key);
        if (!stream.add(key, replies.substr(at, kReplyPageBytes))) {
            return std::nullopt;
        }
    }
    if (!stream.flush()) {
        return std::nullopt;
    }
    Bytes note;
    put_fixed(note, Ending::kStaged);
    put_varint(note, replies.size());
    return note.append(stream.markers().front());
}

bool names_staged_replies(ByteView note) {
    return note.starts_with(static_cast<char>(Ending::kStaged));
}

mvcc::Command release_staged_replies(ByteView note) {
    const std::optional<StagedNote> staged = decode_staged_note(note);
    KVSTORE_ASSERT(staged.has_value());
    return mvcc::PageStream::abandon(staged->marker);
}

std::optional<Bytes> load_staged_replies(ByteView note, FiberReader& reader) {
    const std::optional<StagedNote> staged = decode_staged_note(note);
    auto page = staged ? mvcc::parse_page_key(staged->marker) : std::nullopt;
    if (!staged || !page) {
        return std::nullopt;
    }
    const std::uint64_t size = staged->size;
    Bytes replies;
    replies.reserve(std::min<std::uint64_t>(size, mvcc::Workspace::kReplyBytesMax));
    Bytes key;
    while (replies.size() < size) {
        ++page->address.number;
        mvcc::make_page_key(page->owner, page->address, key);
        mvcc::Record record;
        if (!reader.keep_running(kReplyPageSteps) ||
            reader.find(key, record) != storage::Lookup::kFound) {
            return std::nullopt;
        }
        replies.append(record.value);
    }
    return replies.size() == size ? std::optional(std::move(replies)) : std::nullopt;
}

}  // namespace kvstore::replication
