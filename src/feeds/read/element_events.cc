// The records of a key come before its put. A large command may merge puts and drop deletes, so
// several records can share a put, or have none.
#include "feeds/read/element_events.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "feeds/read/element_json.h"
#include "feeds/read/element_states.h"
#include "feeds/read/key_states.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

Status unreadable_elements_status() {
    return {Code::kCorruption, "the history has an unreadable change of a collection"};
}

bool begins_with_reset(ByteView record) {
    return record.size() > 1 && static_cast<collection::ElementChange::Action>(record[1]) ==
                                    collection::ElementChange::Action::kReset;
}

Event event_of(Event::Type type, const kv::WatchEvent& change) {
    return {.type = type,
            .shard = change.shard,
            .key = change.key,
            .end = change.end,
            .record = change.record};
}

// A revision becomes JSON in one turn. Whole collections are read in pieces instead.
bool has_too_many_elements(std::span<const kv::WatchEvent> changes) {
    constexpr std::size_t kElementsMax = 250'000;
    std::size_t count = 0;
    for (const kv::WatchEvent& change : changes) {
        const bool has_records = change.kind == mvcc::Change::Kind::kElements;
        for (Decoder records(has_records ? change.record.value : ByteView());
             records.ok() && !records.at_end();) {
            ByteView log = records.length_prefixed();
            log.remove_prefix(std::min<std::size_t>(log.size(), 1));
            while (!log.empty() && count <= kElementsMax && collection::take_change(log)) {
                ++count;
            }
        }
    }
    return count > kElementsMax;
}

class RevisionReader {
public:
    explicit RevisionReader(std::uint64_t now_ms) : now_ms_(now_ms) {}

    // Treats the revision as if it had no records.
    void ignore_records() { lacks_records_ = true; }

    Status add(const kv::WatchEvent& change) {
        using enum mvcc::Change::Kind;
        switch (change.kind) {
            case kElements: return lacks_records_ ? Status() : add_records(change);
            case kStamp: add_stamp(change); return {};
            // The records were left out too.
            case kStampsOmitted: lacks_records_ = true; return {};
            // The records are those of the put that follows.
            case kExpire:
                keys_[change.key].replaced.reset();
                emit(event_of(Event::Type::kExpire, change));
                return {};
            case kClear:
                KVSTORE_TRY_OK(end_keys());
                keys_.clear();
                emit(event_of(Event::Type::kClear, change));
                return {};
            case kPut:
            case kDelete: return add_write(change);
            default: return {};
        }
    }

    Result<RevisionEvents> finish() {
        KVSTORE_TRY_OK(end_keys());
        for (auto& [name, key] : keys_) {
            if (key.replaced) {
                made_.replaced.push_back(*std::move(key.replaced));
            }
        }
        return std::move(made_);
    }

private:
    struct Key {
        std::vector<ByteView> records;  // that have no event yet
        Event passed;                   // for a state that has no put in the history
        std::optional<Event> replaced;  // set while the reader does not know the elements
    };

    void emit(Event event) {
        event.part = made_.events.size();
        made_.events.push_back(std::move(event));
    }

    void emit(Event event, ChangeList& changes, bool is_incomplete) {
        event.items = changes.take();
        event.is_incomplete = is_incomplete;
        emit(std::move(event));
    }

    // Emits `event` first if the list is full.
    void append(const Event& event, ChangeList& changes, const collection::ElementChange& change) {
        if (changes.is_full()) {
            emit(event, changes, /*is_incomplete=*/true);
        }
        changes.add(change);
    }

    Status add_records(const kv::WatchEvent& change) {
        Key& key = keys_[change.key];
        key.passed = event_of(Event::Type::kPut, change);
        key.passed.record.value = {};
        Decoder records(change.record.value);
        while (records.ok() && !records.at_end()) {
            key.records.push_back(records.length_prefixed());
        }
        return records.ok() ? Status() : unreadable_elements_status();
    }

    void add_stamp(const kv::WatchEvent& row) {
        const auto stored = mvcc::decode_stamp(row.record.value, row.record.mod_revision);
        if (!stored || stored->is_renewed()) {
            return;
        }
        for (auto at = made_.events.rbegin();
             at != made_.events.rend() && at->key == row.key && !at->stamp;
             ++at) {
            at->stamp = stored->stamp;
        }
        if (const auto key = keys_.find(row.key); key != keys_.end() && key->second.replaced) {
            key->second.replaced->stamp = stored->stamp;
        }
    }

