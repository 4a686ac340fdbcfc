#include "redis/commands/collections/payloads.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>
#include <variant>
#include <vector>

#include "collection/element_size.h"
#include "collection/stream_transfer.h"
#include "rdb/payload_writer.h"
#include "rdb/stream_writer.h"
#include "redis/program_run.h"
#include "redis/programs/collection_call.h"

namespace kvstore::redis {
namespace {

constexpr auto kPayloadTypes = std::to_array<std::pair<mvcc::ValueKind, rdb::Type>>({
    {mvcc::ValueKind::kHash, rdb::Type::kHash},
    {mvcc::ValueKind::kSet, rdb::Type::kSet},
    {mvcc::ValueKind::kSortedSet, rdb::Type::kSortedSet},
    {mvcc::ValueKind::kList, rdb::Type::kList},
    {mvcc::ValueKind::kStream, rdb::Type::kStream},
});
using PayloadType = decltype(kPayloadTypes)::value_type;

// ---- DUMP ----

rdb::StreamId dumped_id(collection::StreamId id) {
    return {.ms = id.ms, .sequence = id.sequence};
}

Bytes dump_elements(CollectionCall& call, OpenKey& key) {
    rdb::CollectionWriter writer(
        std::ranges::find(kPayloadTypes, key.kind(), &PayloadType::first)->second);
    const auto add = [&](const rdb::Element& element) {
        writer.add(element);
        return call.keep_running(writer.size());
    };
    const collection::Range all{.count = key->size()};
    if (key.kind() == mvcc::ValueKind::kList) {
        OpenList(key)->visit(all, collection::Direction::kForward, [&](ByteView element) {
            return add({.value = element});
        });
    } else if (key.kind() == mvcc::ValueKind::kSortedSet) {
        // Redis loads a large one faster from the highest score down.
        OpenSortedSet(key)->visit(
            all, collection::Direction::kBackward, [&](collection::Scored one) {
                return add({.name = one.member, .score = one.score});
            });
    } else {
        const bool is_hash = key.kind() == mvcc::ValueKind::kHash;
        OpenTable(key)->visit([&](collection::Element element) {
            const auto deadline_ms =
                static_cast<std::int64_t>(is_hash ? OpenTable(key)->deadline_of(element.name) : 0);
            return add(
                {.name = element.name,
                 .value = element.value,
                 .expires_at_ms = deadline_ms != 0 ? std::optional(deadline_ms) : std::nullopt});
        });
    }
    return std::move(writer).finish();
}

// It leaves out the time of a consumer's last success, with which Redis 7.0 refuses the payload.
void dump_stream_item(rdb::StreamWriter& writer, const collection::StreamItem& item) {
    if (const auto* const entry = std::get_if<collection::StreamEntry>(&item.part)) {
        writer.add_entry(dumped_id(entry->id),
                         std::vector<ByteView>(entry->fields.begin(), entry->fields.end()));
    } else if (const auto* const position = std::get_if<collection::GroupPosition>(&item.part)) {
        writer.add_group({.name = item.group,
                          .last_delivered_id = dumped_id(position->last_delivered_id),
                          .entries_read = position->entries_read});
    } else if (const auto* const consumer = std::get_if<collection::Consumer>(&item.part)) {
        writer.add_consumer({.name = consumer->name,
                             .seen_at_ms = static_cast<std::int64_t>(consumer->seen_at_ms)});
    } else if (const auto* const pending = std::get_if<collection::PendingEntry>(&item.part)) {
        writer.add_pending({.id = dumped_id(pending->id),
                            .consumer = pending->consumer,
                            .delivered_at_ms = static_cast<std::int64_t>(pending->delivered_at_ms),
                            .delivery_count = pending->delivery_count});
    }
}

Bytes dump_stream(CollectionCall& call, collection::Stream& stream) {
    rdb::StreamWriter writer;
    static_cast<void>(scan_items(stream, /*cursor=*/{}, [&](const collection::StreamItem& item) {
        dump_stream_item(writer, item);
        return call.keep_running(writer.size());
    }));
    const collection::StreamInfo& info = stream.info();
    return std::move(writer).finish({.last_id = dumped_id(info.last_id),
                                     .max_deleted_id = dumped_id(info.max_deleted_id),
                                     .entries_added = info.entries_added});
}

// ---- RESTORE ----

collection::StreamId restored_id(rdb::StreamId id) {
    return {.ms = id.ms, .sequence = id.sequence};
}

std::uint64_t restored_time(std::int64_t time_ms) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(time_ms, 0));
}

