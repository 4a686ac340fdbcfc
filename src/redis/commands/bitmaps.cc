// Commands on the bits of a string.
#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "redis/arguments.h"
#include "redis/commands/key_families.h"
#include "redis/strings/bits.h"
#include "redis/strings/string_call.h"

namespace kvstore::redis {
namespace {

constexpr std::string_view kBadBitOffset = "ERR bit offset is not an integer or out of range";

// Redis accepts the offsets of a string of 512 MiB. `unit` is the number of bits that one counts.
std::optional<std::uint64_t> parse_bit_offset(ByteView text, unsigned unit = 1) {
    const std::optional<std::int64_t> number = parse_int64(text);
    if (!number || *number < 0 || *number > UINT32_MAX / unit) {
        return std::nullopt;
    }
    return static_cast<std::uint64_t>(*number) * unit;
}

// A string, and the bytes that a command has changed in it.
class WrittenBytes {
public:
    // The string grows to `end` bytes, if it has fewer.
    WrittenBytes(StringCall& keys, ByteView key, std::uint64_t end)
        : keys_(keys), key_(key), value_(keys.open_and_read(key).value_or(ByteView())) {
        if (end > value_.size()) {
            keys.check_size(end);
            changed_[end - 1] = '\0';
        }
    }

    [[nodiscard]] std::int64_t read(const BitField& field) const {
        return within_its_bytes(field).read(bytes_of(field));
    }
    void write(const BitField& field, std::int64_t number) {
        const Bytes before = bytes_of(field);
        Bytes after = before;
        within_its_bytes(field).write(after, number);
        for (std::size_t i = 0; i < after.size(); ++i) {
            if (after[i] != before[i]) {
                changed_[(field.offset / 8) + i] = after[i];
            }
        }
    }
    // Does nothing unless the string has changed or grown.
    void store() {
        Bytes bytes;
        bytes.reserve(changed_.size());
        std::vector<mvcc::StringPart> parts;
        std::size_t part_size = 0;
        for (const auto& [offset, byte] : changed_) {
            if (parts.empty() || parts.back().offset + part_size != offset) {
                parts.push_back({.offset = offset, .bytes = {}});
                part_size = 0;
            }
            bytes.push_back(byte);
            parts.back().bytes = ByteView(bytes).substr(bytes.size() - ++part_size);
        }
        if (!parts.empty()) {
            keys_.overwrite(key_, parts, mvcc::Change::Cause::kSetBit);
        }
    }

private:
    static BitField within_its_bytes(BitField field) {
        field.offset %= 8;
        return field;
    }
    [[nodiscard]] Bytes bytes_of(const BitField& field) const {
        Bytes bytes;
        for (std::size_t at = field.offset / 8; at < field.end_byte(); ++at) {
            const auto found = changed_.find(at);
            const char stored = at < value_.size() ? value_[at] : '\0';
            bytes.push_back(found != changed_.end() ? found->second : stored);
        }
        return bytes;
    }

