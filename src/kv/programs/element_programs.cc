#include "kv/programs/element_programs.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "base/clean_text.h"
#include "base/decimal/double_text.h"
#include "base/parse.h"
#include "collection/element_size.h"
#include "collection/list.h"
#include "collection/scan_cursor.h"
#include "collection/sorted_set.h"
#include "collection/stream_transfer.h"
#include "collection/table.h"
#include "kv/programs/across_shards.h"
#include "kv/programs/view_source.h"
#include "kv/shard/local_read.h"
#include "mvcc/float_text.h"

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
    void on_reply(ByteView /*reply*/, Bytes& /*buffer*/) override {}
    void on_program_failed(const Status& /*why*/) override {}

private:
    CoreContext& core_;
    ByteView key_;
    Callback<void(mvcc::Workspace&)> work_;
};

// Requires: the caller is inside the core's gate. Errors: as Programs::run_across().
async::Task<Status> run_local(ShardClient* reader,
                              Reads* reads,
                              Writes* writes,
                              KeyspaceHandle keyspace,
                              LocalProgram* program) {
    QueuedProgram queued{.keyspace = std::move(keyspace),
                         .runner = program,
                         .call = program,
                         .keys = program->named_keys(),
                         .reply = async::OneShot<Result<Bytes>>(reader->core().env().scheduler)};
    CrossShardQueue queue{.programs = {&queued}};
    ContendedKeys contended;
    co_await run_across_shards(reader, reads, writes, &queue, &contended);
    const Result<Bytes> reply = co_await queued.reply;
    co_return reply.status();
}

Status damaged_collection_status() {
    return {Code::kCorruption,
            "a page of the collection is missing or damaged; nothing was done. Run `kvstore "
            "verify-data`, and delete or restore the key"};
}

// ---- reading ----

using FoundElements = Result<std::optional<ElementPage>>;

// Collects elements until the page is full.
struct PageFiller {
    void add(ByteView name, ByteView value) {
        bytes += name.size() + value.size();
        page.elements.push_back({.name = Bytes(name), .value = Bytes(value)});
    }
    [[nodiscard]] bool has_room() const {
        return page.elements.size() + page.stream_items.size() < limit && bytes < bytes_max;
    }

    // These return false if the collection has failed.
    template <typename Structure, typename Visitor>
    bool fill_by_scan(Structure& collection, Visitor visitor) {
        page.length = collection.size();
        const collection::ScanCursor from(numeric_cursor(), collection.seed());
        limit = from.step_size(limit);
        bytes_max = from.step_size(bytes_max);
        std::uint64_t cursor = from.position();
        // One at a time, since any element may fill the page.
        do {
            cursor = collection.scan(cursor, /*count=*/1, visitor);
        } while (cursor != 0 && has_room());
        page.cursor = cursor != 0 ? std::to_string(from.encode(cursor)) : "";
        return !collection.has_failed();
    }
    bool fill(collection::Table table, std::uint64_t date_ms) {
        table.hide_due(date_ms);
        return fill_by_scan(table, [&](collection::Element element) {
            add(element.name, element.value);
            page.elements.back().ttl_ms =
                std::max(table.deadline_of(element.name), date_ms) - date_ms;
        });
    }
    bool fill(collection::SortedSet set) {
        return fill_by_scan(set, [this](collection::Scored element) {
            DoubleText room;
            add(element.member, format_double(element.score, room));
        });
    }
    bool fill(collection::List list) {
        page.length = list.size();
        const std::uint64_t first = std::min(numeric_cursor(), page.length);
        list.visit({.first = first, .count = page.length - first},
                   collection::Direction::kForward,
                   [this](ByteView element) {
                       add({}, element);
                       return has_room();
                   });
        const std::uint64_t next = first + page.elements.size();
        page.cursor = next < page.length ? std::to_string(next) : "";
        return !list.has_failed();
    }
    bool fill(collection::Stream stream) {
        page.length = stream.size();
        const std::optional<Bytes> cursor = base64_decode(scan.cursor == "0" ? "" : scan.cursor);
        const std::optional<Bytes> next =
            scan_items(stream, cursor.value_or(""), [this](collection::StreamItem item) {
                bytes += size_of(item);
                page.stream_items.push_back(std::move(item));
                return has_room();
            });
        has_valid_cursor = cursor && next;
        page.cursor = base64url_encode(next.value_or(""));
        return !stream.has_failed();
    }
    bool fill(mvcc::ValueKind kind,
              ByteView header,
              collection::Pages& pages,
              std::uint64_t date_ms) {
        page.kind = kind;
        switch (kind) {
            case mvcc::ValueKind::kList: return fill(collection::List(header, pages));
            case mvcc::ValueKind::kSortedSet: return fill(collection::SortedSet(header, pages));
            case mvcc::ValueKind::kStream: return fill(collection::Stream(header, pages));
            default: return fill(collection::Table(header, pages), date_ms);
        }
    }
    std::uint64_t numeric_cursor() {
        const std::optional<std::int64_t> cursor =
            scan.cursor.empty() ? 0 : parse_int64(scan.cursor);
        has_valid_cursor = cursor && *cursor >= 0;
        return has_valid_cursor ? static_cast<std::uint64_t>(*cursor) : 0;
    }

