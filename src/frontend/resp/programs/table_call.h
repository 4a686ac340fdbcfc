// What the handlers of hashes and sets work with. It hides where the pages are.
//
// A handler opens all its keys before it writes, and otherwise ignores failures: the tables are
// empty then, nothing is stored, and its reply is replaced.
#pragma once

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <optional>

#include "collection/table.h"
#include "frontend/resp/command.h"
#include "mvcc/programs/workspace.h"

namespace kvstore::resp {

// The permissions that a command needs on a key, and whether the old value counts.
enum class Use : std::uint8_t { kRead, kWrite, kReadWrite, kReplace };

// One key of a command. An absent key is an empty table.
class OpenTable {
public:
    OpenTable(Call& call, ByteView key, Use use, ByteView header);
    OpenTable(const OpenTable&) = delete;
    OpenTable& operator=(const OpenTable&) = delete;
    ~OpenTable() = default;

    collection::Table* operator->() { return &table_; }

private:
    friend class TableCall;

    // The pages in memory, for a read outside a program.
    class ShardPages final : public collection::Pages {
    public:
        ShardPages(Call& call, ByteView owner) : call_(call), owner_(owner) {}
        virtual ~ShardPages() = default;

        std::optional<ByteView> read(collection::PageAddress page, unsigned height) override;
        void write(collection::PageAddress /*page*/, ByteView /*node*/) override {}
        void add(collection::PageAddress /*page*/, ByteView /*node*/) override {}
        void erase(collection::PageAddress /*page*/) override {}
        std::uint64_t random() override { return 0; }

    private:
        Call& call_;
        ByteView owner_;
        mvcc::PageCopies copies_;
    };

    collection::Pages& make_pages(Call& call);

    const ByteView key_;
    const Use use_;
    const Bytes header_;
    std::optional<ShardPages> shard_pages_;
    std::optional<mvcc::WorkspacePages> workspace_pages_;
    collection::Table table_;
};

// Lifetime  One run of a handler.
class TableCall {
public:
    TableCall(Call& call, mvcc::ValueKind kind)
        : call_(call), kind_(kind), mark_(call.reply().bytes().size()) {}

    [[nodiscard]] ByteView operator[](std::size_t at) const { return call_[at]; }
    [[nodiscard]] std::size_t size() const { return call_.size(); }
    [[nodiscard]] std::string_view name() const { return call_.name(); }
    [[nodiscard]] ReplyWriter& reply() { return call_.reply(); }
    void integer(std::uint64_t number) { reply().integer(static_cast<std::int64_t>(number)); }
    // Replies with this error, unless something has failed before.
    void fail(std::string_view error);
    [[nodiscard]] std::uint64_t random();

    // Requires: a read opens the command's keys in their order.
    OpenTable& open(ByteView key, Use use);
    // Whether an element is within the limits. If not, the command is refused.
    [[nodiscard]] bool check_size(ByteView name, ByteView value = {});
    // Stores the table, or deletes its key if it is empty. It is the last use of the table.
    void store(OpenTable& table, collection::Event event);
    void erase(OpenTable& table);

    [[nodiscard]] bool is_ok() const;
    // To be called for each element. `other_bytes` is what the handler holds beside its reply.
    // Returns: false if it should end.
    [[nodiscard]] bool keep_running(std::size_t other_bytes = 0);

    // Replaces the reply if anything has failed.
    Outcome end();

private:
    [[nodiscard]] ByteView find_header(ByteView key, Use use);

    Call& call_;
    const mvcc::ValueKind kind_;
    const std::size_t mark_;  // where the reply begins
    std::optional<OpenTable> first_;
    std::forward_list<OpenTable> others_;
    std::size_t open_count_ = 0;
    std::size_t allowed_bytes_ = 0;
    bool must_wait_ = false;
    std::string error_;
};

using TableHandler = void (*)(TableCall& call);

// The handler of a row with kFlagProgram.
Outcome run_on_tables(Call& call, mvcc::ValueKind kind, TableHandler handler);
template <TableHandler Function>
Outcome on_hashes(Call& call) {
    return run_on_tables(call, mvcc::ValueKind::kHash, Function);
}
template <TableHandler Function>
Outcome on_sets(Call& call) {
    return run_on_tables(call, mvcc::ValueKind::kSet, Function);
}

}  // namespace kvstore::resp
