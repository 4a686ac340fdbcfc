// Computes formulas for a row or a group, within a limit on the work.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "base/status.h"
#include "query/formula/like.h"
#include "query/values/operation.h"

namespace kvstore::query {

// A step is about the time to copy a byte between operations. Each byte of the input allows more.
inline constexpr std::uint64_t kStepsMax = 32U << 20U;
inline constexpr std::uint64_t kStepsPerInputByte = 16;

// In this order, `and` is the minimum and `or` the maximum.
enum class Truth : std::uint8_t { kFalse, kUnknown, kTrue };

[[nodiscard]] inline Truth certain(bool holds) {
    return holds ? Truth::kTrue : Truth::kFalse;
}

// A part of a formula that counted as null because of a type.
struct Mismatch {
    const Field* field = nullptr;
    bool is_of_result = false;  // otherwise of an operand

    friend bool operator==(const Mismatch&, const Mismatch&) = default;
};

// Where a group has the value of a field.
struct GroupSlot {
    const Field* field = nullptr;
    std::size_t index = 0;
    bool is_stored = false;  // the field's `left` and `cast` still apply
};
using GroupSlots = std::vector<GroupSlot>;

// Lifetime  Ends before the fields that it is given, which are valid and do not move.
class Evaluator {
public:
    // Starts the count of steps and mismatches, for a row or for all groups of a page.
    void begin(std::uint64_t input_bytes) {
        steps_ = 0;
        steps_max_ = kStepsMax + (kStepsPerInputByte * input_bytes);
        mismatches_.clear();
    }
    // From now on, values come from this group, and the row is ignored. Clears the mismatches.
    void enter_group(const GroupSlots& slots, std::span<const Bytes> values);
    [[nodiscard]] bool is_in_group() const { return slots_ != nullptr; }

    // Appends the value, as in ordered.h. After an error, each formula is null.
    void put(Bytes& to, const Field& field, const Row& row) {
        if (field.is_formula() || field.cast != Cast::kNone || is_in_group()) {
            to += value_of(field, row);
        } else {
            field.put(to, row);
        }
    }
    [[nodiscard]] Bytes value_of(const Field& field, const Row& row);
    // For a value that its user cannot take.
    void note_unusable(const Field& field) { note({.field = &field, .is_of_result = true}); }

    // Errors: kTooLarge: too many steps, or a text is too long. Those of LikePattern::parse().
    [[nodiscard]] const Status& status() const { return status_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }
    [[nodiscard]] std::span<const Mismatch> mismatches() const { return mismatches_; }
    // A buffer for callers, which the evaluator does not use.
    [[nodiscard]] Bytes& scratch() { return scratch_; }

private:
    void note(Mismatch mismatch);
    Bytes mismatch(const Field& formula);
    Bytes read(const Field& field, const Row& row);
    Bytes compute(const Field& formula, const Row& row);
    Bytes call(const Field& formula, const Row& row);
    Bytes choose(const Field& formula, const Row& row);
    Truth truth_of(const Field& field, const Row& row);
    Truth test(const Field& formula, const Row& row);
    Truth test_values(const Field& formula, const Bytes& value, const Row& row);
    Truth test_like(const Field& formula, std::span<const Bytes> values);
    Truth compare(const Field& formula, Operation test, const Bytes& left, const Bytes& right);

    std::uint64_t steps_ = 0;
    std::uint64_t steps_max_ = kStepsMax;
    Status status_;
    std::vector<Mismatch> mismatches_;
    const GroupSlots* slots_ = nullptr;
    std::span<const Bytes> group_;
    std::vector<std::pair<const Field*, LikePattern>> patterns_;  // the last of each `like`
    Bytes scratch_;
};

// Whether `item` is in `array`. Both are in the form of ordered.h.
[[nodiscard]] bool has_item(ByteView array, ByteView item);

}  // namespace kvstore::query
