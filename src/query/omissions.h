// Counts what a query could not read or use, and turns the counts into warnings.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/fields.h"
#include "query/query.h"
#include "query/schema.h"

namespace kvstore::query {

// A number of rows, and the lowest of their keys as an example.
struct RowTally {
    void add(ByteView its_key, std::uint64_t rows = 1);

    std::uint64_t count = 0;
    Bytes key{};

    static auto fields(auto& it) { return field_list(it.count, it.key); }
};

// The values that one use of a field has met.
struct UseCounts {
    RowTally unusable{};  // of another type, or not convertible
    RowTally altered{};   // as Row::altered
    // Only for comparisons of rows with each other.
    RowTally non_numbers{};
    RowTally numeric_texts{};
    bool has_number = false;
    bool hides_member = false;  // it is built in, and a row has a member of that name
    bool is_estimate = false;   // `unusable` is a lower bound

    static auto fields(auto& it) {
        return field_list(it.unusable,
                          it.altered,
                          it.non_numbers,
                          it.numeric_texts,
                          it.has_number,
                          it.hides_member,
                          it.is_estimate);
    }
};

struct Omissions {
    void merge(const Omissions& other);

    RowTally without_fields{};  // neither a JSON object nor a hash
    RowTally unread{};          // as Row::is_unread
    // The parts of formulas follow the uses of fields. Their `unusable` counts unsuitable operands,
    // and their `non_numbers` results of another type than the query needs.
    std::vector<UseCounts> uses{};
    // A shard used an index or a protocol of cluster version 3, which may hide omissions.
    bool is_unchecked = false;

    static auto fields(auto& it) {
        return field_list(it.without_fields, it.unread, it.uses, it.is_unchecked);
    }
};

// The warnings that are not about a particular field.
[[nodiscard]] std::vector<std::string> general_warnings(const Omissions& found);

// The order of its uses is part of the protocol between nodes.
//
// Lifetime  Ends before its query.
class OmissionCounter {
public:
    explicit OmissionCounter(const Query& query);

    // Whether a member of a row could be mistaken for a built-in field of the query.
    [[nodiscard]] bool has_built_in_field() const;
    // `truth` is the filter's verdict on the row.
    void note(const Row& row, Truth truth, Evaluator& evaluator, Omissions& to);
    // Counts the mismatches of one row, or of a group, whose key is empty.
    void note_mismatches(ByteView key, std::span<const Mismatch> mismatches, Omissions& to) const;
    // Counts rows that an index lookup skips because their type does not suit the test.
    void note_skipped(const Condition& test, const RowTally& rows, Omissions& to) const;

    // The fields for which warnings() reports values of another type.
    [[nodiscard]] std::vector<Field> mistyped_fields(const Omissions& found) const;
    // Includes general_warnings(). `schema` may be null.
    [[nodiscard]] std::vector<std::string> warnings(const Omissions& found,
                                                    const Schema* schema) const;

private:
    enum class Role : std::uint8_t { kTest, kNullTest, kSum, kExtreme, kOrder, kGroup, kColumn };

    struct Use {
        const Field* field = nullptr;
        Role role = Role::kColumn;
        unsigned tags = 0;  // that it can use, as tag_bit()
        bool may_hide_member = false;
    };

    void add(const Field& field, Role role, unsigned tags);
    void add(const Expression& expression, Role plain_role);
    void add_aggregate(Expression::Function function, const Field& operand);
    void add_parts(const Field& field);
    void find_hidden_members();
    void note_incomplete(const Row& row, Truth truth, Evaluator& evaluator, Omissions& to);
    void note_value(const Use& use, const Row& row, UseCounts& to);
    [[nodiscard]] static std::string warning_of(const Use& use,
                                                const UseCounts& counts,
                                                const Schema* schema);

    const Query& query_;
    std::vector<Use> uses_;
    std::vector<const Field*> parts_;  // of formulas
    bool reads_text_ = false;          // as Field::reads_text()
    Bytes scratch_;
};

}  // namespace kvstore::query
