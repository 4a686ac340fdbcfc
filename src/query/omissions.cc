#include "query/omissions.h"

#include <algorithm>
#include <array>
#include <bit>

#include "query/internal/schema_node.h"

namespace kvstore::query {
namespace {

constexpr unsigned kScalarTags =
    tag_bit(Tag::kBool) | tag_bit(Tag::kNumber) | tag_bit(Tag::kString);
constexpr unsigned kAllTags = kScalarTags | tag_bit(Tag::kArray) | tag_bit(Tag::kObject);

// In the order of Json::Type.
constexpr std::array kTagsOfTypes{
    Tag::kNull, Tag::kBool, Tag::kNumber, Tag::kNumber, Tag::kString, Tag::kArray, Tag::kObject};

// The types but null that the schema allows at the field.
unsigned declared_tags(const Schema* schema, const Field& field) {
    if (schema == nullptr || field.members.empty()) {
        return kAllTags;
    }
    const unsigned types = schema->types_at(field.members);
    unsigned tags = 0;
    for (std::size_t i = 1; i < kTagsOfTypes.size(); ++i) {
        tags |= (types & internal::bit_of(static_cast<Json::Type>(i))) != 0
                    ? tag_bit(kTagsOfTypes[i])
                    : 0;
    }
    return tags;
}

std::string rows_text(const RowTally& rows) {
    const std::string text = std::to_string(rows.count) + (rows.count == 1 ? " row" : " rows");
    return rows.key.empty()
               ? text
               : text + (rows.count == 1 ? " (key " : " (such as key ") + in_quotes(rows.key) + ")";
}

std::string cast_advice(Field field, Cast cast) {
    field.cast = cast;
    return "; write " + in_quotes(field.text()) + " to convert the values";
}

std::string unusable_warning(const Field& field,
                             unsigned tags,
                             const UseCounts& counts,
                             const Schema* schema) {
    const std::string name = in_quotes(field.text());
    const std::string rows = (counts.is_estimate ? "at least " : "") + rows_text(counts.unusable);
    if (field.is_computed()) {
        return name + " counts as null in " + rows +
               ", where the value cannot be converted or compared";
    }
    if ((tags & kScalarTags) == kScalarTags) {
        return name + " is an array or an object in " + rows + ", where it counts as null";
    }
    const auto tag = static_cast<Tag>(std::countr_zero(tags));
    const auto type =
        static_cast<Json::Type>(std::ranges::find(kTagsOfTypes, tag) - kTagsOfTypes.begin());
    std::string text = name + " is used as " + std::string(describe(type)) +
                       ", but has another type in " + rows + ", where it counts as null";
    if ((declared_tags(schema, field) & tags) == 0) {
        text += "; the schema gives it another type";
    }
    switch (tag) {
        case Tag::kBool: return text + cast_advice(field, Cast::kBoolean);
        case Tag::kNumber: return text + cast_advice(field, Cast::kNumber);
        case Tag::kString: return text + cast_advice(field, Cast::kText);
        default: return text + "; `contains` looks for an item, and not for a part of a text";
    }
}

std::string part_warning(const Field& part, const UseCounts& counts) {
    const bool is_of_operand = counts.unusable.count != 0;
    const RowTally& rows = is_of_operand ? counts.unusable : counts.non_numbers;
    const std::string start =
        in_quotes(part.text()) + " counts as null in " + rows_text(rows) + ": ";
    return start + std::string(is_of_operand ? operand_advice(part.operation)
                                             : "its type does not suit the test or the aggregate; "
                                               "convert it with a cast");
}

}  // namespace

void RowTally::add(ByteView its_key, std::uint64_t rows) {
    // More than in_quotes() shows.
    constexpr std::size_t kKeyBytesMax = 400;
    if (!its_key.empty() && (key.empty() || its_key < key)) {
        key = its_key.substr(0, kKeyBytesMax);
    }
    count += rows;
}

void Omissions::merge(const Omissions& other) {
    without_fields.add(other.without_fields.key, other.without_fields.count);
    unread.add(other.unread.key, other.unread.count);
    is_unchecked = is_unchecked || other.is_unchecked;
    uses.resize(std::max(uses.size(), other.uses.size()));
    for (std::size_t i = 0; i < other.uses.size(); ++i) {
        const UseCounts& more = other.uses[i];
        for (const auto tally : {&UseCounts::unusable,
                                 &UseCounts::altered,
                                 &UseCounts::non_numbers,
                                 &UseCounts::numeric_texts}) {
            (uses[i].*tally).add((more.*tally).key, (more.*tally).count);
        }
        for (const auto flag :
             {&UseCounts::has_number, &UseCounts::hides_member, &UseCounts::is_estimate}) {
            uses[i].*flag = uses[i].*flag || more.*flag;
        }
    }
}

OmissionCounter::OmissionCounter(const Query& query) : query_(query) {
    for (const Condition& test : query.where) {
        if (test.test == Condition::Test::kIsNull) {
            add(test.field, Role::kNullTest, kAllTags);
        } else if (!test.constants.empty()) {
            add(test.field, Role::kTest, test.tags());
        }
    }
    for (const Order& order : query.order_by) {
        add(order.expression, Role::kOrder);
    }
    for (const Field& field : query.group_by) {
        add(field, Role::kGroup, kAllTags);
    }
    for (const Column& column : query.select) {
        add(column.expression, Role::kColumn);
    }
    for (const Condition& test : query.having) {
        if (test.test > Condition::Test::kNot) {
            add(test.field, Role::kGroup, kAllTags);
        }
        // A field of a group has no stored value, whose type a use could check.
        if (test.test > Condition::Test::kNot && !test.field.is_formula()) {
            add_parts(test.field);
        }
    }
    for (const Field* const field : query.top_fields()) {
        if (field->is_formula()) {
            add_parts(*field);
        }
    }
    reads_text_ = std::ranges::any_of(query.all_fields(), &Field::reads_text);
    find_hidden_members();
}

void OmissionCounter::add_parts(const Field& field) {
    parts_.push_back(&field);
    for (const Field& operand : field.operands) {
        add_parts(operand);
    }
}

void OmissionCounter::find_hidden_members() {
    // Neither `select *` nor a query that also names the member has confused the two.
    const auto selects = [this](Field::Source source) {
        return std::ranges::count(query_.select,
                                  Expression{.field = {.source = source}},
                                  &Column::expression) != 0;
    };
    const bool selects_all =
        selects(Field::Source::kKey) && (selects(Field::Source::kValue) || reads_text_);
    for (Use& use : uses_) {
        const auto names_member = [&use](const Use& other) {
            return !other.field->members.empty() &&
                   other.field->first_name() == use.field->first_name();
        };
        use.may_hide_member = use.field->members.empty() &&
                              (use.role != Role::kColumn || !selects_all) &&
                              std::ranges::none_of(uses_, names_member);
    }
}

void OmissionCounter::add(const Field& field, Role role, unsigned tags) {
    if (is_aggregate_call(field)) {
        add_aggregate(static_cast<Expression::Function>(field.operation), field.operands.front());
        return;
    }
    if (field.is_formula()) {
        // An Evaluator finds the operands of another type.
        for (const Field& operand : field.operands) {
            add(operand,
                role <= Role::kNullTest || role == Role::kColumn ? role : Role::kGroup,
                kAllTags);
        }
        return;
    }
    const auto same = std::ranges::find_if(uses_, [&](const Use& use) {
        return use.role == role && (use.tags == kAllTags) == (tags == kAllTags) &&
               *use.field == field;
    });
    if (same != uses_.end()) {
        same->tags |= tags;
    } else {
        uses_.push_back({.field = &field, .role = role, .tags = tags});
    }
}

void OmissionCounter::add(const Expression& expression, Role plain_role) {
    if (expression.is_aggregate()) {
        add_aggregate(expression.function, expression.field);
    } else {
        add(expression.field, plain_role, kAllTags);
    }
}

void OmissionCounter::add_aggregate(Expression::Function function, const Field& operand) {
    using enum Expression::Function;
    if (function == kSum || function == kAvg) {
        add(operand, Role::kSum, tag_bit(Tag::kNumber));
    } else if (function == kMin || function == kMax) {
        add(operand, Role::kExtreme, kScalarTags);
    } else if (operand != Expression::count_all().field) {
        add(operand, Role::kGroup, kAllTags);
    }
}

bool OmissionCounter::has_built_in_field() const {
    return std::ranges::any_of(uses_, &Use::may_hide_member);
}

void OmissionCounter::note(const Row& row, Truth truth, Evaluator& evaluator, Omissions& to) {
    if (uses_.empty()) {
        return;
    }
    to.uses.resize(std::max(to.uses.size(), uses_.size()));
    if (!row.object || !row.altered.empty()) {
        note_incomplete(row, truth, evaluator, to);
    }
    for (std::size_t i = 0; i < uses_.size(); ++i) {
        const Use& use = uses_[i];
        if (use.may_hide_member && row.object && row.object->find(use.field->first_name())) {
            to.uses[i].hides_member = true;
        }
        // A value counts only where it could have changed the result.
        if (use.role != Role::kNullTest && (use.role <= Role::kOrder || use.field->is_computed()) &&
            truth == (use.role == Role::kTest ? Truth::kUnknown : Truth::kTrue)) {
            note_value(use, row, to.uses[i]);
        }
    }
}

void OmissionCounter::note_mismatches(ByteView key,
                                      std::span<const Mismatch> mismatches,
                                      Omissions& to) const {
    for (const Mismatch& mismatch : mismatches) {
        if (const auto found = std::ranges::find(parts_, mismatch.field); found != parts_.end()) {
            const std::size_t place =
                uses_.size() + static_cast<std::size_t>(found - parts_.begin());
            to.uses.resize(std::max(to.uses.size(), place + 1));
            (mismatch.is_of_result ? to.uses[place].non_numbers : to.uses[place].unusable).add(key);
        }
    }
}

void OmissionCounter::note_incomplete(const Row& row,
                                      Truth truth,
                                      Evaluator& evaluator,
                                      Omissions& to) {
    // A query that casts `value` expects plain strings.
    const auto is_incomplete = [&](const Use& use) {
        return use.field->is_incomplete_in(row) &&
               (!reads_text_ || !row.text || row.object || !use.field->members.empty());
    };
    if (std::ranges::none_of(uses_, is_incomplete)) {
        return;
    }
    const bool is_in_doubt = test_complete_fields(query_.where, row, evaluator) == Truth::kUnknown;
    for (std::size_t i = 0; i < uses_.size(); ++i) {
        const bool is_test = uses_[i].role <= Role::kNullTest;
        if (!is_incomplete(uses_[i]) || !(is_test ? is_in_doubt : truth == Truth::kTrue)) {
            continue;
        }
        if (!row.object) {
            (row.is_unread ? to.unread : to.without_fields).add(row.key);
            return;
        }
        to.uses[i].altered.add(row.key);
    }
}

void OmissionCounter::note_value(const Use& use, const Row& row, UseCounts& to) {
    const Field& field = *use.field;
    const std::optional<Json> found = field.find_in(row);
    scratch_.clear();
    if (field.source != Field::Source::kValue) {
        field.put_stored(scratch_, row);
    }
    Tag tag = found ? kTagsOfTypes[static_cast<std::size_t>(found->type())] : tag_of(scratch_);
    if (tag <= Tag::kNull && !(row.text && field.reads_text())) {
        return;
    }
    if (field.cast == Cast::kText && field.left == 0) {
        tag = Tag::kString;
    } else if (field.is_computed()) {
        scratch_.clear();
        field.put(scratch_, row);
        tag = tag_of(scratch_);
    }
    if ((tag_bit(tag) & use.tags) == 0) {
        to.unusable.add(row.key);
    } else if (tag == Tag::kNumber) {
        to.has_number = true;
    } else if (found && !field.is_computed() &&
               (use.role == Role::kExtreme || use.role == Role::kOrder)) {
        to.non_numbers.add(row.key);
        if (tag == Tag::kString && is_number_text(found->as_string())) {
            to.numeric_texts.add(row.key);
        }
    }
}

void OmissionCounter::note_skipped(const Condition& test,
                                   const RowTally& rows,
                                   Omissions& to) const {
    to.uses.resize(std::max(to.uses.size(), uses_.size()));
    for (std::size_t i = 0; i < uses_.size() && test.test != Condition::Test::kIsNull; ++i) {
        if (uses_[i].role == Role::kTest && *uses_[i].field == test.field) {
            to.uses[i].unusable.add(rows.key, rows.count);
            to.uses[i].is_estimate = true;
        }
    }
}

std::vector<Field> OmissionCounter::mistyped_fields(const Omissions& found) const {
    std::vector<Field> all;
    for (std::size_t i = 0; i < std::min(uses_.size(), found.uses.size()); ++i) {
        if (found.uses[i].unusable.count != 0) {
            all.push_back(*uses_[i].field);
        }
    }
    return all;
}

std::string OmissionCounter::warning_of(const Use& use,
                                        const UseCounts& counts,
                                        const Schema* schema) {
    const Field& field = *use.field;
    const std::string_view name = field.first_name();
    if (counts.hides_member || (use.may_hide_member && schema != nullptr &&
                                std::ranges::count(schema->property_names(), name) != 0)) {
        return in_quotes(name) +
               " is the built-in field, but rows also have a member of that name; write value." +
               std::string(name) + " for the member";
    }
    if (counts.unusable.count != 0) {
        return unusable_warning(field, use.tags, counts, schema);
    }
    if (counts.has_number && counts.non_numbers.count != 0) {
        return in_quotes(field.text()) + " has numbers, and another type in " +
               rows_text(counts.non_numbers) + ", so it is compared by type first" +
               cast_advice(field, Cast::kNumber);
    }
    // Names and codes are often ordered as text, and some of them look like numbers.
    if (counts.numeric_texts.count != 0 &&
        (use.role == Role::kExtreme ||
         (2 * counts.numeric_texts.count >= counts.non_numbers.count &&
          declared_tags(schema, field) != tag_bit(Tag::kString)))) {
        return in_quotes(field.text()) + " is a number stored as text in " +
               rows_text(counts.numeric_texts) + ", so '9' is above '100'" +
               cast_advice(field, Cast::kNumber);
    }
    return "";
}

std::vector<std::string> OmissionCounter::warnings(const Omissions& found,
                                                   const Schema* schema) const {
    std::vector<std::string> all;
    const auto add_once = [&all](std::string text) {
        if (!text.empty() && std::ranges::count(all, text) == 0) {
            all.push_back(std::move(text));
        }
    };
    for (std::size_t i = 0; i < uses_.size(); ++i) {
        const UseCounts counts = i < found.uses.size() ? found.uses[i] : UseCounts();
        add_once(warning_of(uses_[i], counts, schema));
        if (counts.altered.count != 0) {
            add_once(in_quotes(uses_[i].field->first_name()) + " could not be read exactly in " +
                     rows_text(counts.altered) +
                     ": it has invalid Unicode, a number out of range or more than 32 levels; get "
                     "the key for its exact value");
        }
    }
    constexpr std::size_t kPartWarningsMax = 8;
    const std::size_t size_max = all.size() + kPartWarningsMax;
    for (std::size_t i = uses_.size();
         i < std::min(found.uses.size(), uses_.size() + parts_.size()) && all.size() < size_max;
         ++i) {
        if (found.uses[i].unusable.count != 0 || found.uses[i].non_numbers.count != 0) {
            add_once(part_warning(*parts_[i - uses_.size()], found.uses[i]));
        }
    }
    std::ranges::for_each(general_warnings(found), add_once);
    return all;
}

std::vector<std::string> general_warnings(const Omissions& found) {
    std::vector<std::string> all;
    if (found.unread.count != 0) {
        all.emplace_back(
            "the value could not be read in " + rows_text(found.unread) +
            ", so all fields are null there: it is malformed JSON, or a hash above 8 MiB");
    }
    if (found.without_fields.count != 0) {
        all.emplace_back("the value is no JSON object or hash in " +
                         rows_text(found.without_fields) +
                         ", so all fields are null there; `where value is not null` leaves such "
                         "rows out, and cast(value as text) reads a plain string");
    }
    if (found.is_unchecked) {
        all.emplace_back(
            "large hashes and unusual values may be left out until the upgrade is finalized with "
            "`kvstore cluster upgrade`, and the indexes have been rebuilt");
    }
    return all;
}

}  // namespace kvstore::query
