#include "kv/programs/element_programs.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "collection/table.h"
#include "kv/programs/across_shards.h"
#include "kv/programs/view_source.h"
#include "kv/shard/internal/far_read.h"

namespace kvstore::kv {
namespace {

constexpr std::uint64_t kStepsOfElement = 20;

// A function on one key, in the form that run_across_shards() takes.
class LocalProgram final : public ProgramRunner, public ProgramCall {
public:
    LocalProgram(CoreContext& core,
                 const CallContext& context,
                 ByteView key,
                 Callback<void(mvcc::Workspace&)> work)
        : core_(core), key_(key), work_(std::move(work)) {
        session = context.session;
        program_trace = context.trace;
    }
    virtual ~LocalProgram() = default;

    void run(ByteView /*program*/, mvcc::Workspace& workspace, Bytes& /*reply*/) override {
        work_(workspace);
    }
    [[nodiscard]] ByteView likely_key(ByteView /*program*/) const override { return {}; }
    async::Gate& gate() override { return core_.gate(); }
    [[nodiscard]] std::vector<Bytes> named_keys() const override { return {Bytes(key_)}; }
    // Only a submitted program is told.
    void on_reply(ByteView /*reply*/) override {}
    void on_program_failed(const Status& /*why*/) override {}

private:
    CoreContext& core_;
    ByteView key_;
    Callback<void(mvcc::Workspace&)> work_;
};

Status damaged_collection_status() {
    return {Code::kCorruption,
            "a page of the hash or set is missing or damaged; nothing was done. Run `kvstore "
            "verify-data`, and delete or restore the key"};
}

// ---- reading ----

using FoundElements = Result<std::optional<ElementPage>>;

FoundElements scan_in(mvcc::Workspace& workspace, const ElementScan& scan) {
    const std::optional<mvcc::Record> record = workspace.find(scan.key);
    if (!record) {
        return std::optional<ElementPage>();
    }
    if (!mvcc::is_collection(record->kind)) {
        return Status(Code::kWrongType,
                      "the key holds a string, not a hash or set; read it with GET /v1/keys/{key}");
    }
    const Bytes header(record->value);
    mvcc::WorkspacePages pages(workspace, scan.key);
    collection::Table table(header, pages);
    ElementPage page{
        .kind = record->kind, .length = table.size(), .elements = {}, .cursor = scan.cursor};
    std::size_t bytes = 0;
    // One at a time, since any element may fill the page.
    do {
        page.cursor = table.scan(page.cursor, /*count=*/1, [&](collection::Element element) {
            bytes += element.name.size() + element.value.size();
            page.elements.push_back({.name = Bytes(element.name), .value = Bytes(element.value)});
        });
    } while (page.cursor != 0 && page.elements.size() < scan.limit && bytes < scan.bytes_max);
    if (table.has_failed()) {
        return damaged_collection_status();
    }
    KVSTORE_TRY_OK(workspace.source().make_room(bytes));
    return std::optional(std::move(page));
}

// On the shard's core. Returns: false: this node has no replica.
async::Task<Result<bool>> scan_on_replica(ShardReader* reader,
                                          const CallContext* context,
                                          ShardHandle shard,
                                          const ElementScan* scan,
                                          FoundElements* found) {
    const std::vector<Bytes> keys{scan->key};
    ShardReader::ViewReader read = [&](storage::View* view, const ShardReader::Moment& at) {
        ViewSource source(*view, at.cleared_below, context->loan);
        mvcc::Workspace workspace(source, {.now_ms = at.now_ms});
        *found = scan_in(workspace, *scan);
        return source.failure();
    };
    co_return co_await reader->read_view(context, std::move(shard), &keys, std::move(read));
}

// ---- writing ----

Status check_element_write(const ElementWrite& write, const Limits& limits) {
    // As for HSET: a node holds one such element and a little more, and must fit into a record.
    constexpr std::size_t kElementBytesMax = 16U << 20U;
    constexpr std::size_t kSmallerPartBytesMax = 64U << 10U;
    if (write.elements.empty()) {
        return {Code::kInvalidArgument,
                "a hash or set needs at least one element; to remove all, delete the key"};
    }
    if (write.key.size() > mvcc::kCollectionKeyBytesMax) {
        return {Code::kTooLarge,
                "the key of a hash or set has at most " +
                    std::to_string(mvcc::kCollectionKeyBytesMax) + " bytes"};
    }
    const std::size_t limit = std::min(limits.value_bytes_max, kElementBytesMax);
    for (const auto& [name, value] : write.elements) {
        const std::size_t size = name.size() + value.size();
        if (std::max(name.size(), value.size()) > limit || size > limit + kSmallerPartBytesMax) {
            return {Code::kTooLarge,
                    "an element has " + std::to_string(size) + " bytes, at most " +
                        std::to_string(limit) +
                        " are allowed (limits.value_bytes_max, up to 16 MiB)"};
        }
    }
    return {};
}

// The caller discards the writes after an error.
Result<bool> write_in(mvcc::Workspace& workspace, const ElementWrite& write) {
    using collection::Event;
    using Header = mvcc::Workspace::Header;
    const bool adds = write.mode == ElementWrite::Mode::kAdd;
    const std::optional<mvcc::Record> old = workspace.find(write.key);
    if (adds && !old) {
        return false;
    }
    if (adds && old->kind != write.kind) {
        return Status(Code::kWrongType,
                      "the key holds a " + std::string(mvcc::kind_name(old->kind)) + ", not a " +
                          std::string(mvcc::kind_name(write.kind)) + "; nothing was done");
    }
    const Bytes old_header(adds ? old->value : ByteView());
    mvcc::WorkspacePages pages(workspace, write.key);
    collection::Table table(old_header, pages);
    for (std::size_t i = 0; i < write.elements.size() && workspace.keep_running(kStepsOfElement);
         ++i) {
        table.put(write.elements[i].name, write.elements[i].value);
    }
    const Event added = write.kind == mvcc::ValueKind::kHash ? Event::kHset : Event::kSadd;
    Bytes header = table.finish(adds ? added : Event::kRestore, /*keeps_events=*/false);
    if (workspace.is_too_large()) {
        return Status(Code::kTooLarge, "the request changes too much; divide it into several");
    }
    if (table.has_failed() || workspace.has_stopped()) {
        return damaged_collection_status();
    }
    workspace.put_header(
        write.key, write.kind, std::move(header), adds ? Header::kUpdates : Header::kReplaces);
    if (!adds && write.ttl_ms != 0) {
        workspace.apply({.kind = mvcc::OperationKind::kSetExpiry,
                         .expiry_mode = mvcc::ExpiryMode::kAfter,
                         .key = write.key,
                         .expires_at_ms = write.ttl_ms});
    }
    return true;
}

}  // namespace

async::Task<Result<std::optional<ElementPage>>> scan_elements(ShardReader* reader,
                                                              Writes* writes,
                                                              CallContext context,
                                                              KeyspaceHandle keyspace,
                                                              const ElementScan* scan) {
    const Inside inside = reader->core().enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    const ShardHandle shard = keyspace->shard_of(scan->key);
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    FoundElements found = std::optional<ElementPage>();
    auto on_replica = shard->is_far()
                          ? read_far(reader, scan_on_replica, &context, shard, scan, &found)
                          : scan_on_replica(reader, &context, shard, scan, &found);
    KVSTORE_CO_TRY(const bool is_here, co_await std::move(on_replica));
    if (!is_here) {
        LocalProgram program(reader->core(), context, scan->key, [&](mvcc::Workspace& workspace) {
            found = scan_in(workspace, *scan);
        });
        const Result<Bytes> ran =
            co_await run_across_shards(reader, writes, &program, keyspace, &program);
        KVSTORE_CO_TRY_OK(ran.status());
    }
    co_return found;
}

async::Task<Result<bool>> write_elements(ShardReader* reader,
                                         Writes* writes,
                                         CallContext context,
                                         KeyspaceHandle keyspace,
                                         const ElementWrite* write) {
    const Inside inside = reader->core().enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(check_element_write(*write, reader->core().limits()));
    if (context.request.is_set()) {
        co_return Status(Code::kInvalidArgument,
                         "a write of elements takes no request id; it is safe to repeat without");
    }
    Result<bool> is_done = false;
    LocalProgram program(reader->core(), context, write->key, [&](mvcc::Workspace& workspace) {
        is_done = write_in(workspace, *write);
        if (!is_done.ok()) {
            workspace.roll_back();
        }
    });
    const Result<Bytes> ran =
        co_await run_across_shards(reader, writes, &program, keyspace, &program);
    KVSTORE_CO_TRY_OK(ran.status());
    co_return is_done;
}

}  // namespace kvstore::kv
