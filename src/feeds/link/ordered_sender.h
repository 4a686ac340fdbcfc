// The sender of an ordered link. docs/internals/feeds.md has the protocol.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "feeds/link/ordered_copy.h"
#include "feeds/link/page_reader.h"
#include "feeds/link/pending_rows.h"
#include "feeds/link/sender.h"

namespace kvstore::feeds {

// It gathers a group of whole transactions, stages the large collections among them, and then sends
// the group's rows. Only a group above kAtomicCostMax takes several chunks.
//
// Invariants  `cursor_` is what the copy will have after the last chunk
class OrderedSender final : public Sender {
public:
    // A shard keeps at most 40 MiB of a transaction.
    static constexpr std::size_t kAtomicCostMax = 28U << 20U;

    // `upstream` was read before the subscription was opened.
    OrderedSender(kv::Kv& kv,
                  std::unique_ptr<Subscription> subscription,
                  const LinkRecord& link,
                  CopyCursor cursor,
                  Upstream upstream);

    async::Task<Result<std::optional<Chunk>>> next() override;

private:
    struct Group {
        std::optional<security::KeyRange> copied{};  // the rows are all keys of this range
        bool has_moved = false;                      // the position is to be stored
        bool has_caught_up = false;
        std::uint64_t source_ms = 0;
        bool is_upstream_consistent = true;
        bool is_complete = false;    // nothing more is added
        std::size_t next_read = 0;   // the rows before it have their pages, or have staged them
        std::size_t next_sent = 0;   // the rows before it are sent
        std::size_t read_bytes = 0;  // of the pages that were read into rows
    };

    async::Task<Status> note_present_if_due();
    void set_consistent(bool is_consistent);
    // Reads the upstream copies again, after the group's changes.
    async::Task<Status> check_upstream();
    void gather(Delivery& delivery);
    // Returns: a chunk of staged pages; nullopt: the row is ready.
    async::Task<Result<std::optional<Chunk>>> read_pages(PendingRow* pending);
    Result<Chunk> take_rows();
    void end_group(Chunk& chunk);
    // Gives the chunk its place after the last one, with `cursor_`.
    ChunkOrder& add_order(Chunk& chunk);
    [[nodiscard]] std::uint64_t id_in_copy(const PendingRow& pending) const;

    kv::Kv& kv_;
    const LinkDefinition definition_;
    CopyCursor cursor_;
    // As it was before the subscription last noted the present.
    Upstream upstream_;
    bool has_passed_present_ = false;  // so `upstream_` may be replaced
    std::uint64_t next_chunk_;
    StagedPages resumed_;  // what an earlier sender had staged
    // `torn_until` of an earlier sender. Up to it, the copy may be ahead of the changed pages.
    std::optional<FeedPosition> whole_until_;
    bool is_staging_ = false;
    bool has_reported_catching_up_ = false;
    bool has_changed_since_noted_ = false;
    MonotonicTime noted_at_;
    Group group_;
    PendingRows pending_;
    PageReader pages_;
};

}  // namespace kvstore::feeds
