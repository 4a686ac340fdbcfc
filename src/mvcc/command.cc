// Layout of an encoded command (integers as in base/coding.h):
//
//     1 byte   the level of a shard from which on it takes the command (level_of())
//     8 bytes  stamp, little-endian
//     varint   how many conditions, operations, else operations (three varints)
//     then each condition, each operation, each else operation, and a control if it has one:
//
//     condition            operation
//       bytes  key           1 byte   kind
//       test                 2 bytes  flags, little-endian: bits 0-1 expiry mode, 2-4 expiry
//     test                             condition, 5 wants previous; a bit for each field below
//       1 byte  kind         bytes    key
//       varint  revision     bytes    argument (bit 6)
//       bytes   value        test     condition (bit 7)
//                            varint   delta, zigzag (bit 8)
//                            varint   expires_at_ms (bit 9)
//                            varint   lease (bit 10)
//                            varint   value_bytes_max (bit 11)
//
// `bytes` are a varint length and so many bytes. A field that is zero or empty is left out. The
// decoder refuses what it does not know, since a replica that skips a part it does not understand
// would diverge from those that do.
//
// Changing this layout: with a new level (base/level.h), for additions as for the rest. A shard
// below that level refuses such a command by its first byte, and members of an older version are
// never sent one. See docs/internals/mvcc.md.
#include "mvcc/command.h"

#include <algorithm>

#include "base/assert.h"
#include "base/coding.h"
#include "collection/header.h"
#include "mvcc/bundle.h"
#include "mvcc/cost_limit.h"
#include "mvcc/internal/operation_codec.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc {
namespace {

using internal::take_operation;
using internal::take_test;

// The least that one of them takes, so that a corrupt count cannot ask for more memory than the
// command has bytes.
constexpr std::size_t kOperationBytesMin = 1 + 2 + 1;
constexpr std::size_t kConditionBytesMin = 1 + 1 + 1 + 1;

// ---- encode ----

void put_byte(Bytes& to, unsigned value) {
    to.push_back(static_cast<char>(value));
}

void put_header(Level level,
                Version stamp,
                std::size_t conditions,
                std::size_t operations,
                std::size_t else_operations,
                Bytes& to) {
    put_byte(to, level.value());
    put_fixed(to, stamp.raw());
    put_varint(to, conditions);
    put_varint(to, operations);
    put_varint(to, else_operations);
}

// Appends items whose size is known only after they are written. Each resize of a string is a
// call, so it makes room for many at once.
class ItemWriter {
public:
    ItemWriter(Bytes& to, std::size_t item_count)
        : to_(to), size_(to.size()), spare_(item_count > 1 ? kSpareBytes : 0) {}
    ItemWriter(const ItemWriter&) = delete;
    ItemWriter& operator=(const ItemWriter&) = delete;
    ~ItemWriter() { to_.resize(size_); }

    void add(const KeyCondition& test) {
        char* const at =
            room(1 + (3 * kVarintBytesMax) + test.key.size() + test.condition.value.size());
        end(internal::store_test(internal::store_length_prefixed(at, test.key), test.condition));
    }
    void add(const Operation& operation) {
        end(internal::store_operation(room(encoded_bytes_max(operation)), operation));
    }

private:
    static constexpr std::size_t kSpareBytes = 1024;

    char* room(std::size_t bytes) {
        if (to_.size() - size_ < bytes) {
            to_.resize(size_ + bytes + spare_);
        }
        return &to_[size_];
    }
    void end(const char* at) { size_ = static_cast<std::size_t>(at - to_.data()); }