    Status add_write(const kv::WatchEvent& change) {
        const bool is_put = change.kind == mvcc::Change::Kind::kPut;
        if (is_put && mvcc::is_collection(change.record.kind)) {
            return add_collection(change);
        }
        if (const auto key = keys_.find(change.key); key != keys_.end()) {
            KVSTORE_TRY_OK(emit_records(key->second, /*put=*/nullptr));
            keys_.erase(key);
        }
        emit(event_of(is_put ? Event::Type::kPut : Event::Type::kDelete, change));
        return {};
    }

    Status add_collection(const kv::WatchEvent& change) {
        Key& key = keys_[change.key];
        const Event put = event_of(Event::Type::kPut, change);
        // A key can expire between a transaction's prepare and its commit.
        const bool lacks_start = change.record.version_count == 1 &&
                                 std::ranges::none_of(key.records, begins_with_reset);
        const bool keeps_elements = change.cause == mvcc::Change::Cause::kSetExpiry;
        if (lacks_start || lacks_records_ || (key.records.empty() && !keeps_elements)) {
            key.records.assign(1, ByteView());
        }
        ChangeList changes(change.record.kind, now_ms_);
        if (key.records.empty() && !key.replaced) {
            emit(put, changes, /*is_incomplete=*/false);
            return {};
        }
        KVSTORE_TRY_OK(emit_records(key, &put));
        if (!key.replaced) {
            return {};
        }
        key.replaced = put;
        if (mvcc::pages_id_of(change.record) != 0) {
            return {};
        }
        key.replaced.reset();
        const mvcc::WholeCollection none;
        WholePages pages(none);
        changes.add({});
        const bool is_read = collection::visit_elements(
            type_of_kind(change.record.kind), change.record.value, pages, 0, [&](const auto& next) {
                append(put, changes, next);
                return true;
            });
        emit(put, changes, /*is_incomplete=*/false);
        return is_read ? Status() : unreadable_elements_status();
    }

    // `put` is the state that the records lead to, or null.
    Status emit_records(Key& key, const Event* put) {
        const std::vector<ByteView> records = std::exchange(key.records, {});
        const auto begins_run = [](ByteView record) {
            return record.empty() || begins_with_reset(record);
        };
        for (auto first = records.begin(); first != records.end();) {
            const auto end = std::find_if(first + 1, records.end(), begins_run);
            if (first->empty()) {
                key.replaced = key.passed;
            } else if (!key.replaced || begins_with_reset(*first)) {
                key.replaced.reset();
                KVSTORE_TRY_OK(emit_run(key, {first, end}, end == records.end() ? put : nullptr));
            }
            first = end;
        }
        return {};
    }

    // The records of one collection, none of which is empty.
    Status emit_run(const Key& key, std::span<const ByteView> records, const Event* put) {
        const auto kind = static_cast<mvcc::ValueKind>(records.front().front());
        if (!mvcc::is_known(kind) || !mvcc::is_collection(kind)) {
            return unreadable_elements_status();
        }
        Event event = put != nullptr ? *put : key.passed;
        event.record.kind = kind;
        ChangeList changes(kind, now_ms_);
        for (const ByteView record : records) {
            for (ByteView log = record.substr(1); !log.empty();) {
                const std::optional<collection::ElementChange> change =
                    collection::take_change(log);
                if (!change) {
                    return unreadable_elements_status();
                }
                append(event, changes, *change);
            }
        }
        emit(std::move(event), changes, /*is_incomplete=*/put == nullptr);
        return {};
    }

    // Records without a write are of a collection that the revision has created and deleted.
    Status end_keys() {
        for (auto& [name, key] : keys_) {
            if (key.records.empty()) {
                continue;
            }
            KVSTORE_TRY_OK(emit_records(key, /*put=*/nullptr));
            key.replaced.reset();
            key.passed.type = Event::Type::kDelete;
            key.passed.record.kind = mvcc::ValueKind::kString;
            emit(key.passed);
        }
        return {};
    }

    std::uint64_t now_ms_;
    bool lacks_records_ = false;
    std::map<ByteView, Key> keys_;
    RevisionEvents made_;
};

}  // namespace

Result<RevisionEvents> to_element_events(std::span<const kv::WatchEvent> changes,
                                         std::uint64_t now_ms) {
    RevisionReader reader(now_ms);
    if (has_too_many_elements(changes)) {
        reader.ignore_records();
    }
    for (const kv::WatchEvent& change : changes) {
        KVSTORE_TRY_OK(reader.add(change));
    }
    return reader.finish();
}

}  // namespace kvstore::feeds
