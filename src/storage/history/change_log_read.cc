// Reading the files of a change log.
#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "base/log.h"
#include "storage/history/change_log.h"
#include "storage/history/key_index.h"
#include "storage/off_core.h"

namespace kvstore::storage {

using history::ChangeFile;
using history::Selection;
using history::Span;

namespace {

// Gathers changes in the order of their revisions. See LoggedChange for those that are too large.
class ChangeList {
public:
    explicit ChangeList(ByteView hidden_prefix = {}, Previous previous = Previous::kOmit)
        : hidden_prefix_(hidden_prefix), previous_(previous) {}

    void add(const history::Entry& entry) {
        if (changes.empty() || changes.back().revision != entry.revision) {
            first_ = changes.size();
            bytes_ = 0;
            drops_hidden_ = false;
        }
        if (drops_hidden_ && is_hidden(entry.key)) {
            return;
        }
        if (bytes_ > LoggedChange::kRevisionBytesMax) {
            widen(changes.back(), entry.key);
            return;
        }
        changes.push_back({.kind = entry.kind,
                           .revision = entry.revision,
                           .key = Bytes(entry.key),
                           .record = Bytes(entry.head)});
        bytes_ += LoggedChange::kOverheadBytes + entry.key.size() + entry.head.size();
        if (previous_ == Previous::kInclude && entry.born != Revision() && !is_hidden(entry.key)) {
            changes.back().previous = entry.holds_replaced ? entry.replaced : ByteView();
            changes.back().previous_revision = entry.born;
            bytes_ += entry.replaced_size;
            previous_bytes += entry.replaced_size;
        }
        if (bytes_ > LoggedChange::kRevisionBytesMax && !drops_hidden_) {
            sum_up_hidden(entry.revision);
        }
        if (bytes_ > LoggedChange::kRevisionBytesMax) {
            sum_up();
        }
    }

    std::vector<LoggedChange> changes;
    std::uint64_t previous_bytes = 0;

private:
    static void widen(LoggedChange& all, ByteView key) {
        if (key < all.key) {
            all.key = key;
        } else if (key > all.record) {
            all.record = key;
        }
    }

    [[nodiscard]] bool is_hidden(ByteView key) const {
        return !hidden_prefix_.empty() && key.starts_with(hidden_prefix_);
    }

    // The first change of the last revision behind its heading.
    [[nodiscard]] std::size_t first_of_keys() const {
        return first_ + (changes[first_].kind == history::kHeadingKind ? 1 : 0);
    }

    // A hidden key that follows needs no change of its own: the revision has one of the kind
    // kTooManyKind by then.
    void sum_up_hidden(Revision revision) {
        drops_hidden_ = true;
        const auto first = static_cast<std::ptrdiff_t>(first_of_keys());
        const auto is_dropped = [this](const LoggedChange& change) {
            return is_hidden(change.key);
        };
        for (const LoggedChange& change : std::span(changes).subspan(first_)) {
            if (is_dropped(change)) {
                bytes_ -= LoggedChange::kOverheadBytes + change.key.size() + change.record.size();
            }
        }
        const auto hidden = std::remove_if(changes.begin() + first, changes.end(), is_dropped);
        if (hidden == changes.end()) {
            return;
        }
        changes.erase(hidden, changes.end());
        changes.insert(changes.begin() + first,
                       {.kind = history::kTooManyKind,
                        .revision = revision,
                        .key = Bytes(hidden_prefix_),
                        .record = Bytes(hidden_prefix_)});
    }

    void sum_up() {
        LoggedChange all{.kind = history::kTooManyKind,
                         .revision = changes.back().revision,
                         .key = changes.back().key,
                         .record = changes.back().key};
        for (const std::size_t kept = first_of_keys(); changes.size() > kept; changes.pop_back()) {
            if (!is_hidden(changes.back().key)) {
                widen(all, changes.back().key);
            }
        }
        changes.push_back(std::move(all));
    }

