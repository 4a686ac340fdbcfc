// The history of one replica: changes in the order of their revisions, in files that are appended
// to and removed whole.
//
// A change holds the record that it replaced, unless that record's own change stands in the same
// file or the one before. So the records that stood at any retained revision are those of the
// engine that are old enough, and those that find_past() brings.
//
// A small change of a large record is stored as a patch. Readers get whole records all the same.
//
// Every state that the engine cuts or sends holds, as rows, the pieces that are not synced in their
// files. So history is never behind the engine, and a cut never waits for it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/status.h"
#include "env/env.h"
#include "storage/engine.h"
#include "storage/history/change_file.h"
#include "storage/history/piece.h"
#include "storage/history/selection.h"
#include "storage/history/spare_blocks.h"
#include "storage/history_options.h"
#include "storage/splice.h"

namespace kvstore::storage {

namespace history {
class PatchChains;
class ReadCache;
}  // namespace history

// The work of all reads so far.
struct HistoryReadCounts {
    std::uint64_t file_bytes = 0;  // that were parsed, whether from the disk or from memory
    std::uint64_t lifetimes = 0;   // that were compared with a query
};

struct PastRow {
    Bytes key;
    Bytes record;
};

struct LoggedChange {
    // A revision with more than this is read as one change of the kind history::kTooManyKind,
    // whose key and record are its lowest and its highest key. Its heading stays.
    static constexpr std::size_t kRevisionBytesMax = 48U << 20U;
    static constexpr std::size_t kOverheadBytes = 16;  // of each change in that sum

    std::uint8_t kind = 0;
    bool is_only_head = false;  // `record` lacks the body of its patch
    Revision revision;
    Bytes key;
    Bytes record;
    // With Previous::kInclude: the record that it replaced or deleted, and when that was written.
    Bytes previous{};
    Revision previous_revision{};
    // Only within a read: `record` is still a patch of the record that was written then, which has
    // `patched_size` bytes.
    Revision patched_revision{};
    std::size_t patched_size = 0;
};

enum class Previous : std::uint8_t { kOmit, kInclude };
using HeadTest = Callback<bool(ByteView key, ByteView head)>;

// Lifetime  Owned by its engine. close() before destruction.
// Runs on   The engine's core.
// Never     Fails a write, or serves bytes that failed their check: it gives history up instead.
//
// Invariants
//   every change above floor() is in the files or their tails
//   floor() never falls, and last() is not below it
class ChangeLog {
public:
    // Its files stand in the folder `history` of `engine_directory`.
    ChangeLog(env::Env& env,
              Engine& engine,
              const std::string& engine_directory,
              HistoryOptions options);
    ChangeLog(const ChangeLog&) = delete;
    ChangeLog& operator=(const ChangeLog&) = delete;
    ~ChangeLog();

    // Reads the engine's rows and looks at the files. Changes nothing on the disk.
    // Errors: kCorruption: those rows are unreadable. kIoError.
    async::Task<Status> recover();
    async::Task<void> close();

    // ---- writes ----

    // The log decides `holds_replaced`. An entry at or below floor() is passed over.
    // Requires: changes come in the order of revisions and times. A replaced record that was born
    //           above floor() is what the last change of its key wrote.
    [[gnu::always_inline]] void append(history::Entry entry) {
        if (!admit(entry)) {
            return;
        }
        history::Span& open = *open_;
        if (history::stored_bytes_max(entry) > room_) [[unlikely]] {
            make_room(history::stored_bytes_max(entry));
        }
        char* const at = open_file_->tail.data() + (open_file_->tail.size() - room_);
        const auto size =
            static_cast<std::size_t>(history::store_entry(at, open_base_, entry) - at);
        room_ -= size;
        open.size += size;
        if (open.size >= options_.piece_bytes) [[unlikely]] {
            seal_piece();
        }
    }
    // The same for a `tail` of at least patched_bytes_min(), which a later change may patch.
    void append_large(history::Entry entry);
    // The same for a change that writes `head`, and the last `body_size` bytes of the record that it
    // replaces with these splices. That needs level 4.
    // Requires: `body_size` is at least patched_bytes_min(), and append() did not write that record.
    void append_patch(history::Entry entry, std::size_t body_size, Splices splices);
    [[nodiscard]] std::size_t patched_bytes_min() const { return options_.patched_bytes_min; }
    // Ends a piece, and writes what has gathered. With every commit, and within a long batch.
    void end_piece();
    // Puts what the log needs after a crash into the engine's open batch.
    // Requires: the engine shows every change that was appended, and no more.
    void store();
    // Erases, in the engine's open batch, the rows of pieces that are durable or given up by now.
    // The catalogue matches the rows again after the next store(). Returns: whether there were any.
    bool erase_settled_rows();

