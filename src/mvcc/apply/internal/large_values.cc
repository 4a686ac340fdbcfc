// How the RecordWriter stores large values, so that a small change costs little.
#include "base/assert.h"
#include "mvcc/apply/internal/record_writer.h"
#include "mvcc/edit.h"
#include "mvcc/internal/entries.h"

namespace kvstore::mvcc::internal {
namespace {

// A larger buffer is given back after its use.
constexpr std::size_t kKeptSplicedBytesMax = 256U << 10U;

}  // namespace

// All records of a chain have one kind, so a reader that skips strings needs none of them as a base.
bool RecordWriter::can_patch(const Found& old, ValueKind kind) const {
    return is_large(old.record.value) && old.present && old.record.kind == kind &&
           state_.level >= kPatchLevel;
}

bool RecordWriter::put_spliced(ByteView key,
                               const Found& old,
                               const Record& record,
                               storage::Splices splices,
                               Change::Cause cause) {
    const ByteView before = old.record.value;
    if (!can_patch(old, record.kind) || kept_ != nullptr ||
        must_defer(record, overwritten_bytes_ + (is_own(old) ? before.size() : 0))) {
        return false;
    }
    const std::size_t size = storage::size_after(before.size(), splices);
    if (size < large_bytes_min_ || !storage::are_small(splices, size)) {
        return false;
    }
    const Patch patch{.splices = splices,
                      .is_in_place = can_patch_in_place(key, old, record, splices)};
    Record whole = record;
    if (patch.is_in_place) {
        whole.value = ByteView(before.data(), size);  // NOLINT(*-data-usage): the row has room
    } else {
        storage::copy_spliced(before, splices, spliced_);
        whole.value = spliced_;
    }
    store(key, old, whole, cause, &patch);
    if (spliced_.capacity() > kKeptSplicedBytesMax) {
        Bytes().swap(spliced_);
    }
    return true;
}

bool RecordWriter::can_patch_in_place(ByteView key,
                                      const Found& old,
                                      Record record,
                                      storage::Splices splices) const {
    // These look at the new value before the row is written.
    const bool needs_new_value = record.kind != ValueKind::kString || is_observed() ||
                                 keeps_tables() || !ledger_.links.empty();
    if ((needs_new_value && !splices.empty()) ||
        !storage::keeps_offsets(splices, old.record.value.size())) {
        return false;
    }
    fill_in(old, changed_ ? state_.revision : state_.revision.next(), record);
    return RecordHead(record).bytes().size() + old.record.value.size() == old.stored.size() &&
           engine_.can_patch(key, storage::size_after(old.stored.size(), splices));
}

void RecordWriter::file_large_put(const storage::history::Entry& entry,
                                  const Found& old,
                                  ValueKind kind,
                                  const Patch* patch) {
    const ByteView before = old.record.value;
    if (patch != nullptr) {
        history_.append_patch(entry, before.size(), patch->splices);
    } else if (can_patch(old, kind) && storage::find_splices(before, entry.tail, found_splices_)) {
        history_.append_patch(entry, before.size(), found_splices_);
    } else {
        history_.append_large(entry);
    }
}

void RecordWriter::write_large_row(
    ByteView key, const Found& old, ByteView head, ByteView value, const Patch* patch) {
    if (patch != nullptr && patch->is_in_place) {
        engine_.patch(key, head, patch->splices);
    } else {
        engine_.replace(key, head, value);
    }
    // A batch of programs often changes the value again. A split counts each change of the digest
    // for the half of its key, so it needs the hash now.
    if (patch != nullptr && is_merging_ && state_.announcement == 0) {
        large_hashes_.postpone(key);
    } else {
        state_.digest += new_hash(old, head, value);
    }
}

std::uint64_t RecordWriter::new_hash(const Found& old, ByteView head, ByteView value) {
    return is_large(value) ? large_hashes_.of_new(old.key_hash, head, value)
                           : entry_hash(old.key_hash, head, value);
}

Status RecordWriter::finish_operations() {
    end_merging();
    cold_rows_.clear();
    if (!large_hashes_.has_postponed()) {
        return {};
    }
    for (const Bytes& key : large_hashes_.take_postponed()) {
        Found found;
        KVSTORE_TRY_OK(look_up(key, found));
        if (!found.exists) {
            return corruption("the engine has lost the record of key", key);
        }
        const ByteView value = found.record.value;
        state_.digest += new_hash(found, {found.stored.begin(), value.begin()}, value);
    }
    return {};
}

}  // namespace kvstore::mvcc::internal
