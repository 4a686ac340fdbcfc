#include "rdb/internal/stream_reader.h"

#include <algorithm>
#include <iterator>

#include "base/hash.h"

namespace kvstore::rdb {
namespace {

constexpr std::uint64_t kSamplesMax = 1U << 16U;

std::uint64_t hash_of(StreamId id) {
    return mix64(mix64(~id.ms) + id.sequence);
}

PendingEntry take_pending(Input& input) {
    return {.id = input.stream_id(),
            .delivered_at_ms = input.fixed<std::int64_t>(),
            .delivery_count = input.length()};
}

}  // namespace

void PendingIndex::read(Input& input) {
    const std::uint64_t count = input.length();
    hash_sum_ = 0;
    samples_.clear();
    last_read_.reset();
    cursor_.emplace(input, 0);
    const std::uint64_t stride = (count / kSamplesMax) + 1;
    StreamId previous;
    for (std::uint64_t i = 0; i < count && input.ok(); ++i) {
        const std::uint64_t offset = input.offset();
        const StreamId id = take_pending(input).id;
        if (i > 0 && id <= previous) {
            input.fail_as_corrupt("the pending entries of a group are not in ascending order");
        }
        if (i % stride == 0) {
            samples_.push_back({.id = id, .offset = offset});
        }
        hash_sum_ += hash_of(id);
        previous = id;
    }
    end_offset_ = input.offset();
}

PendingEntry PendingIndex::take(StreamId id, Input& input) {
    hash_sum_ -= hash_of(id);
    const auto after = std::ranges::upper_bound(samples_, id, {}, &Sample::id);
    if (after != samples_.begin()) {
        // A consumer's ids ascend, so the cursor is often nearer than the sample.
        const Sample& sample = *std::prev(after);
        if (!last_read_ || *last_read_ < sample.id || *last_read_ >= id) {
            cursor_->seek(sample.offset);
        }
        while (cursor_->ok() && cursor_->offset() < end_offset_) {
            const PendingEntry entry = take_pending(*cursor_);
            last_read_ = entry.id;
            if (entry.id == id && cursor_->ok()) {
                return entry;
            }
            if (entry.id > id) {
                break;
            }
        }
    }
    if (!cursor_->ok()) {
        input.fail(cursor_->status(), cursor_->error_offset());
    }
    input.fail_as_corrupt("a consumer has a pending entry that its group lacks");
    return {};
}

void StreamReader::start(Input& input, Encoding encoding) {
    input_ = &input;
    encoding_ = encoding;
    stage_ = Stage::kEntries;
    nodes_left_ = input.length();
    node_.clear();
    entry_count_ = 0;
    previous_id_ = {};
}

bool StreamReader::next(Item& item) {
    while (input_->ok() && stage_ != Stage::kDone) {
        if (step(item)) {
            return input_->ok();
        }
    }
    return false;
}

bool StreamReader::step(Item& item) {
    switch (stage_) {
        case Stage::kEntries: return step_in_entries(item);
        case Stage::kGroups:
            if (groups_left_ == 0) {
                stage_ = Stage::kDone;
                return encoding_ >= Encoding::kStream4 && read_producers(item);
            }
            --groups_left_;
            item = read_group();
            stage_ = Stage::kConsumers;
            return true;
        case Stage::kConsumers:
        case Stage::kReleased: return step_in_consumers(item);
        case Stage::kDone: break;
    }
    return false;
}

bool StreamReader::step_in_entries(Item& item) {
    if (node_.next(item)) {
        if (const auto* const entry = std::get_if<StreamEntry>(&item)) {
            if (entry->id <= previous_id_) {
                input_->fail_as_corrupt("the entries of a stream are not in ascending order");
            }
            previous_id_ = entry->id;
            first_id_ = ++entry_count_ == 1 ? entry->id : first_id_;
        }
        return true;
    }
    if (nodes_left_ > 0) {
        --nodes_left_;
        open_node();
        return false;
    }
    item = read_info();
    groups_left_ = input_->length();
    stage_ = Stage::kGroups;
    return true;
}

void StreamReader::open_node() {
    const std::uint64_t offset = input_->offset();
    Decoder base(input_->string(name_));
    input_->string(listpack_);
    if (input_->is_skipping()) {
        return;
    }
    const StreamId id{.ms = base.big_endian64(), .sequence = base.big_endian64()};
    if (!base.at_end() || !node_.open(id, listpack_)) {
        input_->fail(Status(Code::kCorruption, "invalid block of stream entries"), offset);
    }
}

StreamInfo StreamReader::read_info() {
    const std::uint64_t length = input_->length();
    StreamInfo info{.last_id = input_->stream_id_lengths(), .entries_added = length};
    if (encoding_ >= Encoding::kStream2) {
        input_->stream_id_lengths();  // the id of the first entry
        info.max_deleted_id = input_->stream_id_lengths();
        info.entries_added = input_->length();
    }
    if (!input_->is_skipping() &&
        (length != entry_count_ || info.entries_added < length || info.last_id < previous_id_)) {
        input_->fail_as_corrupt("the length or last id of a stream contradicts its entries");
    }
    last_id_ = info.last_id;
    return info;
}

// The oldest format has no such counter. Like Redis, this derives it at both ends of the stream.
std::optional<std::uint64_t> StreamReader::count_entries_up_to(StreamId id) const {
    if (entry_count_ == 0 || id == last_id_) {
        return entry_count_;
    }
    return id <= first_id_ ? std::optional<std::uint64_t>(id == first_id_ ? 1 : 0) : std::nullopt;
}

Group StreamReader::read_group() {
    Group group{.name = input_->string(name_), .last_delivered_id = input_->stream_id_lengths()};
    if (encoding_ >= Encoding::kStream2) {
        if (const std::uint64_t read = input_->length(); read != kUnknownEntriesRead) {
            group.entries_read = read;
        }
    } else {
        group.entries_read = count_entries_up_to(group.last_delivered_id);
    }
    pending_.read(*input_);
    consumers_left_ = input_->length();
    ids_left_ = 0;
    return group;
}

bool StreamReader::step_in_consumers(Item& item) {
    if (ids_left_ > 0) {
        --ids_left_;
        item = read_pending();
        return true;
    }
    if (consumers_left_ > 0) {
        --consumers_left_;
        Consumer consumer{.name = input_->string(name_),
                          .seen_at_ms = input_->fixed<std::int64_t>()};
        if (encoding_ >= Encoding::kStream3) {
            consumer.active_at_ms = input_->fixed<std::int64_t>();
        }
        ids_left_ = input_->length();
        item = consumer;
        return true;
    }
    if (stage_ == Stage::kConsumers && encoding_ >= Encoding::kStream5) {
        stage_ = Stage::kReleased;
        name_.clear();
        ids_left_ = input_->length();
        return false;
    }
    if (!input_->is_skipping() && !pending_.is_each_taken_once()) {
        input_->fail_as_corrupt("a pending entry has no consumer, or several");
    }
    stage_ = Stage::kGroups;
    return false;
}

PendingEntry StreamReader::read_pending() {
    const StreamId id = input_->stream_id();
    if (!input_->ok() || input_->is_skipping()) {
        return {};
    }
    PendingEntry entry = pending_.take(id, *input_);
    entry.consumer = name_;
    return entry;
}

bool StreamReader::read_producers(Item& item) {
    input_->length();  // how long ids are kept
    input_->length();  // how many are kept
    const std::uint64_t count = input_->length();
    for (std::uint64_t i = 0; i < count && input_->ok(); ++i) {
        input_->skip_string();
        for (std::uint64_t left = input_->length(); left > 0 && input_->ok(); --left) {
            input_->skip_string();
            input_->stream_id_lengths();
        }
    }
    input_->length();  // statistics: ids added
    input_->length();  // statistics: duplicates
    item = DroppedProducers{.count = count};
    return count > 0;
}

}  // namespace kvstore::rdb
