// The pages of one key for one command, which may write more than a workspace should hold.
//
// Pages of a new id are logged in stages while the command runs. A stored collection gets a new id
// once the command has changed a large share of it. docs/internals/programs.md has the rules.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/bytes.h"
#include "collection/pages.h"
#include "mvcc/programs/workspace.h"

namespace kvstore::mvcc {

// Without allow_stages(), it is the same as WorkspacePages.
//
// Invariants  a page enters the stream at most once, and its later changes go to the workspace
class StagedPages final : public collection::Pages {
public:
    // `owner` outlives it.
    StagedPages(Workspace& workspace, ByteView owner);
    StagedPages(const StagedPages&) = delete;
    StagedPages& operator=(const StagedPages&) = delete;
    virtual ~StagedPages();

    // `header` is that of the collection, and empty for a new one. The command expects to change
    // so many elements.
    // Requires: it is called once. finish() follows, or the program fails.
    void allow_stages(ByteView header, std::uint64_t element_count = 0);
    // Returns: whether the collection has got another id. From now on that does not change.
    bool settle_id();
    // Stores the remaining pages. Returns: `header` with their id.
    // Nullopt: a page is missing, or the workspace has stopped.
    [[nodiscard]] std::optional<Bytes> finish(Bytes header);

    std::optional<ByteView> read(collection::PageAddress page, unsigned slot) override;
    void write(collection::PageAddress page, ByteView node) override;
    void add(collection::PageAddress page, ByteView node) override;
    void erase(collection::PageAddress page) override;
    std::uint64_t random() override { return buffered_.random(); }
    [[nodiscard]] bool allows_level_4() const override { return buffered_.allows_level_4(); }

private:
    class Stages;

    Workspace& workspace_;
    ByteView owner_;
    WorkspacePages buffered_;
    std::unique_ptr<Stages> stages_;  // null: they are not allowed
};

}  // namespace kvstore::mvcc