    const ElementScan& scan;
    std::size_t limit = scan.limit;
    std::size_t bytes_max = scan.bytes_max;
    ElementPage page{};
    std::size_t bytes = 0;
    bool has_valid_cursor = true;
};

FoundElements scan_in(mvcc::Workspace& workspace, const ElementScan& scan) {
    const std::optional<mvcc::Record> record = workspace.find(scan.key);
    if (!record) {
        return std::optional<ElementPage>();
    }
    if (!mvcc::is_collection(record->kind)) {
        return Status(Code::kWrongType,
                      "the key holds a string, not a collection; read it with GET /v1/keys/{key}");
    }
    const Bytes header(record->value);
    mvcc::WorkspacePages pages(workspace, scan.key);
    PageFiller filler{.scan = scan};
    const bool is_read = filler.fill(record->kind, header, pages, workspace.date_ms());
    if (!filler.has_valid_cursor) {
        return Status(Code::kInvalidArgument,
                      "'cursor' is not from a page of this " +
                          std::string(mvcc::kind_name(record->kind)) + "; start again without it");
    }
    if (!is_read) {
        return damaged_collection_status();
    }
    KVSTORE_TRY_OK(workspace.source().make_room(filler.bytes));
    return std::optional(std::move(filler.page));
}

struct ScanElements {
    using Response = std::optional<FoundElements>;
    static constexpr bool kIsLocalOnly = true;

    async::Task<Status> run(LocalRead* here, Response* found) const {
        const std::vector<Bytes> keys{scan->key};
        LocalRead::ViewReader read = [&](storage::View* view, const mvcc::RecordReader& at) {
            ViewSource source(*view, at.cleared_below, here->context().loan);
            mvcc::Workspace workspace(source, {.now_ms = at.now_ms, .ahead_ms = at.ahead_ms});
            found->emplace(scan_in(workspace, *scan));
            return source.failure();
        };
        co_return co_await here->read_view(&keys, std::move(read));
    }

    const ElementScan* scan = nullptr;
};

// ---- writing ----

Status check_element_write(const ElementWrite& write, const Limits& limits) {
    if (write.elements.empty() && write.stream_items.empty()) {
        return {Code::kInvalidArgument,
                "a collection needs at least one element; to remove all, delete the key"};
    }
    if (write.key.size() > mvcc::kCollectionKeyBytesMax) {
        return {Code::kTooLarge,
                "the key of a collection has at most " +
                    std::to_string(mvcc::kCollectionKeyBytesMax) + " bytes"};
    }
    for (const collection::StreamItem& item : write.stream_items) {
        if (const auto* const entry = std::get_if<collection::StreamEntry>(&item.part)) {
            const std::vector<ByteView> fields(entry->fields.begin(), entry->fields.end());
            KVSTORE_TRY_OK(collection::check_element_size(fields, limits.value_bytes_max));
        }
    }
    for (const auto& [name, value, ttl_ms] : write.elements) {
        if (ttl_ms != 0 && name.size() > collection::Table::kExpiringNameBytesMax) {
            return {Code::kTooLarge,
                    "the name of a field with a TTL has at most " +
                        std::to_string(collection::Table::kExpiringNameBytesMax) + " bytes"};
        }
        KVSTORE_TRY_OK(collection::check_element_size(std::to_array<ByteView>({name, value}),
                                                      limits.value_bytes_max));
        if (write.kind == mvcc::ValueKind::kSortedSet && !mvcc::parse_double(value)) {
            constexpr std::size_t kQuotedBytesMax = 40;
            return {Code::kInvalidArgument,
                    "the score '" + clean_text(value.substr(0, kQuotedBytesMax)) +
                        "' is not a number; write one such as 1.5 or -inf"};
        }
    }
    return {};
}