    ByteView hidden_prefix_;
    Previous previous_;
    std::size_t first_ = 0;  // of the last revision
    std::size_t bytes_ = 0;
    bool drops_hidden_ = false;
};

// Changes that lack their previous record, by the revision and key of that record.
using Lacking = std::map<std::pair<Revision, ByteView>, LoggedChange*>;

// Fills in the previous records that earlier changes of the list wrote. Returns: the other changes.
Lacking fill_previous_within(std::vector<LoggedChange>& changes) {
    Lacking lacking;
    std::map<std::pair<Revision, ByteView>, ByteView> written;
    for (LoggedChange& change : changes) {
        if (change.previous_revision != Revision() && change.previous.empty()) {
            const std::pair<Revision, ByteView> wanted(change.previous_revision, change.key);
            if (const auto found = written.find(wanted); found != written.end()) {
                change.previous = found->second;
            } else {
                lacking.emplace(wanted, &change);
            }
        }
        if (change.kind != history::kTooManyKind && change.kind != history::kHeadingKind) {
            written[{change.revision, change.key}] = change.record;
        }
    }
    return lacking;
}

}  // namespace

// One read, over the files as they stood at its beginning.
//
// Lifetime  In the frame of its read.
class ChangeLog::Reader {
public:
    using SpanFilter = Callback<bool(const Span& span)>;

    Reader(ChangeLog& log, Revision needed_floor)
        : log_(log), guard_(log.gate_), needed_floor_(needed_floor), files_(log.files_) {
        log.seal_piece();
    }

    [[nodiscard]] const std::deque<FilePtr>& files() const { return files_; }

    Status check() const {
        if (log_.gate_.is_closing()) {
            return engine_closing_status();
        }
        if (log_.floor_ > needed_floor_) {
            return {Code::kCompacted,
                    "that history is no longer retained; the oldest revision is " +
                        std::to_string(log_.floor_.value())};
        }
        return {};
    }

    async::Task<Status> know_spans(ChangeFile* file) {
        KVSTORE_CO_TRY_OK(check());
        const Status loaded =
            co_await history::load_spans(&log_.env_, file, log_.options_.span_bytes);
        co_return judge(*file, loaded);
    }

    async::Task<Status> visit(ChangeFile* file, SpanFilter wanted, history::EntryVisitor visitor) {
        KVSTORE_CO_TRY_OK(co_await know_spans(file));
        std::vector<Span> spans;
        for (const Span& span : file->spans) {
            if (wanted(span)) {
                spans.push_back(span);
            }
        }
        const Status visited =
            co_await history::visit_spans(&log_.env_, file, std::move(spans), std::move(visitor));
        co_return judge(*file, visited);
    }

    // Offers the lifetimes that `file` ends.
    async::Task<Status> search(ChangeFile* file, Selection* selection) {
        if (is_worth_an_index(*file, selection->query().at)) {
            Status searched = co_await history::search_index(&log_.env_.disk, file, selection);
            if (!searched.ok()) {
                KVSTORE_CO_TRY_OK(co_await make_index(file));
                searched = co_await history::search_index(&log_.env_.disk, file, selection);
            }
            if (searched.ok()) {
                co_return check();
            }
        }
        SpanFilter ends_later = [at = selection->query().at](const Span& span) {
            return span.ended_max > at;
        };
        history::EntryVisitor offer = [=](std::uint64_t offset, const history::Entry& entry) {
            if (const auto lifetime = history::lifetime_in(offset, entry)) {
                selection->offer(entry.key, *lifetime, file->number);
            }
        };
        co_return co_await visit(file, std::move(ends_later), std::move(offer));
    }

    // Fills in the chosen records that `file` holds.
    async::Task<Status> fetch(ChangeFile* file, Selection* selection) {
        std::vector<std::uint64_t> offsets;
        std::vector<Revision> births;
        for (const auto& [key, chosen] : selection->chosen()) {
            const history::Lifetime& lifetime = chosen.lifetime;
            if (lifetime.piece_offset && chosen.file == file->number) {
                offsets.push_back(*lifetime.piece_offset);
            } else if (!lifetime.piece_offset && lifetime.born >= file->base &&
                       lifetime.born <= file->last) {
                births.push_back(lifetime.born);
            }
        }
        if (offsets.empty() && births.empty()) {
            co_return Status();
        }
        std::ranges::sort(offsets);
        std::ranges::sort(births);
        SpanFilter holds_one = [&](const Span& span) {
            const auto offset = std::ranges::lower_bound(offsets, span.offset);
            const auto born = std::ranges::lower_bound(births, span.first);
            return (offset != offsets.end() && *offset < span.offset + span.size) ||
                   (born != births.end() && *born <= span.last);
        };
        history::EntryVisitor take = [&](std::uint64_t /*offset*/, const history::Entry& entry) {
            if (entry.holds_replaced || std::ranges::binary_search(births, entry.revision)) {
                take_record(entry, *selection);
            }
        };
        co_return co_await visit(file, std::move(holds_one), std::move(take));
    }