    StringCall& keys_;
    ByteView key_;
    ByteView value_;
    std::map<std::size_t, char> changed_;  // by offset
};

// ---- one bit ----

Outcome getbit_command(KeyCall& call) {
    const std::optional<std::uint64_t> offset = parse_bit_offset(call[2]);
    if (!offset) {
        return call.fail(kBadBitOffset);
    }
    StringCall keys(call, StringCall::Work::kFewBytes);
    const ByteView value = keys.read(call[1]).value_or(ByteView());
    return keys.has_failed() ? keys.failure()
                             : call.integer(BitField{.offset = *offset}.read(value));
}

Outcome setbit_command(KeyCall& call) {
    const std::optional<std::uint64_t> offset = parse_bit_offset(call[2]);
    if (!offset) {
        return call.fail(kBadBitOffset);
    }
    if (call[3] != "0" && call[3] != "1") {
        return call.fail("ERR bit is not an integer or out of range");
    }
    const BitField field{.offset = *offset};
    StringCall keys(call, StringCall::Work::kFewBytes);
    WrittenBytes bytes(keys, call[1], field.end_byte());
    if (keys.has_failed()) {
        return keys.failure();
    }
    const std::int64_t before = bytes.read(field);
    bytes.write(field, call[3] == "1" ? 1 : 0);
    bytes.store();
    return call.integer(before);
}

// ---- ranges ----

// Returns: the number of bits that the offsets of a range count, by the optional last word.
std::optional<std::int64_t> parse_bit_unit(Arguments word) {
    return word.empty() ? 8 : find_word<std::int64_t>(word.front(), {{"byte", 8}, {"bit", 1}});
}

// Negative offsets count from the end. Nullopt: the range is empty.
std::optional<BitRange> bit_range_of(ByteView value,
                                     std::int64_t start,
                                     std::int64_t end,
                                     std::int64_t unit) {
    const std::int64_t size = std::ssize(value) * 8 / unit;
    start = std::max<std::int64_t>(start < 0 ? size + start : start, 0);
    end = std::min(std::max<std::int64_t>(end < 0 ? size + end : end, 0), size - 1);
    if (start > end) {
        return std::nullopt;
    }
    return BitRange{.first = static_cast<std::uint64_t>(start * unit),
                    .last = static_cast<std::uint64_t>(((end + 1) * unit) - 1)};
}

Outcome bitcount_command(KeyCall& call) {
    if (call.size() == 3 || call.size() > 5) {
        return call.syntax_error();
    }
    const std::optional<std::int64_t> start = call.size() > 2 ? parse_int64(call[2]) : 0;
    const std::optional<std::int64_t> end = call.size() > 2 ? parse_int64(call[3]) : -1;
    if (!start || !end) {
        return call.fail(kNotAnInteger);
    }
    const std::optional<std::int64_t> unit =
        parse_bit_unit(call.arguments().last(call.size() == 5 ? 1 : 0));
    if (!unit) {
        return call.syntax_error();
    }
    StringCall keys(call);
    const std::optional<ByteView> value = keys.read(call[1]);
    if (!value || (*start < 0 && *start > *end)) {
        return keys.has_failed() ? keys.failure() : call.integer(0);
    }
    const std::optional<BitRange> range = bit_range_of(*value, *start, *end, *unit);
    return call.integer(range ? static_cast<std::int64_t>(count_ones(*value, *range)) : 0);
}

Outcome bitpos_command(KeyCall& call) {
    const std::optional<std::int64_t> bit = parse_int64(call[2]);
    if (!bit || *bit < 0 || *bit > 1) {
        return call.fail(bit ? "ERR The bit argument must be 1 or 0." : kNotAnInteger);
    }
    if (call.size() > 6) {
        return call.syntax_error();
    }
    const bool has_end = call.size() > 4;
    const std::optional<std::int64_t> start = call.size() > 3 ? parse_int64(call[3]) : 0;
    const std::optional<std::int64_t> end = has_end ? parse_int64(call[4]) : -1;
    const std::optional<std::int64_t> unit =
        parse_bit_unit(call.arguments().last(call.size() == 6 ? 1 : 0));
    if (!start || !end || !unit) {
        return call.fail(start && !unit ? kSyntaxError : kNotAnInteger);
    }
    StringCall keys(call);
    const std::optional<ByteView> value = keys.read(call[1]);
    if (!value) {
        return keys.has_failed() ? keys.failure() : call.integer(*bit == 1 ? -1 : 0);
    }
    const std::optional<BitRange> range = bit_range_of(*value, *start, *end, *unit);
    if (!range) {
        return call.integer(-1);
    }
    if (const std::optional<std::uint64_t> found = find_bit(*value, *range, *bit == 1)) {
        return call.integer(static_cast<std::int64_t>(*found));
    }
    // A range without an end includes the zeros after the string.
    return call.integer(*bit == 0 && !has_end ? std::ssize(*value) * 8 : -1);
}

// ---- BITOP ----

constexpr Finisher kReplyBitopSize = {
    [](Answer& answer, std::size_t, const mvcc::OperationResult&) {
        answer.reply.integer(answer.number);
    }};

Outcome bitop_command(KeyCall& call) {
    using enum BitOperator;
    const auto how =
        find_word<BitOperator>(call[1], {{"and", kAnd}, {"or", kOr}, {"xor", kXor}, {"not", kNot}});
    if (!how) {
        return call.syntax_error();
    }
    if (how == kNot && call.size() != 4) {
        return call.fail("ERR BITOP NOT must be called with a single source key.");
    }
    StringCall keys(call);
    BitCombiner combiner(*how);
    for (const ByteView key : call.arguments().subspan(3)) {
        combiner.add(keys.read(key).value_or(ByteView()));
    }
    if (keys.has_failed()) {
        return keys.failure();
    }
    const Bytes result = combiner.take_result();
    const auto kind = result.empty() ? mvcc::OperationKind::kDelete : mvcc::OperationKind::kPut;
    return call.write(operation_on(kind, call[2], result), kReplyBitopSize, std::ssize(result));
}

// ---- BITFIELD ----

struct BitfieldStep {
    enum class Kind : std::uint8_t { kGet, kSet, kIncrement };

