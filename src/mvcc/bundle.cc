#include "mvcc/bundle.h"

#include <algorithm>

#include "base/assert.h"
#include "mvcc/internal/operation_codec.h"

namespace kvstore::mvcc {
namespace {

constexpr char kStampTag = '\xff';
constexpr char kCommandTag = '\x00';

// The kind and flags of a put that has only a key and a value.
constexpr std::uint32_t kPlainPut =
    static_cast<std::uint32_t>(OperationKind::kPut) | internal::kHasArgument << 8U;

// Reads bytes behind a length of one or two bytes. Returns: their end; null for anything else.
[[gnu::always_inline]] inline const char* take_short(const char* at,
                                                     const char* end,
                                                     ByteView& to) {
    if (end - at < 2) {
        return nullptr;
    }
    std::size_t size = static_cast<unsigned char>(*at++);
    if (size >= 0x80) {
        const std::size_t high = static_cast<unsigned char>(*at++);
        size = high < 0x80 ? (size - 0x80) | high << 7U : SIZE_MAX;
    }
    if (size > static_cast<std::size_t>(end - at)) {
        return nullptr;
    }
    to = {at, size};
    return at + size;
}

// A faster take_operation() for the commonest one. Returns: its end; null for any other.
[[gnu::always_inline]] inline const char* take_plain_put(const char* at,
                                                         const char* end,
                                                         ByteView& key,
                                                         ByteView& value) {
    if (end - at < 4 || (load_fixed<std::uint32_t>(at) & 0xff'ffffU) != kPlainPut) {
        return nullptr;
    }
    at = take_short(at + 3, end, key);
    return at != nullptr ? take_short(at, end, value) : nullptr;
}

// A faster store_operation() for the same. The key's size overwrites the fourth byte.
[[gnu::always_inline]] inline char* store_plain_put(char* to, ByteView key, ByteView value) {
    store_fixed(to, kPlainPut);
    to = store_bytes(store_varint(to + 3, key.size()), key);
    return internal::store_length_prefixed(to, value);
}

}  // namespace

bool may_be_bundled(const Command& command) noexcept {
    const auto suits = [](const Operation& operation) {
        return may_be_bundled(operation);
    };
    const auto is_of_range = [](const KeyCondition& test) {
        return test.condition.kind == ConditionKind::kRange;
    };
    return (!command.control || command.control->step == Step::kNone) &&
           std::ranges::none_of(command.conditions, is_of_range) &&
           std::ranges::all_of(command.operations, suits) &&
           std::ranges::all_of(command.else_operations, suits);
}

// The shard raises each stamp above the one before, so one stamp serves a whole millisecond.
void BundleWriter::add(Version stamp, std::span<const Operation> operations) {
    char* end = end_;
    if (stamp_ms_ != stamp.milliseconds() && !operations.empty()) {
        stamp_ms_ = stamp.milliseconds();
        *end++ = kStampTag;
        store_fixed(end, stamp.raw());
        end += sizeof(std::uint64_t);
    }
    for (const Operation& operation : operations) {
        end = is_plain_put(operation) && !operation.argument.empty()
                  ? store_plain_put(end, operation.key, operation.argument)
                  : internal::store_operation(end, operation);
    }
    end_ = end;
    count_ += operations.size();
}

void BundleWriter::add(ByteView command) {
    *end_++ = kCommandTag;
    end_ = internal::store_length_prefixed(end_, command);
    ++count_;
}

ByteView BundleWriter::finish() {
    KVSTORE_ASSERT(count_ > 0 && count_ <= UINT16_MAX);
    begin_[0] = kBundleTag;
    store_fixed(begin_ + 1, static_cast<std::uint16_t>(count_));
    return {begin_, size()};
}

// Reads one command, with the stamp before it. Returns: its end; null if it is malformed.
const char* BundleReader::read_item(ByteView rest, BundledCommand& to) {
    Decoder from(rest);
    if (rest.starts_with(kStampTag)) {
        from.fixed<char>();
        stamp_ = Version(from.fixed<std::uint64_t>());
    }
    to = {.encoded = {}, .stamp = stamp_, .operation = {}};
    if (from.rest().starts_with(kCommandTag)) {
        from.fixed<char>();
        to.encoded = from.length_prefixed();
        return !to.encoded.empty() ? from.rest().data() : nullptr;
    }
    return internal::take_operation(from, to.operation) ? from.rest().data() : nullptr;
}

bool BundleReader::read(std::span<BundledCommand> to) {
    KVSTORE_ASSERT(to.size() <= left_);
    const char* at = rest_.data();
    const char* const end = at + rest_.size();
    for (BundledCommand& command : to) {
        command = {.encoded = {}, .stamp = stamp_, .operation = {.kind = OperationKind::kPut}};
        const char* const next =
            take_plain_put(at, end, command.operation.key, command.operation.argument);
        at = next != nullptr ? next : read_item({at, end}, command);
        if (at == nullptr) {
            return false;
        }
    }
    rest_ = {at, end};
    left_ -= to.size();
    return left_ > 0 || rest_.empty();
}

std::size_t BundleReader::read_puts(PlainPuts& to, std::size_t count_max) {
    KVSTORE_ASSERT(count_max <= left_ && count_max <= to.keys.size());
    const char* at = rest_.data();
    const char* const end = at + rest_.size();
    to.stamp = stamp_;
    if (rest_.size() > sizeof(std::uint64_t) && *at == kStampTag) {
        to.stamp = Version(load_fixed<std::uint64_t>(at + 1));
        at += 1 + sizeof(std::uint64_t);
    }
    std::size_t count = 0;
    for (; count < count_max; ++count) {
        const char* const next = take_plain_put(at, end, to.keys[count], to.values[count]);
        if (next == nullptr) {
            break;
        }
        at = next;
    }
    if (count == 0 || (count == left_ && at != end)) {
        return 0;  // read() reports bytes behind the last command
    }
    stamp_ = to.stamp;
    rest_ = {at, end};
    left_ -= count;
    return count;
}

void collect_keys(BundleReader reader, std::size_t count_max, std::vector<Bytes>& keys) {
    BundledCommand next;
    Command command;
    for (; count_max > 0 && reader.left() > 0 && reader.read({&next, 1}); --count_max) {
        if (next.encoded.empty()) {
            keys.emplace_back(next.operation.key);
        } else if (decode_command(next.encoded, command).ok()) {
            collect_keys(command, keys);
        }
    }
}

}  // namespace kvstore::mvcc
