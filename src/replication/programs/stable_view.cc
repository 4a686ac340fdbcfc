#include "replication/programs/stable_view.h"

#include <algorithm>
#include <utility>

#include "mvcc/ledger/ledger.h"
#include "mvcc/page_key.h"

namespace kvstore::replication {
namespace {

// Of a node of the map, with its two strings.
constexpr std::size_t kReplacedOverheadBytes = 128;

}  // namespace

StableView::StableView(LocalReplica& replica, std::vector<Bytes> keys)
    : revision_(replica.revision()), keys_(std::move(keys)) {
    std::ranges::sort(keys_);
    mvcc::ChangeRecorder recorder{.moment = revision_};
    if (!keys_.empty()) {
        recorder.from = keys_.front();
        recorder.to = keys_.back() + '\0';
    }
    recorder_ = replica.ledger()->recorders.add(std::move(recorder));
}

void StableView::collect() {
    if (recorder_->replaced.empty() && !recorder_->has_lost_changes) {
        return;
    }
    for (mvcc::ReplacedRecord& old : recorder_->take()) {
        if (!keys_.empty() && !std::ranges::binary_search(keys_, mvcc::owner_of(old.key))) {
            continue;
        }
        bytes_ += kReplacedOverheadBytes + old.key.size() + old.stored.size();
        if (bytes_ <= kKeptBytesMax) {
            replaced_.try_emplace(std::move(old.key), std::move(old.stored));
        }
    }
    is_complete_ = bytes_ <= kKeptBytesMax && !recorder_->has_lost_changes;
    if (!is_complete_) {
        recorder_->moment = Revision();
    }
}

bool StableView::find_replaced(ByteView key, mvcc::Record& record) const {
    const auto found = replaced_.find(key);
    return found != replaced_.end() && mvcc::decode_record(found->second, record);
}

storage::Lookup StableView::find(FiberReader& reader, ByteView key, mvcc::Record& record) {
    using storage::Lookup;
    const Lookup newest = reader.find(key, record);
    if (newest == Lookup::kMustWait) {
        return newest;
    }
    collect();
    // The replica may have been replaced, and then its revisions say nothing.
    if (!recorder_->has_lost_changes) {
        if ((newest == Lookup::kFound && record.mod_revision <= revision_) ||
            find_replaced(key, record)) {
            return Lookup::kFound;
        }
        // A page that its header names is missing only in a damaged collection, or in a changed one.
        const bool was_absent =
            mvcc::is_page_key(key)
                ? is_complete_ && !replaced_.contains(mvcc::owner_of(key))
                : is_complete_ || (newest == Lookup::kAbsent &&
                                   !reader.replica().may_have_deleted_after(key, revision_));
        if (was_absent) {
            return Lookup::kAbsent;
        }
    }
    reader.note(outdated_status());
    return Lookup::kMustWait;
}

std::optional<mvcc::ScanPage> StableView::scan(FiberReader& reader,
                                               const mvcc::ScanRequest& request) {
    std::optional<mvcc::ScanPage> page = reader.scan(request);
    collect();
    if (!page || page->revision == revision_) {
        return page;
    }
    if (!is_complete_) {
        reader.note(outdated_status());
        return std::nullopt;
    }
    if (request.count_only) {
        return count(reader, request);
    }
    restore(request, *page);
    return page;
}

void StableView::restore(const mvcc::ScanRequest& request, mvcc::ScanPage& page) const {
    std::erase_if(page.rows, [this](const mvcc::ScanRow& row) {
        return row.record.mod_revision > revision_ || replaced_.contains(row.key);
    });
    const ByteView end = page.has_more ? page.next : request.to;
    for (auto at = replaced_.lower_bound(request.from);
         at != replaced_.end() && (end.empty() || at->first < end);
         ++at) {
        mvcc::Record record;
        if (!mvcc::is_page_key(at->first) && mvcc::decode_record(at->second, record) &&
            !record.has_expired(request.now_ms)) {
            record.value = {};
            page.rows.push_back({.key = at->first, .value = {}, .record = record});
        }
    }
    std::ranges::sort(page.rows, {}, &mvcc::ScanRow::key);
    page.count = page.rows.size();
    page.revision = revision_;
}

std::optional<mvcc::ScanPage> StableView::count(FiberReader& reader, mvcc::ScanRequest request) {
    constexpr std::uint64_t kStepsOfRow = 50;
    request.count_only = false;
    request.keys_only = true;
    mvcc::ScanPage counted;
    counted.revision = revision_;
    for (bool has_more = true; has_more;) {
        std::optional<mvcc::ScanPage> page = scan(reader, request);
        if (!page || !reader.keep_running(kStepsOfRow * request.limit)) {
            return std::nullopt;
        }
        counted.count += page->rows.size();
        has_more = page->has_more;
        request.from = std::move(page->next);
    }
    return counted;
}

}  // namespace kvstore::replication
