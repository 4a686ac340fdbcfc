#include "mvcc/programs/field_expiry.h"

#include <optional>
#include <utility>
#include <vector>

#include "collection/list.h"
#include "collection/sorted_set.h"
#include "collection/stream.h"
#include "collection/table.h"
#include "mvcc/programs/field_timers.h"

namespace kvstore::mvcc {
namespace {

// A MOVE can take back its copy only while that is unchanged, and normally ends within this time.
bool is_new_copy(const Workspace& workspace, const Record& record) {
    constexpr std::uint64_t kAgeMsMax = 750;
    if (record.create_revision != record.mod_revision || workspace.age_ms(record) > kAgeMsMax) {
        return false;
    }
    const std::vector<collection::EventRun> events = collection::events_of(record.value);
    return events.size() == 1 && events.front().event == collection::Event::kRestore;
}

void delete_dropped_pages(Workspace& workspace, ByteView key, const Record& record) {
    WorkspacePages pages(workspace, key);
    Bytes header;
    if (record.kind == ValueKind::kSortedSet) {
        header = collection::SortedSet(record.value, pages).delete_dropped_pages();
    } else if (record.kind == ValueKind::kStream) {
        header = collection::Stream(record.value, pages).delete_dropped_pages();
    } else {
        header = collection::List(record.value, pages).delete_dropped_pages();
    }
    const bool has_failed = header.empty();
    if (!has_failed) {
        const collection::ElementLog unchanged;
        workspace.put_header(
            key, record.kind, std::move(header), Workspace::Header::kUpdates, &unchanged);
    }
    if ((has_failed || workspace.is_too_large()) && !workspace.has_stopped()) {
        workspace.roll_back();
    }
}

}  // namespace

void remove_due_fields(Workspace& workspace, ByteView key) {
    const std::optional<Record> record = workspace.find(key);
    const std::uint64_t deadline_ms = record ? timer_of(*record) : 0;
    if (deadline_ms == 0 || deadline_ms > workspace.date_ms()) {
        return;
    }
    if (record->kind != ValueKind::kHash) {
        delete_dropped_pages(workspace, key, *record);
        return;
    }
    if (is_new_copy(workspace, *record)) {
        return;
    }
    WorkspacePages pages(workspace, key);
    collection::Table hash(record->value, pages);
    workspace.prepare_write(key, hash);
    hash.hide_due(workspace.date_ms());
    const bool is_emptied = hash.must_be_deleted();
    if (is_emptied) {
        hash.abandon_pages();
    }
    const bool has_changed = is_emptied || hash.erase_due(kRemovedFieldsMax) > 0;
    Bytes header = hash.finish(collection::Event::kHexpired, /*keeps_events=*/false);
    if (has_changed && !hash.has_failed()) {
        // An emptied hash is stored first, so that subscribers get its event before `del`.
        workspace.put_header(
            key, ValueKind::kHash, std::move(header), Workspace::Header::kUpdates, hash.log());
        if (is_emptied) {
            workspace.apply({.kind = OperationKind::kDelete, .key = key});
        }
    }
    if ((hash.has_failed() || workspace.is_too_large()) && !workspace.has_stopped()) {
        workspace.roll_back();
    }
}

}  // namespace kvstore::mvcc