    Bytes& to_;
    std::size_t size_;
    const std::size_t spare_;
};

void put_items(const Command& command, Bytes& to) {
    ItemWriter writer(to, command.conditions.size() + command.operations.size());
    for (const KeyCondition& condition : command.conditions) {
        writer.add(condition);
    }
    for (const std::vector<Operation>* operations :
         {&command.operations, &command.else_operations}) {
        for (const Operation& operation : *operations) {
            writer.add(operation);
        }
    }
}

// ---- decode ----

bool take_condition(Decoder& decoder, KeyCondition& condition) {
    condition.key = decoder.length_prefixed();
    if (!decoder.ok() || !take_test(decoder, condition.condition)) {
        return false;
    }
    const bool is_range = condition.condition.kind == ConditionKind::kRange;
    return condition.key.size() <= kKeyBytesMax + (is_range ? 1 : 0);
}

template <typename Item>
bool take_items(Decoder& decoder,
                std::uint64_t count,
                bool (*take)(Decoder&, Item&),
                std::vector<Item>& items) {
    items.clear();
    for (std::uint64_t i = 0; i < count; ++i) {
        if (!take(decoder, items.emplace_back())) {
            return false;
        }
    }
    return true;
}

bool counts_are_possible(std::uint64_t conditions,
                         std::uint64_t operations,
                         std::uint64_t else_operations,
                         std::size_t bytes) {
    return conditions <= kCommandOperationsMax && operations <= kCommandOperationsMax &&
           else_operations <= kCommandOperationsMax &&
           (conditions * kConditionBytesMin) +
                   ((operations + else_operations) * kOperationBytesMin) <=
               bytes;
}

bool take_command(Decoder& decoder, Command& command) {
    const Level level(decoder.fixed<std::uint8_t>());
    command.stamp = Version(decoder.fixed<std::uint64_t>());
    const std::uint64_t conditions = decoder.varint();
    const std::uint64_t operations = decoder.varint();
    const std::uint64_t else_operations = decoder.varint();
    if (!decoder.ok() || level < kFirstLevel || level > kNewestLevel ||
        !counts_are_possible(conditions, operations, else_operations, decoder.rest().size())) {
        return false;
    }
    command.control.reset();
    return take_items(decoder, conditions, take_condition, command.conditions) &&
           take_items(decoder, operations, take_operation, command.operations) &&
           take_items(decoder, else_operations, take_operation, command.else_operations) &&
           (decoder.at_end() || decode_control(decoder, command.control.emplace())) &&
           decoder.at_end() && level == level_of(command);
}

// Appends the keys of the pages that a kCopyKey most likely replaces.
void add_copied_page_keys(const Operation& operation, std::vector<Bytes>& keys) {
    if (operation.delta == static_cast<std::int64_t>(ValueKind::kString)) {
        return;
    }
    const auto sent = decode_fields<WholeCollection>(operation.argument, "a collection");
    const std::uint64_t id = sent.ok() ? collection::id_of(sent->header) : 0;
    for (std::size_t i = 0; id != 0 && i < sent->pages.size(); ++i) {
        make_page_key(
            operation.key, {.id = id, .number = sent->pages[i].first}, keys.emplace_back());
    }
}

void collect_keys_of(const std::vector<Operation>& operations, std::vector<Bytes>& keys) {
    for (const Operation& operation : operations) {
        const Target target = traits_of(operation.kind).target;
        if (target == Target::kTwoKeys) {
            keys.emplace_back(operation.argument);
        }
        if (target == Target::kKey || target == Target::kTwoKeys ||
            (target == Target::kRange && operation.condition.kind != ConditionKind::kNone)) {
            keys.emplace_back(operation.key);
        }
        if (operation.kind == OperationKind::kCopyKey) {
            add_copied_page_keys(operation, keys);
        }
    }
}

}  // namespace

