// What the handlers of collections work with. It hides where the pages are.
//
// A handler opens all its keys before it writes, and otherwise ignores failures: the collections
// are empty then, nothing is stored, and its reply is replaced.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <variant>

#include "collection/list.h"
#include "collection/sorted_set.h"
#include "collection/stream.h"
#include "collection/table.h"
#include "mvcc/programs/staged_pages.h"
#include "mvcc/programs/workspace.h"
#include "mvcc/table/page_sources.h"
#include "redis/key_call.h"
#include "redis/wait_rule.h"

namespace kvstore::redis {

class CollectionCall;

// The permissions that a command needs on a key, and whether the old value counts.
enum class Use : std::uint8_t { kRead, kWrite, kReadWrite, kReplace };

// One key of a command. An absent key is an empty collection.
//
// Lifetime  Usable until its key is written, also through another OpenKey.
class OpenKey {
public:
    // The pages that it keeps count against the limit of `holder`, unless that is null.
    // A read of a hash uses only `fields`, unless that is empty.
    OpenKey(KeyCall& call,
            ByteView key,
            Use use,
            const mvcc::Record& record,
            CollectionCall* holder = nullptr,
            Arguments fields = {});
    OpenKey(const OpenKey&) = delete;
    OpenKey& operator=(const OpenKey&) = delete;

    [[nodiscard]] ByteView key() const { return key_; }
    [[nodiscard]] mvcc::ValueKind kind() const { return kind_; }
    // Whether its results are void. A read then runs again as a program.
    [[nodiscard]] bool has_failed() const {
        return is_expiry_in_doubt_ || collection_->has_failed();
    }
    collection::Collection* operator->() const { return collection_; }
    // Requires: kind() has that structure.
    template <typename Structure>
    [[nodiscard]] Structure& as() {
        return std::get<Structure>(structure_);
    }

private:
    friend class CollectionCall;

    // The pages in memory, for a read outside a program.
    class ShardPages final : public mvcc::ReadOnlyPages {
    public:
        ShardPages(KeyCall& call, ByteView owner, Revision revision)
            : call_(call), owner_(owner), revision_(revision) {}

        std::optional<ByteView> read(collection::PageAddress page, unsigned slot) override;

    private:
        KeyCall& call_;
        ByteView owner_;
        Revision revision_;  // of the header
        mvcc::PageCopies copies_;
        std::uint64_t steps_ = 0;
    };

    // Tells a command the size of the largest page that was read, since a copy of it is kept.
    class CountedPages final : public collection::Pages {
    public:
        CountedPages(collection::Pages& pages, CollectionCall& holder)
            : pages_(pages), holder_(holder) {}
        virtual ~CountedPages() = default;

        std::optional<ByteView> read(collection::PageAddress page, unsigned slot) override;
        void write(collection::PageAddress page, ByteView node) override {
            pages_.write(page, node);
        }
        void add(collection::PageAddress page, ByteView node) override { pages_.add(page, node); }
        void erase(collection::PageAddress page) override { pages_.erase(page); }
        std::uint64_t random() override { return pages_.random(); }
        [[nodiscard]] bool allows_level_4() const override { return pages_.allows_level_4(); }

    private:
        collection::Pages& pages_;
        CollectionCall& holder_;
        std::size_t largest_bytes_ = 0;
    };

    collection::Collection& make_structure(ByteView header,
                                           collection::Pages& pages,
                                           collection::NodeSizes sizes);

    const ByteView key_;
    const Use use_;
    const mvcc::ValueKind kind_;
    bool has_abandoned_pages_ = false;
    bool is_expiry_in_doubt_ = false;  // of a field that the read uses
    Bytes header_;  // outside a program, where the next lookup ends the record's view
    std::optional<ShardPages> shard_pages_;
    std::optional<mvcc::StagedPages> workspace_pages_;
    std::optional<CountedPages> counted_pages_;
    std::variant<std::monostate,
                 collection::Table,
                 collection::List,
                 collection::SortedSet,
                 collection::Stream>
        structure_;
    collection::Collection* collection_ = nullptr;
};

// A reference to an OpenKey whose structure is known.
template <typename Structure>
class Open {
public:
    explicit Open(OpenKey& key) : key_(&key) {}

