// A write buffer over some records, on which programs run. It becomes one command: conditions on
// what was read, and edits for what was written. docs/internals/programs.md has the protocol.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/status.h"
#include "collection/collection.h"
#include "collection/header.h"
#include "collection/pages.h"
#include "mvcc/change.h"
#include "mvcc/command.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/hashed_key.h"
#include "mvcc/programs/recorded_ranges.h"
#include "mvcc/record.h"
#include "mvcc/string_part.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

struct LinkRules;
struct TableDefinitions;

struct ListedKey {
    Bytes key;
    ValueKind kind = ValueKind::kString;
};

// The records under a workspace. A function that answers kMustWait, false or nullopt stops the
// program, and the source knows why. A source that runs on a fiber may also wait inside a call.
class RecordSource {
public:
    // A program that has reported so many steps either stops, or runs on a fiber.
    // About 10 ms. Steps and not the clock decide, so that a simulated run can be replayed.
    static constexpr std::uint64_t kStepsMax = 2'000'000;

    // It may show a record that has expired. One that is not applied yet has mod_revision 0.
    // The view lasts until the next call.
    virtual storage::Lookup find(ByteView key, Record& record) = 0;
    // The program needs a revision that find() could not tell.
    virtual void ask_for_applied_state() {}
    // The first `count_max` keys of a range. The source adds the condition that they stay.
    virtual std::optional<std::vector<ListedKey>> list(ByteView /*from*/,
                                                       ByteView /*to*/,
                                                       std::size_t /*count_max*/) {
        return std::nullopt;
    }
    virtual std::optional<std::uint64_t> count_keys() { return std::nullopt; }
    // Whether one delete of a range covers all keys.
    [[nodiscard]] virtual bool is_whole_keyspace() const { return false; }
    // Whether the records are a cache that is above its limit, and has no key to evict.
    [[nodiscard]] virtual bool is_cache_full() const { return false; }

    // Until the next call. Null: the keyspace has none.
    [[nodiscard]] virtual const TableDefinitions* tables() const { return nullptr; }
    // Turns the span or date of an operation into a time of these records.
    virtual void settle_end(Operation& /*operation*/) {}
    // The program has done so many more steps. One is about as long as a Lua instruction.
    virtual bool keep_running(std::uint64_t steps) = 0;
    // Runs `task`, either now or before the program runs again.
    virtual bool wait_for(async::Task<void> /*task*/) { return false; }
    // Errors: there is no room for a reply of so many bytes.
    virtual Status make_room(std::size_t reply_bytes);
    // False if ConditionKind::kMissingSince is known to fail. Otherwise the command tests it.
    [[nodiscard]] virtual bool may_be_missing_since(ByteView /*key*/, Revision /*revision*/) const {
        return true;
    }

protected:
    ~RecordSource() = default;
};

// The commands that store what a workspace has written. They view the workspace and the plan.
struct CommitPlan {
    // To be applied first, in order. They hold the pages of new collections, under drop markers.
    std::vector<Command> stages;
    Command command;
    std::deque<Bytes> texts;  // keys and arguments that the workspace does not have
};

// Runs on     Any thread, one at a time.
// Invariants  after a stop, nothing more is read or written until roll_back()
class Workspace {
public:
    // Of all that it has read and written.
    static constexpr std::size_t kBytesMax = std::size_t{1} << 30U;
    // Of the replies of one program, which may have to reach another node.
    static constexpr std::size_t kReplyBytesMax = 56U << 20U;

    struct Setting {
        [[nodiscard]] std::uint64_t date_of(std::uint64_t time_ms) const {
            return time_ms - static_cast<std::uint64_t>(ahead_ms);
        }

        std::uint64_t now_ms = 0;   // by the time of the records
        std::int64_t ahead_ms = 0;  // of that time, over the date
        std::uint64_t seed = 0;
        // The records are of several shards, and their ends are dates.
        bool is_across_shards = false;
        std::size_t expected_keys = 0;      // only for speed
        std::size_t bytes_max = kBytesMax;  // more than kBytesMax has no effect
        // The keys whose element changes are recorded. It outlives the programs. Null: none.
        const RecordedRanges* recorded = nullptr;
        Level level = kCollectionLevel;  // of the cluster
    };

    Workspace(RecordSource& source, Setting setting);
    Workspace(const Workspace&) = delete;
    Workspace& operator=(const Workspace&) = delete;
    ~Workspace();

    // ---- for a program ----

    // Requires: the source is still there.
    [[nodiscard]] RecordSource& source() const;
    [[nodiscard]] bool is_across_shards() const;
    [[nodiscard]] Level level() const;
    [[nodiscard]] std::uint64_t date_ms() const;
    // How long ago the record was written.
    [[nodiscard]] std::uint64_t age_ms(const Record& record) const;
    [[nodiscard]] std::uint64_t random();

    // Whether the program's output has to be discarded. It should end soon then.
    [[nodiscard]] bool has_stopped() const;
    void stop();
    // The program's reply stands, whether or not what it has read is still current.
    void cancel();
    [[nodiscard]] bool is_cancelled() const;
    [[nodiscard]] std::size_t bytes_max() const;
    [[nodiscard]] bool is_too_large() const;
    // Whether a move or copy of this program has met a damaged collection.
    [[nodiscard]] bool has_missing_page() const;
    // Returns: false if it has stopped, or is too large.
    bool keep_running(std::uint64_t steps);

