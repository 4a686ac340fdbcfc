// Reading the files of a change log.
#include <algorithm>
#include <map>
#include <utility>

#include "base/log.h"
#include "storage/history/change_list.h"
#include "storage/history/change_log.h"
#include "storage/history/fetch_plan.h"
#include "storage/history/key_index.h"
#include "storage/history/read_cache.h"
#include "storage/history/record_finder.h"
#include "storage/off_core.h"

namespace kvstore::storage {

using history::ChangeFile;
using history::ChangeList;
using history::MemoryIndex;
using history::RecordFinder;
using history::Selection;
using history::Span;

namespace {

// Searched in one turn.
constexpr std::size_t kIndexBlocksPerTurn = 1024;
// More lifetimes are sorted outside the core.
constexpr std::size_t kSortedOnCoreMax = 1024;
// A read that parses more bytes than so many times those of its records keeps them in the cache.
constexpr std::uint64_t kWasteFactor = 8;

// A search for records yields after it has parsed so much.
constexpr std::uint64_t kParsedBytesPerTurn = 512U << 10U;

// The records that the changes of a list have written, by revision and key.
using Written = std::map<std::pair<Revision, ByteView>, const Bytes*>;

bool writes_record(const LoggedChange& change) {
    return change.kind != history::kTooManyKind && change.kind != history::kHeadingKind;
}

// The last change of a key in a list so far.
struct LastWrite {
    const LoggedChange* change = nullptr;
    Bytes* patched = nullptr;  // the copy to which its patch is applied; null: it has no patch
};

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
        co_return co_await visit_spans(file, std::move(spans), std::move(visitor));
    }

    // Offers the lifetimes that all files end. `go_on` may be null.
    async::Task<Status> select(Selection* selection, Callback<Status()>* go_on) {
        for (const FilePtr& file : files_) {
            if (file->last > selection->query().at && !selection->is_complete()) {
                KVSTORE_CO_TRY_OK(go_on != nullptr ? (*go_on)() : Status());
                KVSTORE_CO_TRY_OK(co_await search(file.get(), selection));
            }
        }
        log_.read_counts_.lifetimes += selection->offer_count();
        co_return check();
    }

    // Where the chosen records are that are not filled in yet.
    async::Task<Result<history::FetchPlan>> locate(Selection* selection) {
        history::FetchPlan plan(*selection);
        for (const FilePtr& file : files_) {
            if (plan.may_need(*file)) {
                KVSTORE_CO_TRY_OK(co_await know_spans(file.get()));
                plan.add(*file);
            }
        }
        co_return plan;
    }

    async::Task<Status> fetch(history::FetchPlan plan,
                              Selection* selection,
                              Callback<Status()>* go_on) {
        const bool keeps_spans = log_.cache_->has_room_for_spans(plan.span_bytes());
        for (const auto& [file, spans] : plan.parts()) {
            KVSTORE_CO_TRY_OK((*go_on)());
            history::EntryVisitor take = [&](std::uint64_t /*offset*/,
                                             const history::Entry& entry) {
                plan.take_record(entry, *selection);
            };
            auto visiting = keeps_spans ? visit_kept_spans(file, spans, std::move(take))
                                        : visit_spans(file, spans, std::move(take));
            KVSTORE_CO_TRY_OK(co_await std::move(visiting));
        }
        // What is still missing was written as a patch.
        RecordFinder finder;
        for (auto& [key, chosen] : selection->chosen()) {
            if (!chosen.record) {
                const std::uint64_t size = selection->query().given_size(chosen.lifetime.size);
                finder.add(key, chosen.lifetime.born, &chosen.record.emplace(), size);
                has_rebuilt_ = true;
            }
        }
        co_return co_await find(&finder);
    }
    [[nodiscard]] bool has_rebuilt() const { return has_rebuilt_; }

    // Brings the records of `query` into the cache.
    async::Task<Status> read_ahead(history::PastQuery query, Callback<Status()>* go_on) {
        Selection selection(query);
        KVSTORE_CO_TRY_OK(co_await select(&selection, go_on));
        KVSTORE_CO_TRY(history::FetchPlan plan, co_await locate(&selection));
        KVSTORE_CO_TRY_OK(co_await fetch(std::move(plan), &selection, go_on));
        log_.cache_->keep_records(selection);
        co_return Status();
    }

    // Fills in the previous records that the changes do not hold.
    async::Task<Status> fill_previous(std::vector<LoggedChange>* changes) {
        RecordFinder finder;
        Written written;
        for (LoggedChange& change : *changes) {
            if (change.previous_revision != Revision() && change.previous.empty()) {
                if (const auto found = written.find({change.previous_revision, change.key});
                    found != written.end()) {
                    change.previous = *found->second;
                } else {
                    finder.add(change.key, change.previous_revision, &change.previous);
                }
            }
            if (writes_record(change)) {
                written[{change.revision, change.key}] = &change.record;
            }
        }
        co_return co_await find(&finder);
    }