    Structure* operator->() const { return &key_->as<Structure>(); }
    Structure& operator*() const { return key_->as<Structure>(); }
    // NOLINTNEXTLINE(google-explicit-constructor): the same key
    operator OpenKey&() const { return *key_; }

private:
    OpenKey* key_;
};

using OpenTable = Open<collection::Table>;
using OpenList = Open<collection::List>;
using OpenSortedSet = Open<collection::SortedSet>;
using OpenStream = Open<collection::Stream>;

// Lifetime  One run of a handler.
class CollectionCall {
public:
    static constexpr std::uint64_t kManyChanges = 1024;

    explicit CollectionCall(KeyCall& call) : call_(call), mark_(call.reply().bytes().size()) {}

    [[nodiscard]] ByteView operator[](std::size_t at) const { return call_[at]; }
    [[nodiscard]] std::size_t size() const { return call_.size(); }
    [[nodiscard]] Arguments arguments() const { return call_.arguments(); }
    [[nodiscard]] std::string_view name() const { return call_.name(); }
    [[nodiscard]] ReplyWriter& reply() { return call_.reply(); }
    void integer(std::uint64_t number) { reply().integer(static_cast<std::int64_t>(number)); }
    // Replies with this error, unless something has failed before.
    void fail(std::string_view error);
    // The same for a command that may have written pages, which only the failure of its program discards.
    void fail_program(const std::string& error);
    [[nodiscard]] std::uint64_t random();
    [[nodiscard]] std::uint64_t now_ms() { return call_.now_ms(); }
    [[nodiscard]] std::uint64_t read_age_ms() { return call_.read_age_ms(); }
    // That of the node that runs the command. Requires: it is a write.
    [[nodiscard]] collection::TrimBlock stream_block();
    // Whether argument `at` is `word`, and at least `value_count` more follow.
    [[nodiscard]] bool is_option(std::size_t at,
                                 std::string_view word,
                                 std::size_t value_count = 0) const {
        return at + value_count < size() && equals_ignoring_case(call_[at], word);
    }
    // Nullopt: the argument is no integer, and the error is the reply.
    [[nodiscard]] std::optional<std::int64_t> integer_at(std::size_t at);

    // A key of any other kind is an error. An absent or replaced key gets the first of `kinds`.
    // Requires: a read opens the command's keys in their order.
    OpenKey& open(ByteView key, Use use, std::initializer_list<mvcc::ValueKind> kinds) {
        return open(key, use, kinds, OtherKind::kIsError);
    }
    OpenTable open_hash(ByteView key, Use use) {
        return OpenTable(open(key, use, {mvcc::ValueKind::kHash}));
    }
    // For a read of the hash in argument 1 that uses only the fields from argument `first` on.
    // The deadlines of other fields then do not delay it.
    OpenTable open_hash_fields(std::size_t first) {
        named_fields_ = arguments().subspan(first);
        return open_hash(call_[1], Use::kRead);
    }
    OpenTable open_set(ByteView key, Use use) {
        return OpenTable(open(key, use, {mvcc::ValueKind::kSet}));
    }
    OpenList open_list(ByteView key, Use use) {
        return OpenList(open(key, use, {mvcc::ValueKind::kList}));
    }
    OpenSortedSet open_sorted_set(ByteView key, Use use) {
        return OpenSortedSet(open(key, use, {mvcc::ValueKind::kSortedSet}));
    }
    OpenStream open_stream(ByteView key, Use use) {
        return OpenStream(open(key, use, {mvcc::ValueKind::kStream}));
    }
    // For the only key of a read, whose record the handler has. Requires: it is a collection.
    OpenKey& open_found(ByteView key, const mvcc::Record& record) {
        ++open_count_;
        return first_.emplace(call_, key, Use::kRead, record);
    }
    // Ends the use of the open keys, so that a command can go through many in linear time.
    void close_keys();
    // Counts memory that an open key other than the first holds. Above a limit, the command fails.
    void hold(std::size_t bytes);
    [[nodiscard]] bool holds_too_much() const;
    // Tells the leader of memory that no limit on replies concerns, so that large programs take turns.
    void announce_memory(std::size_t bytes);
    // Counts work outside a program, which cannot yield. Returns: false once it must run as one.
    bool count_steps(std::uint64_t steps);
    // A string, or with `field` the value in a hash. A key of another kind counts as absent.
    // Requires: the row has kFlagOtherKeys.
    [[nodiscard]] std::optional<Bytes> find_value(ByteView key, std::optional<ByteView> field);
    // For a key that the command might not open. Without these permissions it is refused.
    void require_read_and_write(ByteView key);