    // The record's end is a date. The view lasts until the key is written. Nullopt: absent.
    [[nodiscard]] std::optional<Record> find(ByteView key);
    // Whether the key was not written since `mod_revision`; 0: it is absent.
    [[nodiscard]] bool is_unchanged(ByteView key, Revision mod_revision);
    // As ConditionKind::kMissingSince.
    [[nodiscard]] bool is_missing_since(ByteView key, Revision revision);
    [[nodiscard]] bool holds(const KeyCondition& condition);
    // The first `count_max` keys of a range; empty `to`: to the last.
    [[nodiscard]] std::vector<ListedKey> list(ByteView from, ByteView to, std::size_t count_max);
    [[nodiscard]] std::uint64_t count_keys();

    // Runs a client's operation on one key or two. The result lasts until the next call.
    const OperationResult& apply(Operation operation);
    // Makes a kSetExpiry part of the put_header() just before it, so that it has no event of its own.
    void amend_expiry(const Operation& operation);
    // Requires: the source is a whole keyspace.
    void erase_all();

    // Replaces the value, and keeps the expiry and the lease.
    void update_string(ByteView key, Bytes value, Change::Cause cause);
    // The same for parts of it, in one write. Gaps after its end are filled with zeros.
    // Requires: the key has a string or is absent. The parts are not the workspace's bytes.
    void overwrite_string(ByteView key, std::span<const StringPart> parts, Change::Cause cause);

    // Whether the key's last write in this workspace was put_header(), so that the next can join it.
    [[nodiscard]] bool can_extend(ByteView key, collection::Event event);
    enum class Header : std::uint8_t {
        kExtends,   // requires can_extend()
        kUpdates,   // keeps the expiry and the lease
        kReplaces,  // drops them
    };
    // `log` has the changes since the key's last header. Null: they are not known.
    void put_header(
        ByteView key, ValueKind kind, Bytes header, Header how, const collection::ElementLog* log);
    // A field of the hash at the key was to expire at `deadline_ms`, and now lasts longer. The command
    // then fails if it is too late for that (late_renewal.h), and reads of that field wait for it.
    void note_renewal(ByteView key, std::uint64_t deadline_ms);
    // To be called before a collection at the key is changed.
    void prepare_write(ByteView key, collection::Collection& collection) const {
        if (is_recorded(key)) [[unlikely]] {
            collection.begin_log();
        }
    }

    // For a collection at the key. A hash in a table gets no pages.
    [[nodiscard]] collection::NodeSizes node_sizes(ByteView key, ValueKind kind) const;
    // Moves the fields of a hash from its pages into its record, if a table allows that size.
    // Returns: whether it has.
    bool repack_hash(ByteView key);

    struct Page {
        ByteView node;
        bool is_kept = false;  // the view lasts until the program ends; else until the next call
    };
    // Nullopt: it has stopped, or the page is missing.
    [[nodiscard]] std::optional<Page> read_page(ByteView owner, collection::PageAddress page);
    void write_page(ByteView owner, collection::PageAddress page, ByteView node);
    // For a page that has never existed.
    void add_page(ByteView owner, collection::PageAddress page, ByteView node);
    void erase_page(ByteView owner, collection::PageAddress page);

    // ---- for whoever runs programs ----

    void begin_program();
    // Drops the writes since begin_program(), and ends a stop. What was read keeps its condition.
    void roll_back();

    // Whether the rules allow the writes since begin_program().
    [[nodiscard]] Status check_links(const LinkRules& rules) const;
    // The same for the tables of the source. Errors: kInvalidArgument, kTooLarge.
    [[nodiscard]] Status check_tables();

    [[nodiscard]] bool has_writes() const;
    // Whether the writes of a next program would begin a new revision.
    [[nodiscard]] bool has_ended_revision() const;
    [[nodiscard]] bool has_erased_all() const;
    // Whether the writes give a longer life to a key or field that has expired by `now_ms`.
    [[nodiscard]] bool has_late_renewal(std::uint64_t now_ms) const;
    [[nodiscard]] std::size_t written_bytes() const;
    // Of all that it has read and written.
    [[nodiscard]] std::size_t byte_count() const;
    [[nodiscard]] std::vector<Bytes> read_keys() const;
    // Null: it was not written. Nullopt: it was deleted.
    [[nodiscard]] const std::optional<Record>* find_written(const HashedKey& key) const;
    // Shows the last state of each written key.
    void visit_writes(Callback<void(ByteView key, const std::optional<Record>& state)> visit) const;

    enum class Stages : std::uint8_t { kNone, kAllowed };
    [[nodiscard]] CommitPlan plan(Stages stages) const;

private:
    class Buffer;

    [[nodiscard]] bool is_recorded(ByteView key) const {
        return recorded_ != nullptr && recorded_->has(key);
    }

    const RecordedRanges* recorded_;  // null if it is empty
    std::unique_ptr<Buffer> buffer_;
};

// The pages of one key in a workspace.
class WorkspacePages final : public collection::Pages {
public:
    // `owner` outlives it.
    WorkspacePages(Workspace& workspace, ByteView owner) : workspace_(workspace), owner_(owner) {}
    virtual ~WorkspacePages() = default;

    std::optional<ByteView> read(collection::PageAddress page, unsigned slot) override;
    void write(collection::PageAddress page, ByteView node) override {
        workspace_.write_page(owner_, page, node);
    }
    void add(collection::PageAddress page, ByteView node) override {
        workspace_.add_page(owner_, page, node);
    }
    void erase(collection::PageAddress page) override { workspace_.erase_page(owner_, page); }
    std::uint64_t random() override;
    [[nodiscard]] bool allows_level_4() const override { return workspace_.level() >= Level(4); }

private:
    Workspace& workspace_;
    ByteView owner_;
    PageCopies copies_;
    bool has_read_ = false;
};

}  // namespace kvstore::mvcc