// Adds the items of a payload to an empty collection.
class PayloadRestorer {
public:
    PayloadRestorer(KeyCall& call, CollectionCall& collections, OpenKey& key)
        : collections_(collections),
          workspace_(call.program()->workspace()),
          key_(key),
          value_bytes_max_(call.access().limits().value_bytes_max) {}

    // An error counts only if the call is still OK.
    Status run(rdb::PayloadReader& reader) {
        for (bool is_first = true; collections_.keep_running(); is_first = false) {
            KVSTORE_TRY(const rdb::Item* const item, reader.next_item());
            if (item == nullptr) {
                return is_first ? bad_payload() : Status();
            }
            const auto* const element = std::get_if<rdb::Element>(item);
            KVSTORE_TRY_OK(
                count(element != nullptr ? element->name.size() + element->value.size() : 0));
            KVSTORE_TRY(
                const bool is_new,
                key_.kind() == mvcc::ValueKind::kStream ? add_to_stream(*item) : add(*element));
            if (!is_new) {
                return bad_payload();
            }
        }
        return {};
    }

private:
    static Status bad_payload() { return {Code::kCorruption, "it is empty, or has a duplicate"}; }

    // A few bytes of a payload can stand for very many.
    Status count(std::size_t bytes) {
        constexpr std::size_t kRestoredBytesMax = 256U << 20U;
        constexpr std::size_t kItemBytes = 16;
        constexpr std::size_t kBytesPerStep = 32;
        workspace_.keep_running(bytes / kBytesPerStep);
        bytes_ += bytes + kItemBytes;
        if (bytes_ <= kRestoredBytesMax) {
            return {};
        }
        return {Code::kTooLarge,
                "the payload expands to more than " + std::to_string(kRestoredBytesMax) +
                    " bytes; copy such a key with `kvstore import-redis`"};
    }

    // These two return false for a duplicate.

    Result<bool> add(const rdb::Element& element) {
        using collection::Table;
        KVSTORE_TRY_OK(collection::check_element_size(std::to_array({element.name, element.value}),
                                                      value_bytes_max_));
        if (key_.kind() == mvcc::ValueKind::kList) {
            OpenList(key_)->insert(key_->size(), element.value);
            return true;
        }
        if (key_.kind() == mvcc::ValueKind::kSortedSet) {
            return OpenSortedSet(key_)->put({.member = element.name, .score = element.score});
        }
        if (!element.expires_at_ms) {
            return OpenTable(key_)->put(element.name, element.value);
        }
        if (element.name.size() > Table::kExpiringNameBytesMax) {
            return Status(Code::kTooLarge,
                          "the name of a field with a TTL has at most " +
                              std::to_string(Table::kExpiringNameBytesMax) + " bytes");
        }
        const std::uint64_t deadline_ms =
            std::min(restored_time(*element.expires_at_ms), Table::kDeadlineMsMax);
        return deadline_ms <= collections_.now_ms() ||
               OpenTable(key_)->put(element.name, element.value, deadline_ms);
    }