    // Reads each span once, however many of the records it has.
    async::Task<Status> fetch_previous(Lacking lacking) {
        const auto has_any = [&lacking](Revision first, Revision last) {
            const auto next = lacking.lower_bound({first, ByteView()});
            return next != lacking.end() && next->first.first <= last;
        };
        for (const FilePtr& file : files_) {
            SpanFilter holds_one = [&](const Span& span) {
                return has_any(span.first, span.last);
            };
            // A revision may change a key twice, and its last change counts.
            history::EntryVisitor take = [&](std::uint64_t /*offset*/,
                                             const history::Entry& entry) {
                const auto found = lacking.find({entry.revision, entry.key});
                if (found != lacking.end() && entry.kind != 0) {
                    found->second->previous = entry.head;
                }
            };
            if (has_any(file->base, file->last)) {
                KVSTORE_CO_TRY_OK(
                    co_await visit(file.get(), std::move(holds_one), std::move(take)));
            }
        }
        const bool is_whole = std::ranges::none_of(
            lacking, [](const auto& each) { return each.second->previous.empty(); });
        co_return is_whole ? Status() : report_missing_record();
    }

    Status report_missing_record() {
        return judge(*files_.back(),
                     {Code::kCorruption, log_.directory_ + " refers to a missing record"});
    }

    // Removes the chosen records that a change of `kind` in `file` has ended.
    async::Task<Status> drop_ended_by(ChangeFile* file, std::uint8_t kind, Selection::Map* chosen) {
        std::vector<Revision> ends;
        for (const auto& [key, each] : *chosen) {
            if (each.file == file->number) {
                ends.push_back(each.lifetime.ended);
            }
        }
        if (ends.empty()) {
            co_return Status();
        }
        std::ranges::sort(ends);
        SpanFilter holds_one = [&](const Span& span) {
            const auto end = std::ranges::lower_bound(ends, span.first);
            return end != ends.end() && *end <= span.last;
        };
        history::EntryVisitor drop = [&](std::uint64_t /*offset*/, const history::Entry& entry) {
            const auto found = entry.kind == kind ? chosen->find(entry.key) : chosen->end();
            if (found != chosen->end() && found->second.lifetime.ended == entry.revision) {
                chosen->erase(found);
            }
        };
        co_return co_await visit(file, std::move(holds_one), std::move(drop));
    }

    // A file that is damaged or cannot be read costs history, and nothing else.
    Status judge(const ChangeFile& file, const Status& read) {
        const bool is_out_of_descriptors = read.code() == Code::kDiskFull;
        if (!read.ok() && !is_out_of_descriptors && !file.is_removed) {
            log_.give_up_file(file);
            log_error("history is damaged; its older part is discarded",
                      {{"error", read.to_string()}, {"revision", log_.floor_.value()}});
        }
        KVSTORE_TRY_OK(check());
        return read.ok() ? Status()
                         : Status(Code::kUnavailable,
                                  "history cannot be read now; try again: " +
                                      std::string(read.message()));
    }

private:
    // A revision may change a key twice, and its last change counts.
    static void take_record(const history::Entry& entry, Selection& selection) {
        const auto found = selection.chosen().find(entry.key);
        if (found == selection.chosen().end()) {
            return;
        }
        const history::Lifetime& lifetime = found->second.lifetime;
        const std::size_t bytes_max = selection.query().given_size(lifetime.size);
        if (!lifetime.piece_offset && entry.kind != 0 && entry.revision == lifetime.born) {
            found->second.record.emplace(entry.head.substr(0, bytes_max));
        } else if (lifetime.piece_offset && entry.holds_replaced &&
                   entry.revision == lifetime.ended && entry.born == lifetime.born) {
            found->second.record.emplace(entry.replaced.substr(0, bytes_max));
        }
    }