    Kind kind = Kind::kGet;
    BitField field{};
    std::int64_t number = 0;
    Overflow overflow = Overflow::kWrap;
};

struct BitfieldPlan {
    std::vector<BitfieldStep> steps;
    std::uint64_t written_end = 0;  // the size that its writes need; 0: it only reads
};

// `words` are a type such as "i8", an offset, and for a write a number. Returns: an error or "".
std::string_view parse_bitfield_operands(Arguments words, BitfieldStep& step) {
    const bool is_signed = words[0].starts_with('i');
    const std::int64_t width =
        is_signed || words[0].starts_with('u') ? parse_int64(words[0].substr(1)).value_or(0) : 0;
    if (width < 1 || width > (is_signed ? 64 : 63)) {
        return "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not "
               "supported but i64 is.";
    }
    const auto bits = static_cast<unsigned>(width);
    const std::optional<std::uint64_t> offset = words[1].starts_with('#')
                                                    ? parse_bit_offset(words[1].substr(1), bits)
                                                    : parse_bit_offset(words[1]);
    const std::optional<std::int64_t> number = words.size() > 2 ? parse_int64(words[2]) : 0;
    if (!offset || !number) {
        return offset ? kNotAnInteger : kBadBitOffset;
    }
    step.field = {.offset = *offset, .width = bits, .is_signed = is_signed};
    step.number = *number;
    return {};
}

// Returns: an error or "".
std::string_view parse_bitfield(Arguments words, BitfieldPlan& plan) {
    using Kind = BitfieldStep::Kind;
    BitfieldStep step;
    while (!words.empty()) {
        const auto is = [&words](std::string_view name, std::size_t operand_count) {
            return words.size() > operand_count && equals_ignoring_case(words[0], name);
        };
        if (is("overflow", 1)) {
            using enum Overflow;
            const auto overflow = find_word<Overflow>(
                words[1], {{"wrap", kWrap}, {"sat", kSaturate}, {"fail", kFail}});
            if (!overflow) {
                return "ERR Invalid OVERFLOW type specified";
            }
            step.overflow = *overflow;
            words = words.subspan(2);
            continue;
        }
        const bool writes = is("set", 3) || is("incrby", 3);
        if (!writes && !is("get", 2)) {
            return kSyntaxError;
        }
        step.kind = writes ? Kind::kIncrement : Kind::kGet;
        step.kind = is("set", 3) ? Kind::kSet : step.kind;
        const Arguments operands = words.subspan(1, writes ? 3 : 2);
        if (const std::string_view error = parse_bitfield_operands(operands, step);
            !error.empty()) {
            return error;
        }
        plan.written_end = std::max(plan.written_end, writes ? step.field.end_byte() : 0);
        plan.steps.push_back(step);
        words = words.subspan(1 + operands.size());
    }
    return {};
}

void run_bitfield_step(const BitfieldStep& step, WrittenBytes& bytes, ReplyWriter& reply) {
    const std::int64_t before = bytes.read(step.field);
    std::optional<std::int64_t> after = before;
    if (step.kind == BitfieldStep::Kind::kSet) {
        after = step.field.fit(step.number, step.overflow);
    } else if (step.kind == BitfieldStep::Kind::kIncrement) {
        after = step.field.fit_sum(before, step.number, step.overflow);
    }
    if (!after) {
        reply.null();
        return;
    }
    reply.integer(step.kind == BitfieldStep::Kind::kIncrement ? *after : before);
    if (*after != before) {
        bytes.write(step.field, *after);
    }
}

Outcome bitfield_command(KeyCall& call) {
    BitfieldPlan plan;
    if (const std::string_view error = parse_bitfield(call.arguments().subspan(2), plan);
        !error.empty()) {
        return call.fail(error);
    }
    StringCall keys(call, StringCall::Work::kFewBytes);
    if (plan.written_end == 0) {
        const ByteView value = keys.read(call[1]).value_or(ByteView());
        if (keys.has_failed()) {
            return keys.failure();
        }
        call.reply().array(plan.steps.size());
        for (const BitfieldStep& step : plan.steps) {
            call.reply().integer(step.field.read(value));
        }
        return Outcome::kReplied;
    }
    if (call.spec().has(kFlagReadonly)) {
        return call.fail("ERR BITFIELD_RO only supports the GET subcommand");
    }
    WrittenBytes bytes(keys, call[1], plan.written_end);
    if (keys.has_failed()) {
        return keys.failure();
    }
    call.reply().array(plan.steps.size());
    for (const BitfieldStep& step : plan.steps) {
        run_bitfield_step(step, bytes, call.reply());
    }
    bytes.store();
    return Outcome::kReplied;
}

}  // namespace

CommandRows bitmap_commands() {
    constexpr CommandFlags kChanges = kGrows | kFlagProgram;
    // clang-format off
    return {
        {"bitcount", -2, kRead, kFlagReadonly, kOneKey, Permission::kKeys, bitcount_command,
         "2.6.0", "Counts the bits that are 1 in a value, or in a range of it"},
        {"bitfield", -2, kWrite, kChanges, kOneKey, Permission::kKeys, as_program<bitfield_command>,
         "3.2.0", "Reads, writes and increments integers of up to 64 bits inside a value"},
        {"bitfield_ro", -2, kRead, kReadsFast, kOneKey, Permission::kKeys, bitfield_command,
         "6.0.0", "As BITFIELD, but it only reads"},
        {"bitop", -4, kWrite, kChanges, {2, -1, 1}, Permission::kKeys, as_program<bitop_command>,
         "2.6.0", "Stores the AND, OR or XOR of several values, or the NOT of one"},
        {"bitpos", -3, kRead, kFlagReadonly, kOneKey, Permission::kKeys, bitpos_command,
         "2.8.7", "Returns the offset of the first 0 or 1 in a value, or in a range of it"},
        {"getbit", 3, kRead, kReadsFast, kOneKey, Permission::kKeys, getbit_command,
         "2.2.0", "Reads one bit of a value"},
        {"setbit", 4, kWrite, kChanges, kOneKey, Permission::kKeys, as_program<setbit_command>,
         "2.2.0", "Writes one bit, padding the value with zeros if needed, and returns the old bit"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
