#include "mvcc/programs/staged_pages.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>

#include <boost/unordered/unordered_flat_set.hpp>

#include "collection/header.h"
#include "collection/page_copy.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/page_stream.h"

namespace kvstore::mvcc {

using collection::PageAddress;

class StagedPages::Stages {
public:
    Stages(StagedPages& pages,
           StreamingSource& source,
           ByteView header,
           std::uint64_t element_count)
        : pages_(pages), source_(source), stored_id_(collection::id_of(header)) {
        if (stored_id_ != 0) {
            const std::uint64_t bytes = collection::size_of(header).value_or(
                collection::length_of(header) * kUsualElementBytes);
            const std::uint64_t page_count = bytes / kUsualPageBytes;
            changes_max_ = std::max(std::clamp(page_count / 2, kChangesMin, kEntryChangesMax),
                                    page_count / kCopiedPerChange);
            // Changes before the move would stay in the workspace, and in the last entry.
            if (element_count >= std::max({2 * kChangesMin,
                                           collection::length_of(header) / 4,
                                           page_count / kCopiedPerChange})) {
                begin_move();
            }
        }
    }

    std::optional<ByteView> read(PageAddress page, unsigned slot) {
        if (const Bytes* const node = find_recent(page.number)) {
            return copies_.keep(slot, *node);
        }
        return pages_.buffered_.read(has_moved(page) ? with_new_id(page) : page, slot);
    }

    void write(PageAddress page, ByteView node) {
        if (forget_recent(page.number) || (is_moving() && moved_.insert(page.number).second)) {
            keep_recent(page.number, node);
        } else if (is_moving()) {
            pages_.buffered_.write(with_new_id(page), node);
        } else {
            pages_.buffered_.write(page, node);
            count_change(page, /*is_erased=*/false);
        }
    }

    void add(PageAddress page, ByteView node) {
        // A leaf at the end of a tree begins with one element, and is filled later.
        const std::size_t full_size = std::max<std::size_t>(size_of(node), kUsualPageBytes);
        if (is_moving()) {
            moved_.insert(page.number);
        } else if (stored_id_ != 0 || added_bytes_ + full_size <= kStageBytesMax) {
            added_bytes_ += full_size;
            pages_.buffered_.add(page, node);
            return;
        } else {
            new_id_ = page.id;
        }
        keep_recent(page.number, node);
    }

    void erase(PageAddress page) {
        if (forget_recent(page.number)) {
            return;
        }
        if (has_moved(page)) {
            pages_.buffered_.erase(with_new_id(page));
        } else if (!is_moving()) {
            pages_.buffered_.erase(page);
            count_change(page, /*is_erased=*/true);
        }
    }

    bool settle_id() {
        changes_max_ = UINT64_MAX;
        return is_moving();
    }

    std::optional<Bytes> finish(Bytes header) {
        std::optional<Bytes> result = std::move(header);
        if (is_moving()) {
            result = collection::move_pages(
                *result, pages_, new_id_, [this](std::uint64_t number, ByteView node) {
                    if (moved_.insert(number).second) {
                        keep_recent(number, node);
                    }
                });
        }
        if (result) {
            older_.merge(newer_);
            log_older();
        }
        return pages_.workspace_.has_stopped() ? std::nullopt : std::move(result);
    }

private:
    // One entry with fewer changes is applied soon enough. A large trim stays below it.
    static constexpr std::uint64_t kChangesMin = 4096;
    // Below this, only a change of half of the pages is worth a move.
    static constexpr std::uint64_t kEntryChangesMax = 48U << 10U;
    // A move copies about so many pages at most for each that has changed.
    static constexpr std::uint64_t kCopiedPerChange = 8;
    static constexpr std::uint64_t kUsualPageBytes = 512;
    // For a collection that does not count its bytes.
    static constexpr std::uint64_t kUsualElementBytes = 32;
    // What a page key adds to its owner, rounded up so that the older pages fill one stage.
    static constexpr std::size_t kKeyBytes = 36;
    static constexpr std::uint64_t kPageSteps = 50;
    static constexpr std::uint64_t kBytesPerStep = 32;

    [[nodiscard]] bool is_moving() const { return stored_id_ != 0 && new_id_ != 0; }
    [[nodiscard]] bool has_moved(PageAddress page) const { return moved_.contains(page.number); }
    [[nodiscard]] PageAddress with_new_id(PageAddress page) const {
        return {.id = new_id_, .number = page.number};
    }
    [[nodiscard]] std::size_t size_of(ByteView node) const {
        return pages_.owner_.size() + node.size();
    }