    [[nodiscard]] bool is_worth_an_index(const ChangeFile& file, Revision at) const {
        // An index of an earlier life may fit a file that has grown again in another way.
        if (&file == files_.back().get() || file.durable_size < file.size ||
            log_.may_have_strays_) {
            return false;
        }
        if (file.has_no_index) {
            return false;
        }
        std::uint64_t bytes = file.unknown_size();
        for (const Span& span : file.spans) {
            bytes += span.ended_max > at ? span.size : 0;
        }
        return bytes >= log_.options_.indexed_bytes_min;
    }

    // One at a time, since each takes about half the file's size in memory. An index that cannot
    // be written is no error: the file is read instead.
    async::Task<Status> make_index(ChangeFile* file) {
        const bool is_first = log_.indexing_.try_acquire();
        if (!is_first) {
            co_await log_.indexing_.acquire();
        }
        const auto exists = co_await log_.env_.disk.exists(file->index_path());
        Status made;
        if (is_first || !exists.ok() || !*exists) {
            made = co_await write_index(file);
        }
        log_.indexing_.release();
        co_return made;
    }

    async::Task<Status> write_index(ChangeFile* file) {
        history::IndexBuilder builder(log_.options_.index_block_bytes);
        SpanFilter all = [](const Span& /*span*/) {
            return true;
        };
        history::EntryVisitor add = [&builder](std::uint64_t offset, const history::Entry& entry) {
            if (const auto lifetime = history::lifetime_in(offset, entry)) {
                builder.add(entry.key, *lifetime);
            }
        };
        KVSTORE_CO_TRY_OK(co_await visit(file, std::move(all), std::move(add)));
        Bytes index;
        Callback<void()> finish = [&builder, &index, salt = file->salt, size = file->size] {
            index = builder.finish(salt, size);
        };
        env::Disk& disk = log_.env_.disk;
        co_await disk.run_blocking(std::move(finish));
        const Status written =
            co_await env::write_file_atomically(&disk, file->index_path(), std::move(index));
        if (!written.ok()) {
            file->has_no_index = true;
            (void)co_await disk.remove(file->index_path() + ".new");
        }
        if (file->is_removed) {
            (void)co_await disk.remove(file->index_path());
        }
        co_return check();
    }