// These add the element at `index` of `write`, and return the event for that.

collection::Event put_element(collection::Table& table,
                              const ElementWrite& write,
                              std::size_t index,
                              std::uint64_t date_ms) {
    const auto& [name, value, ttl_ms] = write.elements[index];
    table.put(name,
              value,
              ttl_ms != 0 ? std::min(date_ms + ttl_ms, collection::Table::kDeadlineMsMax) : 0);
    return write.kind == mvcc::ValueKind::kHash ? collection::Event::kHset
                                                : collection::Event::kSadd;
}

collection::Event put_element(collection::SortedSet& set,
                              const ElementWrite& write,
                              std::size_t index,
                              std::uint64_t /*date_ms*/) {
    const OwnedElement& element = write.elements[index];
    set.put({.member = element.name, .score = mvcc::parse_double(element.value).value_or(0)});
    return collection::Event::kZadd;
}

collection::Event put_element(collection::List& list,
                              const ElementWrite& write,
                              std::size_t index,
                              std::uint64_t /*date_ms*/) {
    const std::uint64_t rank = write.offset + index;
    const ByteView element = write.elements[index].value;
    rank < list.size() ? list.replace(rank, element) : list.insert(rank, element);
    return collection::Event::kRpush;
}

struct WrittenElements {
    Bytes header;  // empty if the collection has failed
    std::optional<collection::ElementLog> log;
};

WrittenElements finish_elements(collection::Collection& collection, collection::Event event) {
    const collection::ElementLog* const log = collection.log();
    return {.header = collection.finish(event, /*keeps_events=*/false),
            .log = log != nullptr ? std::optional(*log) : std::nullopt};
}

template <typename Structure>
WrittenElements put_elements(mvcc::Workspace& workspace,
                             const ElementWrite& write,
                             ByteView header) {
    mvcc::WorkspacePages pages(workspace, write.key);
    Structure collection(header, pages, workspace.node_sizes(write.key, write.kind));
    workspace.prepare_write(write.key, collection);
    auto event = collection::Event::kNone;
    for (std::size_t i = 0; i < write.elements.size() && workspace.keep_running(kStepsOfElement);
         ++i) {
        event = put_element(collection, write, i, workspace.date_ms());
    }
    return finish_elements(collection, header.empty() ? collection::Event::kRestore : event);
}

// Errors: an item does not suit the stream.
Result<WrittenElements> put_stream_items(mvcc::Workspace& workspace,
                                         const ElementWrite& write,
                                         ByteView header) {
    mvcc::WorkspacePages pages(workspace, write.key);
    collection::Stream stream(header, pages);
    workspace.prepare_write(write.key, stream);
    for (std::size_t i = 0;
         i < write.stream_items.size() && workspace.keep_running(kStepsOfElement);
         ++i) {
        const Status restored = restore_item(stream, write.stream_items[i]).status();
        if (!restored.ok() && !stream.has_failed()) {
            return restored.with_context("items[" + std::to_string(i) + "]");
        }
    }
    return finish_elements(stream,
                           header.empty() ? collection::Event::kRestore : collection::Event::kXadd);
}