    // An erased page counts half, since its edit has no bytes.
    void count_change(PageAddress page, bool is_erased) {
        if (changes_max_ == UINT64_MAX) {
            return;
        }
        if (is_erased) {
            changed_.erase(page.number);
            ++erased_count_;
        } else {
            changed_.insert(page.number);
        }
        if (changed_.size() + (erased_count_ / 2) >= changes_max_) {
            begin_move();
        }
    }

    void begin_move() { new_id_ = std::max<std::uint64_t>(pages_.workspace_.random(), 1); }

    [[nodiscard]] const Bytes* find_recent(std::uint64_t number) const {
        for (const auto* const recent : {&newer_, &older_}) {
            if (const auto found = recent->find(number); found != recent->end()) {
                return &found->second;
            }
        }
        return nullptr;
    }

    // Returns: whether it was there.
    bool forget_recent(std::uint64_t number) {
        if (const auto page = newer_.extract(number); !page.empty()) {
            newer_bytes_ -= kKeyBytes + size_of(page.mapped());
            return true;
        }
        return older_.erase(number) > 0;
    }

    void keep_recent(std::uint64_t number, ByteView node) {
        newer_.emplace(number, node);
        newer_bytes_ += kKeyBytes + size_of(node);
        pages_.workspace_.keep_running(kPageSteps + (node.size() / kBytesPerStep));
        if (newer_bytes_ >= kStageBytesMax) {
            log_older();
            older_ = std::exchange(newer_, {});
            newer_bytes_ = 0;
        }
    }

    void log_older() {
        Workspace& workspace = pages_.workspace_;
        if (older_.empty() || workspace.has_stopped()) {
            return;
        }
        stream_ = stream_ != nullptr ? stream_ : source_.open_stream(pages_.owner_);
        Bytes key;
        const auto log = [&](const auto& page) {
            make_page_key(pages_.owner_, {.id = new_id_, .number = page.first}, key);
            return stream_->add(key, page.second);
        };
        if (stream_ == nullptr || !std::ranges::all_of(older_, log) || !stream_->flush()) {
            workspace.stop();
            source_.keep_running(0);  // so that the source notes its failure
        }
    }

    StagedPages& pages_;
    StreamingSource& source_;
    PageStream* stream_ = nullptr;
    const std::uint64_t stored_id_;  // 0: the collection had no pages
    std::uint64_t new_id_ = 0;       // 0: all pages are in the workspace so far
    std::size_t added_bytes_ = 0;    // to the workspace

    std::uint64_t changes_max_ = UINT64_MAX;
    std::uint64_t erased_count_ = 0;
    boost::unordered_flat_set<std::uint64_t> changed_;  // under the stored id
    boost::unordered_flat_set<std::uint64_t> moved_;    // from there to the new id

    // By number, the pages that were written last. They are neither in the workspace nor logged.
    std::map<std::uint64_t, Bytes> newer_;
    std::map<std::uint64_t, Bytes> older_;
    std::size_t newer_bytes_ = 0;
    PageCopies copies_;
};

StagedPages::StagedPages(Workspace& workspace, ByteView owner)
    : workspace_(workspace), owner_(owner), buffered_(workspace, owner) {}

StagedPages::~StagedPages() = default;

void StagedPages::allow_stages(ByteView header, std::uint64_t element_count) {
    // A delete of all keys comes behind the stages in the log, and would take their pages.
    auto* const source = dynamic_cast<StreamingSource*>(&workspace_.source());
    if (source != nullptr && !workspace_.has_erased_all()) {
        stages_ = std::make_unique<Stages>(*this, *source, header, element_count);
    }
}

bool StagedPages::settle_id() {
    return stages_ != nullptr && stages_->settle_id();
}

std::optional<Bytes> StagedPages::finish(Bytes header) {
    return stages_ != nullptr ? stages_->finish(std::move(header)) : std::move(header);
}

std::optional<ByteView> StagedPages::read(PageAddress page, unsigned slot) {
    return stages_ != nullptr ? stages_->read(page, slot) : buffered_.read(page, slot);
}

void StagedPages::write(PageAddress page, ByteView node) {
    stages_ != nullptr ? stages_->write(page, node) : buffered_.write(page, node);
}

void StagedPages::add(PageAddress page, ByteView node) {
    stages_ != nullptr ? stages_->add(page, node) : buffered_.add(page, node);
}

void StagedPages::erase(PageAddress page) {
    stages_ != nullptr ? stages_->erase(page) : buffered_.erase(page);
}

}  // namespace kvstore::mvcc