    ChangeLog& log_;
    async::GateGuard guard_;
    Revision needed_floor_;
    std::deque<FilePtr> files_;
};

async::Task<Result<std::vector<PastRow>>> ChangeLog::find_past(history::PastQuery query,
                                                               Revision needed_floor,
                                                               Callback<Status()> go_on) {
    Reader reader(*this, needed_floor);
    KVSTORE_CO_TRY_OK(reader.check());
    Selection selection(query);
    for (const FilePtr& file : reader.files()) {
        if (file->last > query.at && !selection.is_complete()) {
            KVSTORE_CO_TRY_OK(go_on());
            KVSTORE_CO_TRY_OK(co_await reader.search(file.get(), &selection));
        }
    }
    for (const FilePtr& file : reader.files()) {
        KVSTORE_CO_TRY_OK(go_on());
        KVSTORE_CO_TRY_OK(co_await reader.fetch(file.get(), &selection));
    }
    std::vector<PastRow> rows;
    for (auto& [key, chosen] : selection.chosen()) {
        const std::uint64_t size = query.given_size(chosen.lifetime.size);
        if (!chosen.record || chosen.record->size() != size) {
            co_return reader.report_missing_record();
        }
        rows.push_back({.key = key, .record = *std::move(chosen.record)});
    }
    if (query.is_reverse) {
        std::ranges::reverse(rows);
    }
    co_return rows;
}

async::Task<Result<std::vector<LoggedChange>>> ChangeLog::read_changes(Revision from,
                                                                       std::size_t bytes_max,
                                                                       ByteView hidden_prefix,
                                                                       Previous previous) {
    Reader reader(*this, Revision(std::max<std::uint64_t>(from.value(), 1) - 1));
    KVSTORE_CO_TRY_OK(reader.check());
    ChangeList list(hidden_prefix, previous);
    Revision until = last_;  // falls to the revision that fills the answer
    std::uint64_t bytes = 0;
    for (const FilePtr& file : reader.files()) {
        if (file->last < from || file->base > until) {
            continue;
        }
        Reader::SpanFilter is_next = [&](const Span& span) {
            if (span.last < from || span.first == Revision() || span.first > until) {
                return false;
            }
            bytes += span.size;
            until = bytes >= bytes_max ? std::min(until, span.last) : until;
            return true;
        };
        history::EntryVisitor take = [&](std::uint64_t /*offset*/, const history::Entry& entry) {
            if (entry.kind != 0 && entry.revision >= from && entry.revision <= until) {
                list.add(entry);
                until = list.previous_bytes > bytes_max ? entry.revision : until;
            }
        };
        KVSTORE_CO_TRY_OK(co_await reader.visit(file.get(), std::move(is_next), std::move(take)));
    }
    if (list.previous_bytes > 0) {
        KVSTORE_CO_TRY_OK(co_await reader.fetch_previous(fill_previous_within(list.changes)));
    }
    co_return std::move(list.changes);
}

async::Task<Result<std::optional<Revision>>> ChangeLog::find_in_files(std::uint64_t before_ms) {
    Reader reader(*this, Revision(~std::uint64_t{0}));
    const auto is_older = [before_ms](std::uint64_t first_ms) {
        return first_ms != 0 && first_ms < before_ms;
    };
    ChangeFile* newest = nullptr;
    for (const FilePtr& file : reader.files()) {
        newest = is_older(file->first_ms) ? file.get() : newest;
    }
    std::optional<Revision> found;
    if (newest == nullptr) {
        co_return found;
    }
    KVSTORE_CO_TRY_OK(co_await reader.know_spans(newest));
    std::uint64_t offset = 0;
    for (const Span& span : newest->spans) {
        offset = is_older(span.first_ms) ? span.offset : offset;
    }
    Reader::SpanFilter is_that = [offset](const Span& span) {
        return span.offset == offset;
    };
    history::EntryVisitor note = [&](std::uint64_t /*offset*/, const history::Entry& entry) {
        if (entry.kind != 0 && entry.time_ms < before_ms) {
            found = entry.revision;
        }
    };
    KVSTORE_CO_TRY_OK(co_await reader.visit(newest, std::move(is_that), std::move(note)));
    co_return found;
}

async::Task<Result<std::optional<Revision>>> ChangeLog::revision_before(std::uint64_t before_ms) {
    std::optional<Revision> lost;
    for (const auto& [revision, time_ms] : lost_times_) {
        lost = time_ms < before_ms ? revision : lost;
    }
    std::erase_if(lost_times_, [&lost](const auto& entry) { return entry.first < lost; });
    KVSTORE_CO_TRY(const std::optional<Revision> found, co_await find_in_files(before_ms));
    co_return found ? found : lost;
}

async::Task<Result<std::optional<Revision>>> ChangeLog::revision_at(std::uint64_t time_ms) {
    KVSTORE_CO_TRY(const std::optional<Revision> found, co_await find_in_files(time_ms + 1));
    if (found >= floor_) {
        co_return found;
    }
    co_return floor_ms_ <= time_ms ? std::optional(floor_) : std::nullopt;
}

async::Task<Result<std::uint64_t>> ChangeLog::find_reach_ms() {
    Reader reader(*this, Revision(~std::uint64_t{0}));
    const Revision floor = floor_;
    std::uint64_t reach_ms = floor_ms_;
    for (const FilePtr& file : reader.files()) {
        Reader::SpanFilter holds_floor = [floor](const Span& span) {
            return span.first <= floor && span.last >= floor;
        };
        history::EntryVisitor note = [&](std::uint64_t /*offset*/, const history::Entry& entry) {
            reach_ms = entry.kind != 0 && entry.revision == floor ? entry.time_ms : reach_ms;
        };
        if (file->base <= floor && file->last >= floor) {
            KVSTORE_CO_TRY_OK(
                co_await reader.visit(file.get(), std::move(holds_floor), std::move(note)));
        }
    }
    co_return reach_ms;
}

async::Task<Result<std::vector<LoggedChange>>> ChangeLog::read_headings(Revision after,
                                                                        Revision middle,
                                                                        std::uint64_t span_ms) {
    Reader reader(*this, std::max(after, middle));
    ChangeList list;
    std::uint64_t end_ms = ~std::uint64_t{0};
    for (const FilePtr& file : reader.files()) {
        Reader::SpanFilter is_near = [&](const Span& span) {
            end_ms = span.first > middle ? std::min(end_ms, span.first_ms + span_ms) : end_ms;
            return span.last > after && span.first_ms <= end_ms;
        };
        history::EntryVisitor take = [&](std::uint64_t /*offset*/, const history::Entry& entry) {
            if (entry.kind == history::kHeadingKind && entry.revision > after) {
                list.add(entry);
            }
        };
        if (file->last > after && file->first_ms <= end_ms) {
            KVSTORE_CO_TRY_OK(
                co_await reader.visit(file.get(), std::move(is_near), std::move(take)));
        }
    }
    co_return std::move(list.changes);
}

async::Task<Result<std::vector<Bytes>>> ChangeLog::find_passing(std::vector<Bytes> keys,
                                                                Revision since) {
    Reader reader(*this, since);
    KVSTORE_CO_TRY_OK(reader.check());
    if (keys.empty()) {
        co_return keys;
    }
    std::ranges::sort(keys);
    const history::PastQuery query{.at = since,
                                   .from = keys.front(),
                                   .to = keys.back() + '\0',
                                   .count_max = keys.size(),
                                   .bytes_max = ~std::size_t{0},
                                   .born_later = keys};
    Selection selection(query);
    for (const FilePtr& file : reader.files()) {
        if (file->last > since) {
            KVSTORE_CO_TRY_OK(co_await reader.search(file.get(), &selection));
        }
    }
    std::erase_if(keys, [&](const Bytes& key) { return !selection.chosen().contains(key); });
    co_return keys;
}

async::Task<Result<std::vector<Bytes>>> ChangeLog::find_ended(std::vector<Bytes> keys,
                                                              Revision since,
                                                              std::uint8_t ignored_kind) {
    Reader reader(*this, since);
    KVSTORE_CO_TRY_OK(reader.check());
    if (keys.empty()) {
        co_return keys;
    }
    std::ranges::sort(keys);
    const history::PastQuery query{.at = since,
                                   .from = keys.front(),
                                   .to = keys.back() + '\0',
                                   .count_max = ~std::size_t{0},
                                   .bytes_max = ~std::size_t{0}};
    Selection selection(query);
    for (const FilePtr& file : reader.files()) {
        if (file->last > since) {
            KVSTORE_CO_TRY_OK(co_await reader.search(file.get(), &selection));
        }
    }
    Selection::Map& ended = selection.chosen();
    std::erase_if(ended,
                  [&](const auto& each) { return !std::ranges::binary_search(keys, each.first); });
    for (const FilePtr& file : reader.files()) {
        KVSTORE_CO_TRY_OK(co_await reader.drop_ended_by(file.get(), ignored_kind, &ended));
    }
    std::erase_if(keys, [&](const Bytes& key) { return !ended.contains(key); });
    co_return keys;
}

async::Task<Status> ChangeLog::verify() {
    const Reader reader(*this, Revision(~std::uint64_t{0}));
    for (const FilePtr& file : reader.files()) {
        KVSTORE_CO_TRY_OK(reader.check());
        ChangeFile on_disk;
        static_cast<history::FileFacts&>(on_disk) = *file;
        on_disk.path = file->path;
        on_disk.size = file->durable_size;
        const Status read = co_await history::load_spans(&env_, &on_disk, options_.span_bytes);
        if (!read.ok() && !file->is_removed) {
            co_return read;
        }
    }
    co_return Status();
}

}  // namespace kvstore::storage