    // ---- for rows with kFlagBlocks ----
    // Such a handler first runs on the client's core, where it only parses. It then runs as a program
    // whenever its keys may have changed, until its reply is not null. In MULTI or a script it runs once.

    // To be called before a key is opened. Nullopt: this request does not wait.
    // Returns: false if the handler must return now.
    [[nodiscard]] bool declare_wait(const std::optional<WaitRule>& rule);
    // Whether an earlier attempt has found nothing.
    [[nodiscard]] bool is_retry() const;
    // As open(). In a retry, a key of another kind counts as absent.
    OpenKey& open_waited(ByteView key, Use use, mvcc::ValueKind kind);
    // Later attempts get these arguments. Requires: it has the same name, size and keys.
    void retry_with(Arguments arguments);

    // Whether an element is within the limits. If not, the command is refused.
    [[nodiscard]] bool check_size(std::span<const ByteView> parts);
    [[nodiscard]] bool check_size(ByteView name, ByteView value = {}) {
        return check_size(std::to_array({name, value}));
    }
    // Announces a write of up to so many elements. If they are many, their pages may be logged in
    // stages, and then leave the memory if the command goes through each tree in its order.
    // Requires: it is called once for the key, which is stored if it is changed.
    void expect_changes(OpenKey& key, std::uint64_t count) {
        if (count >= kManyChanges) [[unlikely]] {
            allow_stages(key, count);
        }
    }
    // Stores the collection, or deletes its key if it is empty. Only size() may be used afterwards.
    void store(OpenKey& key, collection::Event event);
    // Erases `range` and stores the rest, unless the range is empty.
    // Requires: the collection was not changed before.
    template <typename Structure>
    void erase_and_store(Open<Structure> key, collection::Range range, collection::Event event) {
        if (range.count == key->size() && key->has_pages()) {
            store_as_empty(key, event);
        } else if (range.count > 0) {
            key->erase(range);
            store(key, event);
        }
    }
    // Erases the elements that the arguments after the key name, and replies with their number.
    template <typename Structure>
    void erase_named(Open<Structure> key, collection::Event event) {
        std::uint64_t count = 0;
        expect_changes(key, size() - 2);
        for (std::size_t at = 2; at < size() && keep_running(); ++at) {
            count += key->erase(call_[at]) ? 1U : 0U;
        }
        if (count > 0) {
            store(key, event);
        }
        integer(count);
    }

    // Empties and stores it in constant time; the shard deletes its pages later.
    // Requires: the collection was not changed before.
    void store_as_empty(OpenKey& key, collection::Event event);

    [[nodiscard]] bool is_ok() const;
    // To be called for each element. `other_bytes` is what the handler holds beside its reply.
    // Returns: false if it should end.
    [[nodiscard]] bool keep_running(std::size_t other_bytes = 0);

    // Replaces the reply if anything has failed.
    Outcome end();

private:
    [[nodiscard]] bool find_record(ByteView key, Use use, mvcc::Record& record);
    void allow_stages(OpenKey& key, std::uint64_t count);
    enum class OtherKind : std::uint8_t { kIsError, kIsAbsent };
    OpenKey& open(ByteView key,
                  Use use,
                  std::initializer_list<mvcc::ValueKind> kinds,
                  OtherKind other_kind);

    KeyCall& call_;
    const std::size_t mark_;  // where the reply begins
    std::optional<OpenKey> first_;
    std::forward_list<OpenKey> others_;
    Arguments named_fields_;  // of `first_`
    std::size_t open_count_ = 0;
    std::size_t held_bytes_ = 0;  // by `others_`
    std::size_t allowed_bytes_ = 0;
    std::uint64_t steps_ = 0;  // outside a program
    bool must_wait_ = false;
    std::string error_;
    std::optional<Outcome> started_;  // by declare_wait()
};

using CollectionHandler = void (*)(CollectionCall& call);

// The handler of a row with kFlagProgram.
Outcome run_on_collections(KeyCall& call, CollectionHandler handler);
template <CollectionHandler Function>
Outcome on_collections(KeyCall& call) {
    return run_on_collections(call, Function);
}

}  // namespace kvstore::redis