Level level_of(const Command& command) noexcept {
    const bool is_short = command.conditions.size() <= kShortCommandOperationsMax &&
                          command.operations.size() <= kShortCommandOperationsMax &&
                          command.else_operations.size() <= kShortCommandOperationsMax;
    const auto is_range = [](const KeyCondition& test) {
        return test.condition.kind == ConditionKind::kRange;
    };
    const auto needs_level_3 = [](const KeyCondition& test) {
        return test.condition.kind > ConditionKind::kRange;
    };
    Level level = kFirstLevel;
    if (command.control &&
        (command.control->has_sender() || is_node_request(command.control->request))) {
        level = kNodeRequestLevel;
    } else if ((command.control && command.control->has_flags()) ||
               std::ranges::any_of(command.conditions, needs_level_3)) {
        level = Level(3);
    } else if (!is_short || command.control || std::ranges::any_of(command.conditions, is_range)) {
        level = Level(2);
    }
    for (const KeyCondition& test : command.conditions) {
        if (test.condition.kind == ConditionKind::kMissingSince) {
            level = std::max(level, kWatchMissingLevel);
        } else if (test.condition.kind == ConditionKind::kBeforeDate) {
            level = std::max(level, kBeforeDateLevel);
        }
    }
    for (const std::vector<Operation>* operations :
         {&command.operations, &command.else_operations}) {
        for (const Operation& operation : *operations) {
            level = std::max(level, level_of(operation));
        }
    }
    return level;
}

bool adds_data(const Command& command) noexcept {
    const auto adds = [](const Operation& operation) {
        return adds_data(operation);
    };
    return std::ranges::any_of(command.operations, adds) ||
           std::ranges::any_of(command.else_operations, adds);
}

void encode_command(const Command& command, Bytes& to) {
    put_header(level_of(command),
               command.stamp,
               command.conditions.size(),
               command.operations.size(),
               command.else_operations.size(),
               to);
    put_items(command, to);
    if (command.control) {
        encode_control(*command.control, to);
    }
}

void encode_command(Version stamp, const Operation& operation, Bytes& to) {
    put_header(level_of(operation), stamp, 0, 1, 0, to);
    ItemWriter(to, /*item_count=*/1).add(operation);
}

Status decode_command(ByteView encoded, Command& command) {
    Decoder decoder(without_cost_limit(encoded));
    if (!take_command(decoder, command)) {
        return {Code::kCorruption,
                "malformed command near byte " +
                    std::to_string(encoded.size() - decoder.rest().size()) + " of " +
                    std::to_string(encoded.size())};
    }
    return {};
}

Level encoded_level(ByteView encoded) noexcept {
    const Level level(Decoder(without_cost_limit(encoded)).fixed<std::uint8_t>());
    return find_cost_limit(encoded) ? std::max(level, kCostLimitLevel) : level;
}

Version encoded_stamp(ByteView encoded) noexcept {
    Decoder decoder(without_cost_limit(encoded));
    (void)decoder.fixed<std::uint8_t>();
    return Version(decoder.fixed<std::uint64_t>());
}

bool is_prepare(ByteView encoded) {
    Command command;
    return encoded_level(encoded) > kFirstLevel && decode_command(encoded, command).ok() &&
           command.control && command.control->step == Step::kPrepare;
}

bool is_reopening(const Command& command) {
    return command.operations.size() == 1 && command.operations[0].kind == OperationKind::kReopen;
}

bool is_reopening(ByteView encoded) {
    Command command;
    return decode_command(encoded, command).ok() && is_reopening(command);
}

ByteView first_key(ByteView encoded) noexcept {
    if (is_bundle(encoded)) {
        return {};  // Shard::apply() hints at its keys
    }
    Decoder decoder(without_cost_limit(encoded));
    (void)decoder.fixed<std::uint8_t>();
    (void)decoder.fixed<std::uint64_t>();
    const std::uint64_t conditions = decoder.varint();
    const std::uint64_t operations = decoder.varint();
    (void)decoder.varint();
    if (conditions != 0 || operations == 0) {
        return {};
    }
    (void)decoder.fixed<std::uint8_t>();
    (void)decoder.fixed<std::uint16_t>();
    const ByteView key = decoder.length_prefixed();
    return decoder.ok() ? key : ByteView();
}

void collect_keys(const Command& command, std::vector<Bytes>& keys) {
    for (const KeyCondition& condition : command.conditions) {
        keys.emplace_back(condition.key);
    }
    collect_keys_of(command.operations, keys);
    collect_keys_of(command.else_operations, keys);
}

}  // namespace kvstore::mvcc