Result<WrittenElements> header_with_elements(mvcc::Workspace& workspace,
                                             const ElementWrite& write,
                                             ByteView header) {
    switch (write.kind) {
        case mvcc::ValueKind::kStream: return put_stream_items(workspace, write, header);
        case mvcc::ValueKind::kList:
            return put_elements<collection::List>(workspace, write, header);
        case mvcc::ValueKind::kSortedSet:
            return put_elements<collection::SortedSet>(workspace, write, header);
        default: return put_elements<collection::Table>(workspace, write, header);
    }
}

// The caller discards the writes after an error.
Result<bool> write_in(mvcc::Workspace& workspace, const ElementWrite& write) {
    using Header = mvcc::Workspace::Header;
    const bool adds = write.mode == ElementWrite::Mode::kAdd;
    const std::optional<mvcc::Record> old = workspace.find(write.key);
    if (adds && !old) {
        return false;
    }
    if (write.mode == ElementWrite::Mode::kCreate && old) {
        return Status(Code::kConflict, "the key exists; nothing was changed");
    }
    if (adds && old->kind != write.kind) {
        return Status(Code::kWrongType,
                      "the key holds a " + std::string(mvcc::kind_name(old->kind)) + ", not a " +
                          std::string(mvcc::kind_name(write.kind)) + "; nothing was done");
    }
    const ByteView old_header = adds ? old->value : ByteView();
    if (const std::uint64_t length = collection::length_of(old_header); write.offset > length) {
        return Status(Code::kInvalidArgument,
                      "'offset' is " + std::to_string(write.offset) + ", but the list has only " +
                          std::to_string(length) + " elements; write the earlier ones first");
    }
    KVSTORE_TRY(WrittenElements written, header_with_elements(workspace, write, old_header));
    if (workspace.is_too_large()) {
        return Status(Code::kTooLarge, "the request changes too much; divide it into several");
    }
    if (written.header.empty() || workspace.has_stopped()) {
        return damaged_collection_status();
    }
    workspace.put_header(write.key,
                         write.kind,
                         std::move(written.header),
                         adds ? Header::kUpdates : Header::kReplaces,
                         written.log ? &*written.log : nullptr);
    if (!adds && write.ttl_ms != 0) {
        workspace.apply({.kind = mvcc::OperationKind::kSetExpiry,
                         .expiry_mode = mvcc::ExpiryMode::kAfter,
                         .key = write.key,
                         .expires_at_ms = write.ttl_ms});
    }
    return true;
}

}  // namespace

async::Task<Result<std::optional<ElementPage>>> scan_elements(ShardClient* reader,
                                                              Reads* reads,
                                                              Writes* writes,
                                                              CallContext context,
                                                              KeyspaceHandle keyspace,
                                                              const ElementScan* scan) {
    const Inside inside = reader->core().enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    const ShardHandle shard = keyspace->shard_of(scan->key);
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    const ScanElements request{scan};
    auto local = co_await reader->read(context, shard, request);
    if (local.status().code() != Code::kMoved) {
        KVSTORE_CO_TRY(ScanElements::Response page, std::move(local));
        if (page) {
            co_return *std::move(page);
        }
    }
    FoundElements found = std::optional<ElementPage>();
    LocalProgram program(reader->core(), context, scan->key, [&](mvcc::Workspace& workspace) {
        found = scan_in(workspace, *scan);
    });
    KVSTORE_CO_TRY_OK(co_await run_local(reader, reads, writes, keyspace, &program));
    co_return found;
}

async::Task<Result<bool>> write_elements(ShardClient* reader,
                                         Reads* reads,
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
    KVSTORE_CO_TRY_OK(co_await run_local(reader, reads, writes, keyspace, &program));
    co_return is_done;
}

async::Task<Result<bool>> repack_hash(
    ShardClient* reader, Reads* reads, Writes* writes, KeyspaceHandle keyspace, Bytes key) {
    const Inside inside = reader->core().enter();
    KVSTORE_CO_TRY_OK(inside.status());
    bool is_repacked = false;
    LocalProgram program(reader->core(), CallContext(), key, [&](mvcc::Workspace& workspace) {
        is_repacked = workspace.repack_hash(key);
    });
    KVSTORE_CO_TRY_OK(co_await run_local(reader, reads, writes, keyspace, &program));
    co_return is_repacked;
}

}  // namespace kvstore::kv
