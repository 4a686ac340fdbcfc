#include "kv/watch/internal/tail.h"

#include "env/retry.h"
#include "kv/shard/history_requests.h"
#include "kv/shard/replica_requests.h"
#include "kv/types/lineage.h"
#include "mvcc/link/link_stamp.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/element_records.h"

namespace kvstore::kv {
namespace {

constexpr std::size_t kNewestPagesBytes = 1U << 20U;
constexpr std::size_t kFetchedPagesBytes = 4U << 20U;
// Of one fetch. The other laggards wait for the next.
constexpr std::size_t kWantedRangesMax = 64;
// A replica that is cut off is silent too. After this silence it has to prove that it is not.
constexpr Duration kSilenceMax = std::chrono::seconds(5);
// Longer than an election and a restart take.
constexpr Duration kTailTimeout = std::chrono::seconds(10);
constexpr Duration kTailPause = std::chrono::milliseconds(50);

// The newest stays, whatever its size.
void keep_page(std::deque<PagePtr>& pages, PagePtr page, std::size_t bytes_max) {
    // Its readers have little to read in each, so more of them would only be walked over.
    constexpr std::size_t kPagesMax = 256;
    pages.push_back(std::move(page));
    std::size_t bytes = 0;
    for (const PagePtr& kept : pages) {
        bytes += kept->bytes;
    }
    for (; pages.size() > 1 && (bytes > bytes_max || pages.size() > kPagesMax); pages.pop_front()) {
        bytes -= pages.front()->bytes;
    }
}

void show_stamps(std::vector<mvcc::Change>& changes) {
    using enum mvcc::Change::Kind;
    for (mvcc::Change& change : changes) {
        if (!mvcc::is_page_key(change.key)) {
            continue;
        }
        if (change.kind == kTooMany && change.stored_record == mvcc::kPagePrefix) {
            change.kind = kStampsOmitted;
            change.key.clear();
        } else if (change.kind == kPut && mvcc::is_stamp_key(change.key)) {
            change.kind = kStamp;
            change.key = mvcc::owner_of(change.key);
        } else if (change.kind == kPut && mvcc::is_elements_key(change.key)) {
            change.kind = kElements;
            change.key = mvcc::owner_of(change.key);
        }
    }
}

// The stamp row and the element records of a key get the cause kDeletedPages of its only change.
void mark_deleted_pages(std::vector<mvcc::Change>& changes) {
    using enum mvcc::Change::Kind;
    for (const mvcc::Change& put : changes) {
        if (put.cause != mvcc::Change::Cause::kDeletedPages || put.kind != kPut) {
            continue;
        }
        const auto revision =
            std::ranges::equal_range(changes, put.revision, {}, &mvcc::Change::revision);
        const auto is_other_write = [&put](const mvcc::Change& change) {
            return &change != &put && change.kind <= kExpire && change.key == put.key;
        };
        if (std::ranges::none_of(revision, is_other_write)) {
            for (mvcc::Change& change : revision) {
                change.cause = change.key == put.key ? put.cause : change.cause;
            }
        }
    }
}

// Staged pages, and the deletes of dropped ones, have revisions of their own and stay hidden.
void show_collection_pages(std::vector<mvcc::Change>& changes) {
    using enum mvcc::Change::Kind;
    for (std::span rest(changes); !rest.empty();) {
        const auto revision =
            std::ranges::equal_range(rest, rest.front().revision, {}, &mvcc::Change::revision);
        rest = rest.subspan(revision.size());
        if (std::ranges::all_of(revision, mvcc::is_page_key, &mvcc::Change::key)) {
            continue;
        }
        for (mvcc::Change& change : revision) {
            std::optional<mvcc::PageName> page = mvcc::parse_page_key(change.key);
            if (page && page->address.id != 0 && (change.kind == kPut || change.kind == kDelete)) {
                change.kind = change.kind == kPut ? kPagePut : kPageDelete;
                change.key = std::move(page->owner);
                change.page = page->address;
            }
        }
    }
}

// Takes out the pages of collections. A revision that has nothing else keeps an empty mark, which
// no watch wants, so that the revisions have no gap.
void hide_collection_pages(std::vector<mvcc::Change>& changes) {
    const auto is_hidden = [](const mvcc::Change& change) {
        return mvcc::is_page_key(change.key);
    };
    for (auto first = changes.begin(); first != changes.end();) {
        const Revision revision = first->revision;
        const auto end = std::find_if(first, changes.end(), [revision](const auto& each) {
            return each.revision != revision;
        });
        if (std::all_of(first, end, is_hidden)) {
            *first = {.kind = mvcc::Change::Kind::kMark,
                      .revision = revision,
                      .key = {},
                      .stored_record = {}};
        }
        first = end;
    }
    if (std::erase_if(changes, is_hidden) > 0) {
        changes.shrink_to_fit();
    }
}

}  // namespace

Page::Page(std::vector<mvcc::Change> all) : changes(std::move(all)) {
    show_stamps(changes);
    hide_collection_pages(changes);
    mark_deleted_pages(changes);
    for (const mvcc::Change& change : changes) {
        bytes += sizeof(change) + change.key.size() + change.stored_record.size() +
                 change.previous.size();
        if (change.lacks_value) {
            keys_without_value.push_back(change.key);
            bytes += sizeof(Bytes) + change.key.size();
        }
    }
    std::ranges::sort(keys_without_value);
}

bool Page::serves(const Interest& interest) const {
    const auto key = std::ranges::lower_bound(keys_without_value, interest.from);
    return !interest.needs_strings || key == keys_without_value.end() || !interest.has(*key);
}

std::span<const mvcc::Change> Page::from(Revision revision) const {
    return {std::ranges::lower_bound(changes, revision, {}, &mvcc::Change::revision),
            changes.end()};
}

std::span<const mvcc::Change> Page::of(Revision revision) const {
    return std::ranges::equal_range(changes, revision, {}, &mvcc::Change::revision);
}

// ---- readers ----

TailReader::TailReader(std::shared_ptr<Tail> tail, Interest& interest, Revision passed)
    : tail_(std::move(tail)), interest_(interest), passed_(passed) {
    ++tail_->reader_count_;
    if (!std::exchange(tail_->is_following_, true) &&
        !tail_->core_.gate().spawn(Tail::follow(tail_))) {
        tail_->fail(tail_->core_.enter().status());
    }
}

TailReader::~TailReader() {
    tail_->dequeue(*this);
    --tail_->reader_count_;
}

Revision TailReader::passed() const {
    return tail_->is_sleeper(*this) ? std::max(passed_, tail_->end_) : passed_;
}

void TailReader::pass(Revision revision) {
    tail_->dequeue(*this);
    passed_ = revision;
}

bool TailReader::is_lagging() const {
    return line_ == &tail_->laggards_;
}

Result<PagePtr> TailReader::next_page(Wakes wakes) {
    KVSTORE_TRY_OK(failure_);
    if (is_waiting()) {
        return PagePtr();
    }
    PagePtr page = tail_->find_page(passed_.next(), &interest_);
    if (page == nullptr) {
        KVSTORE_TRY_OK(tail_->failure_);
        tail_->enqueue(*this, wakes);
    }
    return page;
}

// ---- waiting ----

PagePtr Tail::find_page(Revision revision, const Interest* interest) {
    if (revision > end_) {
        return nullptr;
    }
    const auto fits = [&](const PagePtr& page) {
        return page->has(revision) && (interest == nullptr || page->serves(*interest));
    };
    const auto newest = std::ranges::lower_bound(
        newest_, revision, {}, [](const PagePtr& page) { return page->last(); });
    if (newest != newest_.end() && fits(*newest)) {
        return *newest;
    }
    const auto fetched = std::ranges::find_if(fetched_, fits);
    return fetched != fetched_.end() ? *fetched : nullptr;
}

mvcc::WantedStrings Tail::strings_for_laggards() {
    const Revision first = laggards_.begin()->second->passed_.next();
    const PagePtr known = find_page(first, /*interest=*/nullptr);
    const Revision last = known != nullptr ? known->last() : first;
    mvcc::WantedStrings wanted;
    for (auto at = laggards_.begin();
         at != laggards_.end() && wanted.ranges.size() < kWantedRangesMax;
         ++at) {
        const Interest& interest = at->second->interest_;
        const Revision next = at->second->passed_.next();
        if (interest.needs_strings && first <= next && next <= last) {
            mvcc::WantedStrings::Range range{.from = interest.from, .to = interest.to};
            if (std::ranges::find(wanted.ranges, range) == wanted.ranges.end()) {
                wanted.ranges.push_back(std::move(range));
            }
        }
    }
    return wanted;
}

bool Tail::is_sleeper(const TailReader& reader) const {
    return reader.line_ == &of_keys_ || reader.line_ == &of_prefixes_ ||
           reader.line_ == &of_ranges_;
}

void Tail::enqueue(TailReader& reader, TailReader::Wakes wakes) {
    const Bytes& from = reader.interest_.from;
    const Bytes& to = reader.interest_.to;
    Line* line = &of_ranges_;
    if (reader.passed_ < end_) {
        line = &laggards_;
    } else if (wakes == TailReader::Wakes::kForAnything) {
        line = &of_anything_;
    } else if (to.size() == from.size() + 1 && to.back() == '\0' && to.starts_with(from)) {
        line = &of_keys_;
    } else if (to == prefix_end(from)) {
        line = &of_prefixes_;
        ++prefix_sizes_[from.size()];
    }
    reader.line_ = line;
    reader.place_ = line->emplace(is_sleeper(reader) ? ByteView(from) : ByteView(), &reader);
    if (line == &laggards_ && !std::exchange(is_fetching_, true) &&
        !core_.gate().spawn(fetch_for_laggards(shared_from_this()))) {
        fail(core_.enter().status());
    }
}

void Tail::dequeue(TailReader& reader) {
    if (reader.line_ == &of_prefixes_ && --prefix_sizes_[reader.interest_.from.size()] == 0) {
        prefix_sizes_.erase(reader.interest_.from.size());
    }
    if (reader.line_ != nullptr) {
        std::exchange(reader.line_, nullptr)->erase(reader.place_);
    }
}

void Tail::wake(TailReader& reader, Revision passed) {
    reader.pass(is_sleeper(reader) ? std::max(reader.passed_, passed) : reader.passed_);
    reader.interest_.on_ready();
}

void Tail::wake_at(Line& line, ByteView key, Revision passed) {
    for (auto at = line.lower_bound(key); at != line.end() && at->first == key;) {
        wake(*(at++)->second, passed);
    }
}

void Tail::wake_all(Line& line, Revision passed) {
    while (!line.empty()) {
        wake(*line.begin()->second, passed);
    }
}

void Tail::wake_followers(Revision passed) {
    for (Line* const line : {&of_keys_, &of_prefixes_, &of_ranges_, &of_anything_}) {
        wake_all(*line, passed);
    }
}

void Tail::deal(const Page& page) {
    deal_to_ranges(page);
    wake_all(of_anything_, end_);
    for (const mvcc::Change& change : page.changes) {
        const Revision passed(change.revision.value() - 1);
        if (change.kind == mvcc::Change::Kind::kClear ||
            change.kind == mvcc::Change::Kind::kTooMany) {
            wake_followers(passed);
            return;
        }
        wake_at(of_keys_, change.key, passed);
        for (auto size = prefix_sizes_.begin();
             size != prefix_sizes_.end() && size->first <= change.key.size();) {
            wake_at(of_prefixes_, ByteView(change.key).substr(0, (size++)->first), passed);
        }
    }
}

void Tail::deal_to_ranges(const Page& page) {
    if (of_ranges_.empty()) {
        return;
    }
    std::vector<ByteView> keys;
    keys.reserve(page.changes.size());
    for (const mvcc::Change& change : page.changes) {
        keys.emplace_back(change.key);
    }
    std::ranges::sort(keys);
    for (auto at = of_ranges_.begin(); at != of_ranges_.end() && at->first <= keys.back();) {
        TailReader& reader = *(at++)->second;
        if (reader.interest_.has(
                *std::ranges::lower_bound(keys, ByteView(reader.interest_.from)))) {
            wake(reader, end_);
        }
    }
}

void Tail::fail(const Status& why) {
    if (failure_.ok()) {
        failure_ = why;
    }
    wake_followers(end_);
    wake_all(laggards_, end_);
}

// ---- reading ----

async::Task<Result<PagePtr>> Tail::read_page(Revision after,
                                             Consistency consistency,
                                             mvcc::WantedStrings strings) {
    const async::Deadline deadline = core_.deadline_after(kTailTimeout);
    env::Retry retry(core_.env(),
                     {.pause_first = kTailPause, .pause_max = kTailPause, .deadline = deadline});
    const ReadChanges asked{.after = after,
                            .previous = previous_,
                            .strings = only_strings(core_.level(), std::move(strings))};
    while (is_wanted()) {
        KVSTORE_CO_TRY_OK(core_.enter().status());
        auto found = co_await source_.read(internal_call(deadline, consistency), shard_, asked);
        if (found.ok() && found->empty()) {
            break;
        }
        if (found.ok() && found->front().revision == after.next()) {
            if (shows_pages_) {
                show_collection_pages(*found);
            }
            co_return PagePtr(std::make_shared<const Page>(std::move(*found)));
        }
        const Status why =
            found.ok() ? Status(Code::kCompacted, "the history has a gap") : found.status();
        if (why.code() == Code::kMoved) {
            co_return shard_->is_gone() && after != shard_->resharding().closed_at
                ? parent_removed_status()
                : why;
        }
        if (why.code() == Code::kCompacted || why.code() == Code::kNotFound) {
            co_return why;
        }
        const bool tries_again = co_await retry.wait_if(/*is_temporary=*/true);
        if (!tries_again) {
            co_return Status(Code::kUnavailable,
                             "this node cannot follow the shard; resume from the last position on "
                             "another node: " +
                                 std::string(why.message()));
        }
    }
    co_return PagePtr();
}

// Those that needed the lost part find out when they fetch it.
async::Task<Status> Tail::skip_compacted() {
    if (shard_->check_not_gone().code() == Code::kMoved) {
        co_return parent_removed_status();
    }
    const auto deadline = core_.deadline_after(kTailTimeout);
    KVSTORE_CO_TRY(const auto now,
                   co_await source_.read(
                       internal_call(deadline), shard_, GetRevisions::even_if_closed(*shard_)));
    wake_followers(end_);
    newest_.clear();
    end_ = std::max(end_, now.revision);
    co_await core_.env().clock.sleep(kTailPause);
    co_return Status();
}

async::Task<Status> Tail::wait_for_children() {
    constexpr Duration kLookPause = std::chrono::milliseconds(2);
    const async::Deadline deadline = core_.deadline_after(kTailTimeout);
    while (!shard_->resharding().is_closed() && is_wanted()) {
        KVSTORE_CO_TRY_OK(core_.enter().status());
        if (const Status gone = shard_->check_not_gone(); !gone.ok()) {
            co_return gone.code() == Code::kMoved ? parent_removed_status() : gone;
        }
        if (deadline.has_passed(core_.env().clock.now())) {
            co_return Status(Code::kUnavailable,
                             "this node cannot follow the shard's split or merge; resume from the "
                             "last position on another node");
        }
        co_await core_.env().clock.sleep(kLookPause);
    }
    wake_followers(end_);
    co_return Status();
}

async::Task<void> Tail::follow(std::shared_ptr<Tail> self) {
    env::Env& env = self->core_.env();
    for (MonotonicTime heard = env.clock.now(); self->is_wanted();) {
        // What a turn applies comes in one page.
        co_await async::yield(env.scheduler);
        const bool is_doubted = env.clock.now() - heard >= kSilenceMax;
        const Result<PagePtr> page = co_await self->read_page(
            self->end_,
            is_doubted ? Consistency::kLinearizable : Consistency::kEventual,
            /*strings=*/{});
        Status failure = page.status();
        if (failure.code() == Code::kMoved) {
            failure = co_await self->wait_for_children();
            if (failure.ok()) {
                break;
            }
        } else if (failure.code() == Code::kCompacted) {
            failure = co_await self->skip_compacted();
        } else if (page.ok() && *page != nullptr) {
            self->deal(**page);
            self->end_ = (*page)->last();
            keep_page(self->newest_, *page, kNewestPagesBytes);
            heard = env.clock.now();
        } else if (is_doubted) {
            self->newest_.clear();
            self->fetched_.clear();
            heard = env.clock.now();
        }
        if (!failure.ok()) {
            self->fail(failure);
        }
    }
}

async::Task<void> Tail::fetch_for_laggards(std::shared_ptr<Tail> self) {
    for (;;) {
        // Those that were woken take from their page before the next can push it out.
        co_await async::next_turn(self->core_.env().scheduler);
        if (self->laggards_.empty()) {
            break;
        }
        const Revision after = self->laggards_.begin()->second->passed_;
        auto reading = self->read_page(after, Consistency::kEventual, self->strings_for_laggards());
        const Result<PagePtr> page = co_await std::move(reading);
        if (page.ok() && *page == nullptr) {
            continue;
        }
        if (page.ok()) {
            keep_page(self->fetched_, *page, kFetchedPagesBytes);
        }
        for (auto at = self->laggards_.begin(); at != self->laggards_.end();) {
            TailReader& reader = *(at++)->second;
            if (page.ok() ? (*page)->has(reader.passed_.next()) && (*page)->serves(reader.interest_)
                          : reader.passed_ == after) {
                reader.failure_ = page.status();
                self->wake(reader, after);
            }
        }
    }
    self->is_fetching_ = false;
}

}  // namespace kvstore::kv