    Result<bool> add_to_stream(const rdb::Item& item) {
        if (const auto* const entry = std::get_if<rdb::StreamEntry>(&item)) {
            field_count_ = entry->field_count;
            item_.part = collection::StreamEntry{.id = restored_id(entry->id)};
            return true;
        }
        if (const auto* const field = std::get_if<rdb::Element>(&item)) {
            std::vector<Bytes>& fields = std::get<collection::StreamEntry>(item_.part).fields;
            KVSTORE_TRY_OK(count(2 * sizeof(Bytes)));
            fields.emplace_back(field->name);
            fields.emplace_back(field->value);
            if (fields.size() / 2 < field_count_) {
                return true;
            }
            KVSTORE_TRY_OK(collection::check_element_size(
                std::vector<ByteView>(fields.begin(), fields.end()), value_bytes_max_));
            bytes_ -= fields.size() * sizeof(Bytes);
        } else if (const auto* const info = std::get_if<rdb::StreamInfo>(&item)) {
            item_.part = collection::StreamInfo{.last_id = restored_id(info->last_id),
                                                .max_deleted_id = restored_id(info->max_deleted_id),
                                                .entries_added = info->entries_added};
        } else if (const auto* const group = std::get_if<rdb::Group>(&item)) {
            item_ = {.group = Bytes(group->name),
                     .part = collection::GroupPosition{
                         .last_delivered_id = restored_id(group->last_delivered_id),
                         .entries_read = group->entries_read}};
        } else if (const auto* const consumer = std::get_if<rdb::Consumer>(&item)) {
            const std::int64_t active_at_ms = consumer->active_at_ms.value_or(consumer->seen_at_ms);
            item_.part = collection::Consumer{
                .name = Bytes(consumer->name),
                .seen_at_ms = restored_time(consumer->seen_at_ms),
                .active_at_ms =
                    active_at_ms < 0 ? std::nullopt : std::optional(restored_time(active_at_ms))};
        } else if (const auto* const pending = std::get_if<rdb::PendingEntry>(&item)) {
            item_.part = collection::PendingEntry{
                .id = restored_id(pending->id),
                .consumer = Bytes(pending->consumer),
                .delivered_at_ms = restored_time(pending->delivered_at_ms),
                .delivery_count = std::min(pending->delivery_count, collection::kStreamCountMax)};
        } else {
            return true;  // the state of XADD IDMP, which this server does not have
        }
        KVSTORE_TRY_OK(count(item_.is_of_group() ? size_of(item_) - sizeof(item_) : 0));
        return restore_item(*OpenStream(key_), item_);
    }

    CollectionCall& collections_;
    mvcc::Workspace& workspace_;
    OpenKey& key_;
    const std::size_t value_bytes_max_;
    std::size_t bytes_ = 0;
    collection::StreamItem item_;    // keeps the name of the current group
    std::uint64_t field_count_ = 0;  // of the current entry
};

}  // namespace

Outcome dump_collection(KeyCall& call, const mvcc::Record& record) {
    CollectionCall collections(call);
    OpenKey& key = collections.open_found(call[1], record);
    if (key.kind() == mvcc::ValueKind::kStream) {
        call.reply().bulk(dump_stream(collections, *OpenStream(key)));
    } else if (key->size() > 0) {
        call.reply().bulk(dump_elements(collections, key));
    } else {
        call.reply().null();  // all fields of the hash have expired
    }
    return collections.end();
}

Outcome restore_collection(KeyCall& call, rdb::PayloadReader& reader, const RestoredKey& restored) {
    ProgramRun& program = *call.program();
    CollectionCall collections(call);
    const mvcc::ValueKind kind =
        std::ranges::find(kPayloadTypes, reader.type(), &PayloadType::second)->first;
    OpenKey& key = collections.open(call[1], Use::kReplace, {kind});
    if (collections.is_ok() && !restored.replaces && program.workspace().find(call[1])) {
        collections.fail(kBusyKey);
    }
    const Status added = PayloadRestorer(call, collections, key).run(reader);
    if (!added.ok() && collections.is_ok()) {
        program.fail(restore_error_text(added));
    }
    collections.store(key, collection::Event::kRestore);
    if (restored.expiry && collections.is_ok()) {
        program.workspace().amend_expiry(*restored.expiry);
    }
    call.reply().ok();
    return collections.end();
}

std::string restore_error_text(const Status& why) {
    const bool is_malformed =
        why.code() == Code::kCorruption || why.code() == Code::kInvalidArgument;
    return "ERR Bad data format" + (is_malformed ? "" : ": " + std::string(why.message()));
}

}  // namespace kvstore::redis