    // Reads of older revisions, and of its own changes, are not answered.
    [[nodiscard]] Revision floor() const { return floor_; }
    [[nodiscard]] Revision last() const { return last_; }
    // A floor beyond last() was made by `made_by_ms`.
    void raise_floor(Revision floor, std::uint64_t made_by_ms = 0) {
        if (floor > floor_) {
            last_ms_ = floor > last_ && made_by_ms > last_ms_ ? made_by_ms : last_ms_;
            give_up_to(floor);
        }
    }
    // A reader's wish that age alone does not take `revision` for a while. It binds nothing here.
    void ask_to_keep(Revision revision, Duration span);
    [[nodiscard]] std::optional<Revision> oldest_wish();
    // Raises the floor until the oldest file goes.
    void give_up_oldest_file();
    // Makes files smaller than the options say, down to the size of a piece.
    void limit_file_bytes(std::uint64_t bytes);
    // Writes its files in smaller steps, and caches less, than the options say, down to the size of
    // a span.
    void limit_memory(std::uint64_t bytes);
    // Whether tend() compresses the complete files. That needs level 3.
    void set_compressing(bool compresses) { compresses_ = compresses; }
    [[nodiscard]] bool is_empty() const { return files_.empty(); }
    // The number that the next file gets, and whether an earlier one may still be on the disk.
    [[nodiscard]] std::uint64_t next_file() const { return next_file_; }
    [[nodiscard]] bool has_files_before(std::uint64_t number) const;
    [[nodiscard]] std::uint64_t size_bytes() const;
    [[nodiscard]] std::uint64_t memory_bytes() const;
    [[nodiscard]] HistoryReadCounts read_counts() const { return read_counts_; }

    // Writes what an idle shard has left in memory, and tries again what failed. Now and then.
    void tend();
    [[nodiscard]] bool is_backed_up() const {
        return tail_bytes_ > backlog_bytes_max_ && !is_failing_;
    }
    // Suspends: while is_backed_up().
    async::Task<void> wait_for_room();

    // ---- reads; appends go on meanwhile ----
    // Errors: kCompacted: the floor is too high, also because this read met damage.
    //         kUnavailable: it is closing, or no file can be opened now.

    // In the query's order. `needed_floor` is the highest floor() with which the answer is whole.
    // `go_on` is asked before each file, and its error ends the read.
    async::Task<Result<std::vector<PastRow>>> find_past(history::PastQuery query,
                                                        Revision needed_floor,
                                                        Callback<Status()> go_on);
    // Whole revisions from `from` on, about `bytes_max` of them; none when it is still to come.
    // In a revision that is too large, the keys with `hidden_prefix` are summed up first and apart:
    // their change comes first, and has that prefix as its key and record. Empty: no key has it.
    // Previous records count in both sizes. Hidden keys get none.
    // A patch that `needs_only_head` accepts is read as its head, and the previous records of its key
    // are unspecified. It may be null.
    // Requires: it accepts all heads of a chain of patches, or none.
    async::Task<Result<std::vector<LoggedChange>>> read_changes(
        Revision from,
        std::size_t bytes_max,
        ByteView hidden_prefix = {},
        Previous previous = {},
        HeadTest* needs_only_head = nullptr);
    // The newest revision that is known to have been made before `before_ms`.
    async::Task<Result<std::optional<Revision>>> revision_before(std::uint64_t before_ms);
    // The last revision made up to `time_ms`. Nullopt: it may be below the floor.
    async::Task<Result<std::optional<Revision>>> revision_at(std::uint64_t time_ms);
    // From this time on, revision_at() has an answer.
    async::Task<Result<std::uint64_t>> find_reach_ms();
    // The headings behind `after`, up to at least `span_ms` after the change that follows `middle`.
    async::Task<Result<std::vector<LoggedChange>>> read_headings(Revision after,
                                                                 Revision middle,
                                                                 std::uint64_t span_ms);
    // Those of `keys` with a record that was written after `since` and has ended.
    async::Task<Result<std::vector<Bytes>>> find_passing(std::vector<Bytes> keys, Revision since);
    // Those of `keys` whose record at `since` has ended, unless a change of `ignored_kind` ended it.
    async::Task<Result<std::vector<Bytes>>> find_ended(std::vector<Bytes> keys,
                                                       Revision since,
                                                       std::uint8_t ignored_kind);
    // Reads every file. Errors: kCorruption with file and offset, kIoError.
    async::Task<Status> verify();

    // ---- a state for another replica ----

    // The rows of `state`, then the files as rows of Table::kHistory.
    [[nodiscard]] std::unique_ptr<SnapshotSource> with_files(std::unique_ptr<SnapshotSource> state);
    // Writes such a row durably, or gives all files up. Requires: the log was not recovered.
    // Errors: kCorruption: it is none.
    async::Task<Status> receive(Bytes key, Bytes value);

private:
    using FilePtr = std::shared_ptr<history::ChangeFile>;
    class Reader;

