#include "frontend/etcd/internal/watch_response.h"

#include <algorithm>
#include <map>

namespace kvstore::etcd {
namespace {

// As etcd's default limit of a request, with its allowance for overhead.
constexpr std::size_t kFragmentBytes = 2U << 20U;
constexpr std::size_t kEventOverheadBytes = 64;

// Finds the record that a key had before an event's revision, which may change the key several times.
class PreviousRecords {
public:
    explicit PreviousRecords(const kv::WatchBatch& batch) : batch_(batch) {}

    // Null: there was none, or the event's record is new in this revision.
    const mvcc::Record* of(const kv::WatchEvent& event) {
        const Revision revision = event.record.mod_revision;
        const kv::WatchEvent* first = &event;
        if (event.kind == mvcc::Change::Kind::kPut && event.record.create_revision == revision) {
            return nullptr;
        }
        if (event.previous && event.previous->mod_revision == revision) {
            if (first_events_.empty()) {
                for (const kv::WatchEvent& each : batch_.events) {
                    first_events_.try_emplace(each.key, &each);
                }
            }
            first = first_events_.at(event.key);
        }
        return first->previous ? &*first->previous : nullptr;
    }

private:
    const kv::WatchBatch& batch_;
    std::map<ByteView, const kv::WatchEvent*> first_events_;
};

}  // namespace

void EventResponse::add(const kv::WatchBatch& batch) {
    PreviousRecords previous_records(batch);
    for (const kv::WatchEvent& event : batch.events) {
        const mvcc::Record* const previous =
            event.record.mod_revision > read_floor_ ? previous_records.of(event) : nullptr;
        seen_bytes_ += kEventOverheadBytes + event.key.size() + event.record.value.size() +
                       (previous != nullptr ? previous->value.size() : 0);
        const bool is_put = event.kind == mvcc::Change::Kind::kPut;
        if (std::ranges::count(
                request_.filters(),
                is_put ? pb::WatchCreateRequest::NOPUT : pb::WatchCreateRequest::NODELETE) > 0) {
            continue;
        }
        mvccpb::Event& to = *response_.add_events();
        if (is_put) {
            put_record(Bytes(event.key), Bytes(event.record.value), event.record, *to.mutable_kv());
        } else {
            to.set_type(mvccpb::Event::DELETE);
            to.mutable_kv()->set_key(Bytes(event.key));
            to.mutable_kv()->set_mod_revision(number_of(event.record.mod_revision));
        }
        if (previous != nullptr) {
            put_record(Bytes(event.key), Bytes(previous->value), *previous, *to.mutable_prev_kv());
        }
    }
}

Revision EventResponse::send() {
    if (response_.events().empty()) {
        return {};
    }
    const Revision last = revision_of(response_.events().rbegin()->kv().mod_revision());
    call_.put_header(last, *response_.mutable_header());
    response_.set_watch_id(request_.watch_id());
    if (!request_.fragment() || seen_bytes_ < kFragmentBytes) {
        call_.exchange().write(response_.SerializeAsString());
        return last;
    }
    google::protobuf::RepeatedPtrField<mvccpb::Event> events;
    events.Swap(response_.mutable_events());
    std::size_t bytes = 0;
    for (mvccpb::Event& event : events) {
        const std::size_t size = kEventOverheadBytes + event.ByteSizeLong();
        if (bytes > 0 && bytes + size > kFragmentBytes) {
            response_.set_fragment(true);
            call_.exchange().write(response_.SerializeAsString());
            response_.clear_events();
            bytes = 0;
        }
        bytes += size;
        response_.add_events()->Swap(&event);
    }
    response_.set_fragment(false);
    call_.exchange().write(response_.SerializeAsString());
    return last;
}

}  // namespace kvstore::etcd