    // Replaces the patches among the changes by their records. The patches of a key are applied to
    // one copy, which the cache keeps for the reader's next step.
    async::Task<Status> rebuild(std::vector<LoggedChange>* changes) {
        RecordFinder finder;
        std::map<ByteView, LastWrite> last_writes;
        std::deque<Bytes> copies;
        std::vector<std::pair<LoggedChange*, Bytes*>> patches;
        for (LoggedChange& change : *changes) {
            if (!writes_record(change)) {
                continue;
            }
            const LastWrite last = std::exchange(last_writes[change.key], {.change = &change});
            if (change.patched_revision == Revision()) {
                continue;
            }
            Bytes* copy = last.patched;
            if (last.change == nullptr || last.change->revision != change.patched_revision) {
                copy = want_base(change, finder, copies.emplace_back());
            } else if (copy == nullptr) {
                copy = &copies.emplace_back(last.change->record);
            }
            last_writes[change.key].patched = copy;
            patches.emplace_back(&change, copy);
        }
        KVSTORE_CO_TRY_OK(co_await find(&finder));
        for (const auto& [change, copy] : patches) {
            if (change->previous_revision != Revision() && change->previous.empty()) {
                change->previous = *copy;
            }
            if (!history::apply_patch(change->record, *copy)) {
                co_return report_missing_record();
            }
            change->record = *copy;
            change->patched_revision = {};
        }
        for (const auto& [key, last] : last_writes) {
            if (last.patched != nullptr) {
                log_.cache_->keep_base(key, last.change->revision, std::move(*last.patched));
            }
        }
        co_return Status();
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
    async::Task<Status> visit_spans(ChangeFile* file,
                                    std::vector<Span> spans,
                                    history::EntryVisitor visitor) {
        for (const Span& span : spans) {
            log_.read_counts_.file_bytes += span.size;
        }
        const Status visited =
            co_await history::visit_spans(&log_.env_, file, std::move(spans), std::move(visitor));
        co_return judge(*file, visited);
    }

    // Shows the entries of a span, and keeps it for the next read. Returns: what the entries view.
    async::Task<Result<std::shared_ptr<const Bytes>>> visit_kept_span(
        ChangeFile* file, Span span, history::EntryVisitor* visitor) {
        std::shared_ptr<const Bytes> bytes = log_.cache_->find_span(file->number, span);
        const bool is_new = bytes == nullptr;
        if (is_new) {
            Result<Bytes> read = co_await history::read_span(&log_.env_, file, span);
            KVSTORE_CO_TRY_OK(judge(*file, read.status()));
            bytes = std::make_shared<const Bytes>(*std::move(read));
        }
        log_.read_counts_.file_bytes += span.size;
        const Status visited =
            history::visit_pieces(*bytes, {.salt = file->salt, .offset = span.offset}, *visitor);
        KVSTORE_CO_TRY_OK(judge(*file, visited.ok() ? visited : visited.with_context(file->path)));
        if (is_new && span.offset < file->durable_size && !file->is_removed &&
            log_.cache_->has_room_for_spans(span.size)) {
            log_.cache_->keep_span(file->number, span, bytes);
        }
        co_return bytes;
    }

    // The next read will probably need the same spans.
    async::Task<Status> visit_kept_spans(ChangeFile* file,
                                         std::vector<Span> spans,
                                         history::EntryVisitor visitor) {
        for (const Span& span : spans) {
            const auto visited = co_await visit_kept_span(file, span, &visitor);
            KVSTORE_CO_TRY_OK(visited.status());
        }
        co_return Status();
    }

    async::Task<Status> find(RecordFinder* finder) {
        for (std::size_t left = files_.size(); left > 0 && !finder->has_found_all(); --left) {
            ChangeFile* const file = files_[left - 1].get();
            if (finder->needs(file->base, file->last)) {
                KVSTORE_CO_TRY_OK(co_await find_in(file, finder));
            }
        }
        co_return finder->has_found_all() ? check() : report_missing_record();
    }

    async::Task<Status> find_in(ChangeFile* file, RecordFinder* finder) {
        KVSTORE_CO_TRY_OK(co_await know_spans(file));
        std::vector<history::Entry> entries;
        history::EntryVisitor collect = [&](std::uint64_t /*offset*/, const history::Entry& entry) {
            if (finder->may_need(entry)) {
                entries.push_back(entry);
            }
        };
        std::uint64_t parsed_bytes = 0;
        for (std::size_t left = file->spans.size(); left > 0; --left) {
            const Span span = file->spans[left - 1];
            if (!finder->needs(span.first, span.last)) {
                continue;
            }
            entries.clear();
            const auto viewed = co_await visit_kept_span(file, span, &collect);
            KVSTORE_CO_TRY_OK(viewed.status());
            finder->take(entries);
            parsed_bytes += span.size;
            if (parsed_bytes >= kParsedBytesPerTurn) {
                parsed_bytes = 0;
                co_await async::next_turn(log_.env_.scheduler);
            }
        }
        co_return Status();
    }

    // Returns: `base`, which has the record that `change` patches once the finder has run.
    Bytes* want_base(const LoggedChange& change, RecordFinder& finder, Bytes& base) {
        base = log_.cache_->take_base(change.key, change.patched_revision);
        if (base.size() != change.patched_size) {
            finder.add(change.key, change.patched_revision, &base);
        }
        return &base;
    }

    // Offers the lifetimes that `file` ends.
    async::Task<Status> search(ChangeFile* file, Selection* selection) {
        const Revision at = selection->query().at;
        std::shared_ptr<const MemoryIndex> index;
        if (selection->query().born_later.empty()) {
            KVSTORE_CO_TRY(index, co_await find_memory_index(file, at));
        }
        if (index != nullptr) {
            co_await search_runs(file, index.get(), selection);
            if (index->indexed_size == file->size) {
                co_return Status();
            }
        } else if (is_worth_an_index(*file, at)) {
            Status searched = co_await history::search_index(&log_.env_.disk, file, selection);
            if (!searched.ok()) {
                KVSTORE_CO_TRY_OK(co_await make_index(file));
                searched = co_await history::search_index(&log_.env_.disk, file, selection);
            }
            if (searched.ok()) {
                co_return check();
            }
        }
        KVSTORE_CO_TRY_OK(co_await know_spans(file));
        history::EntryVisitor offer = [=](std::uint64_t offset, const history::Entry& entry) {
            if (const auto lifetime = history::lifetime_in(offset, entry)) {
                selection->offer(entry.key, *lifetime, file->number);
            }
        };
        std::vector<Span> spans =
            file->spans_ending_after(at, index != nullptr ? index->indexed_size : 0);
        co_return co_await visit_spans(file, std::move(spans), std::move(offer));
    }

    async::Task<void> search_runs(ChangeFile* file,
                                  const MemoryIndex* index,
                                  Selection* selection) {
        for (const auto& run : index->runs) {
            history::IndexRun::Cursor cursor = run->find(selection->query());
            while (run->search(cursor, kIndexBlocksPerTurn, file->number, *selection) ==
                   kIndexBlocksPerTurn) {
                co_await async::next_turn(log_.env_.scheduler);
            }
        }
    }

    // Builds or extends it where that pays. Returns: null if the file has none for `at`.
    async::Task<Result<std::shared_ptr<const MemoryIndex>>> find_memory_index(ChangeFile* file,
                                                                              Revision at) {
        std::shared_ptr<const MemoryIndex> index = log_.cache_->find_index(file->number, at);
        const bool is_newest = file == files_.back().get();
        std::optional<MemoryIndex> planned;
        if (index != nullptr) {
            // So many new bytes are cheaper to parse than to index.
            const std::uint64_t rest_max = is_newest ? log_.options_.span_bytes / 8 : 0;
            planned =
                file->size - index->indexed_size > rest_max ? std::optional(*index) : std::nullopt;
        } else if (file->bytes_ending_after(at) > log_.options_.span_bytes) {
            planned = log_.cache_->plan_index(*file, at);
        }
        // While another reader builds one, this read does without.
        if (!planned || !log_.indexing_.try_acquire()) {
            co_return index;
        }
        const Status filled = co_await fill_memory_index(file, &*planned);
        log_.indexing_.release();
        KVSTORE_CO_TRY_OK(filled);
        index = std::make_shared<const MemoryIndex>(*std::move(planned));
        if (!file->is_removed) {
            log_.cache_->keep_index(file->number, index, is_newest);
        }
        co_return index;
    }

    async::Task<Status> fill_memory_index(ChangeFile* file, MemoryIndex* index) {
        history::IndexBuilder builder;
        const auto add = [&builder, index](ByteView key, const history::Lifetime& lifetime) {
            if (index->needs(lifetime)) {
                builder.add(key, lifetime);
            }
        };
        Status loaded(Code::kNotFound, "");
        if (index->indexed_size == 0 && is_worth_an_index(*file, index->at_min)) {
            loaded = co_await history::visit_index(&log_.env_.disk, file, add);
            index->indexed_size = loaded.ok() ? file->size : 0;
        }
        if (!loaded.ok()) {
            builder = {};
            KVSTORE_CO_TRY_OK(co_await know_spans(file));
            std::vector<Span> spans = file->spans_ending_after(
                index->at_min, std::exchange(index->indexed_size, file->size));
            history::EntryVisitor note = [&add](std::uint64_t offset, const history::Entry& entry) {
                if (const auto lifetime = history::lifetime_in(offset, entry)) {
                    add(entry.key, *lifetime);
                }
            };
            KVSTORE_CO_TRY_OK(co_await visit_spans(file, std::move(spans), std::move(note)));
        }
        const bool is_small = index->rows_to_sort(builder.size()) <= kSortedOnCoreMax;
        Callback<void()> sort = [&builder, index] {
            index->add(std::move(builder));
        };
        if (is_small) {
            sort();
        } else {
            co_await log_.env_.disk.run_blocking(std::move(sort));
        }
        co_return check();
    }

    [[nodiscard]] bool is_worth_an_index(const ChangeFile& file, Revision at) const {
        // An index of an earlier life may fit a file that has grown again in another way.
        if (&file == files_.back().get() || file.durable_size < file.size ||
            log_.may_have_strays_) {
            return false;
        }
        return !file.has_no_index && file.bytes_ending_after(at) >= log_.options_.indexed_bytes_min;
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
        history::IndexBuilder builder;
        SpanFilter all = [](const Span& /*span*/) {
            return true;
        };
        history::EntryVisitor add = [&builder](std::uint64_t offset, const history::Entry& entry) {
            if (const auto lifetime = history::lifetime_in(offset, entry)) {
                builder.add(entry.key, *lifetime);
            }
        };
        KVSTORE_CO_TRY_OK(co_await visit(file, std::move(all), std::move(add)));
        Callback<Bytes()> finish = [this, &builder, salt = file->salt, size = file->size] {
            return builder.finish(salt, size, log_.options_.index_block_bytes);
        };
        env::Disk& disk = log_.env_.disk;
        Bytes index = co_await run_off_core(&disk, std::move(finish));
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
    bool has_rebuilt_ = false;
};

async::Task<Result<std::vector<PastRow>>> ChangeLog::find_past(history::PastQuery query,
                                                               Revision needed_floor,
                                                               Callback<Status()> go_on) {
    Reader reader(*this, needed_floor);
    KVSTORE_CO_TRY_OK(reader.check());
    Selection selection(query);
    KVSTORE_CO_TRY_OK(co_await reader.select(&selection, &go_on));
    cache_->fill(selection);
    KVSTORE_CO_TRY(history::FetchPlan plan, co_await reader.locate(&selection));
    const bool is_wasteful = plan.span_bytes() > kWasteFactor * plan.record_bytes();
    // Records that lie far apart cost about as much for many pages of a scan as for one.
    const bool misses = is_wasteful && plan.span_bytes() > 4 * options_.span_bytes;
    if (std::optional<history::PastQuery> ahead = cache_->plan_read_ahead(selection, misses)) {
        KVSTORE_CO_TRY_OK(co_await reader.read_ahead(*std::move(ahead), &go_on));
        cache_->fill(selection);
        KVSTORE_CO_TRY(plan, co_await reader.locate(&selection));
    }
    KVSTORE_CO_TRY_OK(co_await reader.fetch(std::move(plan), &selection, &go_on));
    if (is_wasteful || reader.has_rebuilt()) {
        cache_->keep_records(selection);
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
                                                                       Previous previous,
                                                                       HeadTest* needs_only_head) {
    Reader reader(*this, Revision(std::max<std::uint64_t>(from.value(), 1) - 1));
    KVSTORE_CO_TRY_OK(reader.check());
    ChangeList list(hidden_prefix, previous, needs_only_head);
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
                const bool is_full = list.previous_bytes + list.patched_bytes > bytes_max;
                until = is_full ? entry.revision : until;
            }
        };
        KVSTORE_CO_TRY_OK(co_await reader.visit(file.get(), std::move(is_next), std::move(take)));
    }
    if (list.patched_bytes > 0) {
        KVSTORE_CO_TRY_OK(co_await reader.rebuild(&list.changes));
    }
    if (list.previous_bytes > 0) {
        KVSTORE_CO_TRY_OK(co_await reader.fill_previous(&list.changes));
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
    KVSTORE_CO_TRY_OK(co_await reader.select(&selection, /*go_on=*/nullptr));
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
    KVSTORE_CO_TRY_OK(co_await reader.select(&selection, /*go_on=*/nullptr));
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