    // A sealed piece that is not durable in its file.
    struct TailPiece {
        history::ChangeFile* file = nullptr;
        std::uint64_t offset = 0;
        std::uint64_t size = 0;
    };

    async::Task<Result<std::optional<Revision>>> find_in_files(std::uint64_t before_ms);
    // Does all but storing its bytes in the open piece. Returns: false if it is passed over.
    [[gnu::always_inline]] bool admit(history::Entry& entry) {
        if (entry.revision <= floor_) {
            return false;
        }
        if (!open_) [[unlikely]] {
            open_piece(entry.time_ms);
        }
        if (entry.kind != 0) {
            KVSTORE_ASSERT(entry.revision >= last_);
            open_file_->last = last_ = entry.revision;
            entry.time_ms = last_ms_ = std::max(last_ms_, entry.time_ms);
        }
        entry.holds_replaced = entry.born <= floor_ || entry.born <= reference_floor_;
        open_->note(entry);
        return true;
    }
    void put_large(const history::Entry& entry);
    [[nodiscard]] history::PatchChains& chains();
    void open_piece(std::uint64_t time_ms);
    void make_room(std::size_t bytes);
    void seal_piece();
    void add_piece(history::ChangeFile& file, const history::Span& piece);
    void give_up_to(Revision floor);
    void give_up_file(const history::ChangeFile& file);
    // Forgets the pieces at the front that are durable, or whose file is gone.
    void drop_settled_pieces();
    Status restore_piece(ByteView row);
    async::Task<Status> check_files();

    void start_writing();
    async::Task<void> write_in_background();
    async::Task<Status> write_round();
    async::Task<Status> make_directory();
    async::Task<Status> write_tail(FilePtr file);
    void note_durable(history::ChangeFile& file, std::uint64_t size);
    async::Task<Status> write_received(std::uint64_t number, std::uint64_t offset, Bytes value);
    async::Task<Status> remove_strays();
    async::Task<Status> cut_to_durable_size(FilePtr file);
    // A file that is being compressed would come back.
    [[nodiscard]] bool can_remove_file() const {
        return !doomed_.empty() && doomed_.front() != compressed_now_;
    }
    [[nodiscard]] FilePtr find_compressible() const;
    async::Task<void> compress_files();

    env::Env& env_;
    Engine& engine_;
    const std::string directory_;
    const HistoryOptions options_;

    std::uint64_t file_bytes_;
    std::uint64_t flush_bytes_;
    std::uint64_t backlog_bytes_max_;
    std::deque<FilePtr> files_;
    // Of files that were given up: a revision, and a time that it is not younger than. The other
    // replicas may still have it, and wait for the leader to compact it.
    std::vector<std::pair<Revision, std::uint64_t>> lost_times_;
    std::uint64_t next_file_ = 1;
    Revision floor_;
    std::uint64_t floor_ms_ = 0;  // it was made by then; the files may know an earlier time
    std::map<Revision, MonotonicTime> wishes_;  // and their ends
    Revision last_;
    bool has_news_ = false;  // the catalogue in the engine is out of date

    std::optional<history::Span> open_;  // the piece at the end of the last file's tail
    history::ChangeFile* open_file_ = nullptr;
    std::size_t room_ = 0;  // unused bytes behind that piece, at the end of the tail
    history::PieceBase open_base_;
    Revision reference_floor_;  // a record that was born above it is in the last two files
    std::uint64_t last_ms_ = 0;
    std::unique_ptr<history::PatchChains> chains_;  // of the last file; null: none
    Bytes patch_;
    history::SpareBlocks spare_blocks_;

    std::deque<TailPiece> pieces_;
    std::uint64_t first_piece_ = 0;  // the number of pieces_.front()
    std::uint64_t tail_bytes_ = 0;   // of pieces_
    // The pieces that are rows of the engine.
    std::uint64_t stored_from_ = 0;
    std::uint64_t stored_end_ = 0;
    Bytes row_key_;

    bool compresses_ = false;
    FilePtr compressed_now_;
    MonotonicTime compress_from_;  // later than now after a failure

    std::vector<FilePtr> doomed_;   // removed, and still on the disk
    bool may_have_strays_ = false;  // on the disk: what the catalogue does not name
    bool has_directory_ = false;    // durably
    bool is_writing_ = false;
    bool is_flush_due_ = false;
    bool is_starting_ = true;       // until the first tend()
    bool is_failing_ = false;       // the last round of writes failed
    std::uint64_t tended_end_ = 0;  // the number behind the last piece, at the last tend()
    async::Event progress_;         // of the writes
    async::Semaphore indexing_;
    const std::shared_ptr<history::ReadCache> cache_;
    HistoryReadCounts read_counts_;
    async::Gate gate_;
};

}  // namespace kvstore::storage
