#include "query/internal/sql_expressions.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "base/parse.h"
#include "query/filter.h"
#include "query/formula/functions.h"

namespace kvstore::query::internal {
namespace {

using Kind = Token::Kind;

// Where a field may stand, these would make an error appear later and less clearly.
constexpr auto kReservedWords = std::to_array<std::string_view>(
    {"and", "as", "distinct", "false", "from", "not", "null", "or", "select", "true", "where"});

// After these, `case` is the name of a field.
constexpr auto kWordsAfterAField = std::to_array<std::string_view>(
    {"and",   "as", "asc", "between", "desc",  "else", "end",   "escape", "from", "group", "having",
     "ilike", "in", "is",  "like",    "limit", "not",  "nulls", "offset", "or",   "order", "then"});

struct Sign {
    std::string_view text;
    Operation operation = Operation::kEqual;
    int tightness = 0;  // 0: a comparison
};

constexpr int kTightnessMax = 3;
constexpr auto kSigns = std::to_array<Sign>({
    {"=", Operation::kEqual},
    {"==", Operation::kEqual},
    {"!=", Operation::kEqual},
    {"<>", Operation::kEqual},
    {"<", Operation::kLess},
    {"<=", Operation::kAtMost},
    {">", Operation::kGreater},
    {">=", Operation::kAtLeast},
    {"||", Operation::kJoin, 1},
    {"+", Operation::kAdd, 2},
    {"-", Operation::kSubtract, 2},
    {"*", Operation::kMultiply, 3},
    {"/", Operation::kDivide, 3},
    {"%", Operation::kRemainder, 3},
});

constexpr auto kDateUnits = std::to_array<std::string_view>(
    {"year", "quarter", "month", "day", "hour", "minute", "second"});

constexpr std::size_t kNestingMax = 40;
// Enough for the largest filter, whose conditions are no parts of formulas.
constexpr std::size_t kParsedPartsMax = 4 * kFormulaPartsMax;

const Sign* find_sign(const SqlTokens& tokens, int tightness) {
    const auto* const found = std::ranges::find_if(kSigns, [&](const Sign& sign) {
        return sign.tightness == tightness && tokens.is(sign.text);
    });
    return found != kSigns.end() ? found : nullptr;
}

bool is_at_constant(const SqlTokens& tokens) {
    const Kind kind = tokens.current().kind;
    return kind == Kind::kString || kind == Kind::kNumber || tokens.is("?") || tokens.is("true") ||
           tokens.is("false") || tokens.is("null") ||
           (tokens.is("-") && tokens.ahead().current().kind == Kind::kNumber);
}

bool is_at_subquery(const SqlTokens& tokens) {
    return tokens.is("(") && tokens.ahead().is("select");
}

bool is_at_case(const SqlTokens& tokens) {
    if (!tokens.is("case")) {
        return false;
    }
    const SqlTokens next = tokens.ahead();
    if (next.current().kind == Kind::kSymbol || next.current().kind == Kind::kEnd) {
        return next.is("(") || next.is("?");
    }
    return std::ranges::count(kWordsAfterAField, next.keyword()) == 0 ||
           (next.ahead().is("when") && !is_reserved_word(next.keyword()));
}

// A list of braces would copy them.
template <typename... Fields>
std::vector<Field> fields_of(Fields... fields) {
    std::vector<Field> all;
    (all.push_back(std::move(fields)), ...);
    return all;
}

Field text_constant(std::string_view text) {
    return make_constant(text_value(text));
}

Field null_constant() {
    return make_constant(null_value());
}

std::optional<std::string> text_of_constant(const Field& field) {
    const Bytes* const constant = find_constant(field);
    return constant != nullptr && tag_of(*constant) == Tag::kString
               ? std::optional(string_of(*constant))
               : std::nullopt;
}

std::optional<Int128> integer_of_constant(const Field& field) {
    const Bytes* const constant = find_constant(field);
    return constant != nullptr && tag_of(*constant) == Tag::kNumber ? number_of(*constant).integer
                                                                    : std::nullopt;
}

// Whether the text begins as 2026-01-31 does, which would be two subtractions.
bool starts_with_date(std::string_view text) {
    constexpr std::string_view kForm = "0000-00-00";
    return std::ranges::equal(text.substr(0, kForm.size()), kForm, [](char c, char wanted) {
        return wanted == '-' ? c == '-' : c >= '0' && c <= '9';
    });
}

// A test of constants has become its result.
bool is_test(const Field& field) {
    if (const Bytes* const constant = find_constant(field)) {
        return tag_of(*constant) == Tag::kBool;
    }
    return field.is_formula() &&
           traits_of(field.operation).family == OperationTraits::Family::kTest;
}

std::size_t depth_of(const Field& field) {
    std::size_t deepest = 0;
    for (const Field& operand : field.operands) {
        deepest = std::max(deepest, depth_of(operand));
    }
    return deepest + 1;
}

// A comparison with null is never true, and so is a mistake.
Status check_compared(const Field& subject, const Field& other) {
    if (other != null_constant()) {
        return {};
    }
    return {Code::kInvalidArgument,
            "the test of " + in_quotes(subject.text()) + " compares with null; use `is null`"};
}

Status check_operand_count(std::string_view name,
                           std::size_t count,
                           std::size_t least,
                           std::size_t most) {
    // Too many parts get the error of that limit.
    if (count >= least && (count <= most || most == kFormulaPartsMax)) {
        return {};
    }
    std::string wanted = std::to_string(least);
    if (most != least) {
        wanted += most == kFormulaPartsMax ? " or more" : " to " + std::to_string(most);
    }
    return {Code::kInvalidArgument,
            "the function " + in_quotes(name) + " takes " + wanted +
                (most == 1 ? " argument" : " arguments") + ", not " + std::to_string(count)};
}

Status refuse_function(std::string_view name) {
    const std::string_view near = nearest_spelling(name, function_names());
    return {Code::kInvalidArgument,
            "the function " + in_quotes(name) + " is not supported; " +
                (near.empty() ? "the query reference lists the functions"
                              : "did you mean " + in_quotes(near) + "?")};
}

}  // namespace

bool is_reserved_word(std::string_view word) {
    return std::ranges::count(kReservedWords, word) != 0;
}

SqlExpressions::SqlExpressions(SqlTokens& tokens,
                               std::string table,
                               std::span<const Bytes> parameters,
                               std::uint64_t now_ms)
    : tokens_(tokens), table_(std::move(table)), parameters_(parameters), now_ms_(now_ms) {}

Status SqlExpressions::refuse(std::size_t at, std::string message) const {
    return tokens_.locate({Code::kInvalidArgument, std::move(message)}, at);
}

// ---- making formulas ----

Status SqlExpressions::count_part() {
    if (++part_count_ <= kParsedPartsMax) {
        return {};
    }
    return tokens_.locate({Code::kTooLarge,
                           "a query has at most 1,024 conditions, and 4,096 parts of other "
                           "expressions; use `in` for a list"},
                          offset());
}

Result<Field> SqlExpressions::make(std::size_t at,
                                   Operation operation,
                                   std::vector<Field> operands) {
    return finish(at, make_formula(operation, std::move(operands)));
}

Result<Field> SqlExpressions::finish(std::size_t at, Field formula) {
    constexpr std::size_t kComputedBytesMax = 64U << 10U;
    KVSTORE_TRY_OK(count_part());
    if (depth_of(formula) > kFormulaDepthMax) {
        return tokens_.locate(
            {Code::kTooLarge, "an expression has more than 100 levels of operations"}, at);
    }
    if (!formula.is_formula() || is_aggregate_call(formula) || steps_ > kStepsMax ||
        !std::ranges::all_of(formula.operands, find_constant)) {
        return formula;
    }
    Evaluator evaluator;
    Bytes value = evaluator.value_of(formula, {});
    steps_ += evaluator.steps();
    if (!evaluator.status().ok()) {
        return tokens_.locate(evaluator.status(), at);
    }
    if (!evaluator.mismatches().empty()) {
        return refuse(at,
                      in_quotes(formula.text()) +
                          " cannot be computed: " + std::string(operand_advice(formula.operation)));
    }
    // A null stays a formula, since a comparison with the constant null is refused.
    if (tag_of(value) == Tag::kNull || value.size() > kComputedBytesMax) {
        return formula;
    }
    return make_constant(std::move(value));
}

Result<Field> SqlExpressions::read_nested(Reader reader) {
    if (depth_ == kNestingMax) {
        return tokens_.locate({Code::kTooLarge,
                               "an expression has more than 40 levels of parentheses, functions, "
                               "`case` and `not`"},
                              offset());
    }
    ++depth_;
    Result<Field> field = (this->*reader)();
    --depth_;
    return field;
}

// ---- tests ----

Result<Field> SqlExpressions::read() {
    return read_joined(Operation::kOr, &SqlExpressions::read_and);
}

Result<Field> SqlExpressions::read_and() {
    return read_joined(Operation::kAnd, &SqlExpressions::read_not);
}

Result<Field> SqlExpressions::read_joined(Operation join, Reader reader) {
    const std::size_t at = offset();
    std::vector<Field> operands;
    do {
        KVSTORE_TRY(operands.emplace_back(), (this->*reader)());
    } while (tokens_.accept(traits_of(join).name));
    if (operands.size() == 1) {
        return std::move(operands.front());
    }
    return make(at, join, std::move(operands));
}

Result<Field> SqlExpressions::read_not() {
    const std::size_t at = offset();
    if (!tokens_.accept("not")) {
        return read_test();
    }
    KVSTORE_TRY(Field inner, read_nested(&SqlExpressions::read_not));
    return make(at, Operation::kNot, fields_of(std::move(inner)));
}

Result<Field> SqlExpressions::read_test() {
    const std::size_t at = offset();
    KVSTORE_TRY(Field field, read_value());
    for (;;) {
        bool is_negated = tokens_.is("!=") || tokens_.is("<>");
        if (const Sign* const sign = find_sign(tokens_, 0)) {
            tokens_.take();
            KVSTORE_TRY(field, read_compared(at, sign->operation, std::move(field)));
        } else if (tokens_.accept("is")) {
            // `is distinct from` is the negation of its operation.
            is_negated = tokens_.accept("not");
            is_negated = is_negated != tokens_.is("distinct");
            KVSTORE_TRY(field, read_is(at, std::move(field)));
        } else if (tokens_.is("not") || tokens_.is("in") || tokens_.is("between") ||
                   tokens_.is("like") || tokens_.is("ilike")) {
            is_negated = tokens_.accept("not");
            KVSTORE_TRY(field, read_keyword_test(at, std::move(field)));
        } else {
            return field;
        }
        if (is_negated) {
            KVSTORE_TRY(field, make(at, Operation::kNot, fields_of(std::move(field))));
        }
    }
}

Result<Field> SqlExpressions::read_compared(std::size_t at, Operation test, Field left) {
    const std::size_t right_at = offset();
    KVSTORE_TRY(Field right, read_value());
    for (const Status& valid : {check_compared(left, right), check_compared(right, left)}) {
        KVSTORE_TRY_OK(valid.ok() ? valid : tokens_.locate(valid, right_at));
    }
    return make(at, test, fields_of(std::move(left), std::move(right)));
}

Result<Field> SqlExpressions::read_is(std::size_t at, Field subject) {
    for (const auto& [word, test] : {std::pair("null", Operation::kIsNull),
                                     std::pair("true", Operation::kIsTrue),
                                     std::pair("false", Operation::kIsFalse)}) {
        if (tokens_.accept(word)) {
            return make(at, test, fields_of(std::move(subject)));
        }
    }
    if (!tokens_.accept("distinct")) {
        return tokens_.unexpected("null, true, false or `distinct from`");
    }
    KVSTORE_TRY_OK(tokens_.expect("from"));
    KVSTORE_TRY(Field other, read_value());
    return make(at, Operation::kIsSame, fields_of(std::move(subject), std::move(other)));
}

// The tests that may follow `not`.
Result<Field> SqlExpressions::read_keyword_test(std::size_t at, Field subject) {
    if (tokens_.accept("in")) {
        return read_in(at, std::move(subject));
    }
    if (tokens_.accept("like")) {
        return read_like(at, Operation::kLike, std::move(subject));
    }
    if (tokens_.accept("ilike")) {
        return read_like(at, Operation::kIlike, std::move(subject));
    }
    if (!tokens_.accept("between")) {
        return tokens_.unexpected("in, between, like or ilike; or write `is not null`");
    }
    std::vector<Field> operands = fields_of(std::move(subject));
    while (operands.size() < 3) {
        KVSTORE_TRY_OK(operands.size() == 2 ? tokens_.expect("and") : Status());
        const std::size_t bound_at = offset();
        KVSTORE_TRY(operands.emplace_back(), read_value());
        const Status valid = check_compared(operands.front(), operands.back());
        KVSTORE_TRY_OK(valid.ok() ? valid : tokens_.locate(valid, bound_at));
    }
    return make(at, Operation::kBetween, std::move(operands));
}

Result<Field> SqlExpressions::read_in(std::size_t at, Field subject) {
    if (is_at_subquery(tokens_)) {
        return refuse(offset(), std::string(kNoSubqueries));
    }
    KVSTORE_TRY_OK(tokens_.expect("("));
    Field test = make_formula(Operation::kIn, std::move(subject));
    do {
        const std::size_t item_at = offset();
        if (test.operands.size() > kConstantsMax) {
            return tokens_.locate({Code::kTooLarge, "a list has at most 10,000 items"}, item_at);
        }
        // A list of constants is one part, however long it is.
        const std::size_t counted = part_count_;
        KVSTORE_TRY(test.operands.emplace_back(), read_value());
        part_count_ = part_count_ == counted + 1 && find_constant(test.operands.back()) != nullptr
                          ? counted
                          : part_count_;
        const Status valid = check_compared(test.operands.front(), test.operands.back());
        KVSTORE_TRY_OK(valid.ok() ? valid : tokens_.locate(valid, item_at));
    } while (tokens_.accept(","));
    KVSTORE_TRY_OK(tokens_.expect(")"));
    const std::span<Field> items = std::span(test.operands).subspan(1);
    if (!std::ranges::all_of(items, find_constant)) {
        part_count_ += items.size();
        return finish(at, std::move(test));
    }
    Field listed = make_formula(Operation::kInConstants, std::move(test.operands.front()));
    for (Field& item : items) {
        listed.constants.push_back(std::move(item.constants.front()));
    }
    std::ranges::sort(listed.constants);
    return finish(at, std::move(listed));
}

Result<Field> SqlExpressions::read_like(std::size_t at, Operation test, Field subject) {
    const std::size_t pattern_at = offset();
    std::vector<Field> operands = fields_of(std::move(subject));
    KVSTORE_TRY(operands.emplace_back(), read_value());
    std::optional<std::string> escape;
    if (tokens_.accept("escape")) {
        KVSTORE_TRY(operands.emplace_back(), read_value());
        escape = text_of_constant(operands.back());
        if (!escape) {
            return refuse(pattern_at, "`escape` takes one character in single quotes");
        }
    }
    if (find_constant(operands[1]) == nullptr) {
        return make(at, test, std::move(operands));
    }
    const std::optional<std::string> pattern = text_of_constant(operands[1]);
    if (!pattern) {
        return refuse(pattern_at, "the pattern of `like` must be a text");
    }
    // A prefix may be longer than other patterns.
    if (test == Operation::kLike && !escape && pattern->ends_with('%') &&
        pattern->find_first_of("%_") == pattern->size() - 1) {
        operands[1] = text_constant(pattern->substr(0, pattern->size() - 1));
        return make(at, Operation::kStartsWith, std::move(operands));
    }
    const Status valid = LikePattern::parse(*pattern, escape).status();
    KVSTORE_TRY_OK(valid.ok() ? valid : tokens_.locate(valid, pattern_at));
    return make(at, test, std::move(operands));
}

// ---- values ----

Result<Field> SqlExpressions::read_value() {
    return read_binary(1);
}

Result<Field> SqlExpressions::read_binary(int tightness) {
    if (tightness > kTightnessMax) {
        return read_signed();
    }
    const std::size_t at = offset();
    KVSTORE_TRY(Field field, read_binary(tightness + 1));
    while (const Sign* const sign = find_sign(tokens_, tightness)) {
        tokens_.take();
        KVSTORE_TRY(Field right, read_binary(tightness + 1));
        KVSTORE_TRY(field,
                    make(at, sign->operation, fields_of(std::move(field), std::move(right))));
    }
    return field;
}

Result<Field> SqlExpressions::read_signed() {
    const std::size_t at = offset();
    if (tokens_.accept("+")) {
        return read_nested(&SqlExpressions::read_signed);
    }
    if (!is_at_constant(tokens_) && tokens_.accept("-")) {
        KVSTORE_TRY(Field inner, read_nested(&SqlExpressions::read_signed));
        return make(at, Operation::kNegate, fields_of(std::move(inner)));
    }
    KVSTORE_TRY(Field field, read_primary());
    while (tokens_.accept("::")) {
        KVSTORE_TRY(field, read_type(at, std::move(field)));
    }
    return field;
}

Result<Field> SqlExpressions::read_primary() {
    const std::size_t at = offset();
    if (is_at_subquery(tokens_) || (tokens_.is("exists") && tokens_.is_call())) {
        return refuse(at, std::string(kNoSubqueries));
    }
    if (tokens_.accept("(")) {
        KVSTORE_TRY(Field inner, read_nested(&SqlExpressions::read));
        KVSTORE_TRY_OK(tokens_.expect(")"));
        return inner;
    }
    if (is_at_case(tokens_)) {
        return read_nested(&SqlExpressions::read_case);
    }
    KVSTORE_TRY_OK(count_part());
    if (is_at_constant(tokens_)) {
        KVSTORE_TRY(Bytes constant, read_constant());
        return make_constant(std::move(constant));
    }
    if (tokens_.is("interval") && tokens_.ahead().current().kind == Kind::kString) {
        return refuse(
            at, "intervals are not supported; write date(x, '-7 days') or date('now', '+1 month')");
    }
    if (tokens_.is("date") && tokens_.ahead().current().kind == Kind::kString) {
        tokens_.take();
        return make_date_call(at, Operation::kDate, fields_of(text_constant(tokens_.take().text)));
    }
    return tokens_.is_call() && !is_reserved_word(tokens_.keyword()) ? read_call() : read_path();
}

Result<Field> SqlExpressions::read_case() {
    const std::size_t at = tokens_.take().offset;
    std::vector<Field> operands;
    const bool has_subject = !tokens_.is("when");
    if (has_subject) {
        KVSTORE_TRY(operands.emplace_back(), read());
    }
    do {
        KVSTORE_TRY_OK(tokens_.expect("when"));
        KVSTORE_TRY(operands.emplace_back(), read());
        KVSTORE_TRY_OK(tokens_.expect("then"));
        KVSTORE_TRY(operands.emplace_back(), read());
    } while (tokens_.is("when"));
    KVSTORE_TRY(operands.emplace_back(), tokens_.accept("else") ? read() : null_constant());
    KVSTORE_TRY_OK(tokens_.expect("end"));
    return make(at, has_subject ? Operation::kCaseOf : Operation::kCase, std::move(operands));
}

Result<std::string> SqlExpressions::read_name(std::string_view expected) {
    const Kind kind = tokens_.current().kind;
    if (is_reserved_word(tokens_.keyword())) {
        return tokens_.unexpected(std::string(expected) + " (a keyword needs double quotes)");
    }
    if (kind != Kind::kWord && kind != Kind::kQuotedName) {
        return tokens_.unexpected(expected);
    }
    return tokens_.take().text;
}

Result<Field> SqlExpressions::read_path() {
    const std::size_t at = offset();
    std::vector<std::string> names;
    do {
        KVSTORE_TRY(names.emplace_back(),
                    read_name(names.empty() ? "a field or a value" : "a field"));
    } while (tokens_.accept("."));
    if (names.size() == 2 && (names.front() == table_ || names.front() == "value")) {
        qualified_.insert(names.back());
    }
    if (names.size() > 1 && names.front() == table_ && table_ != "value") {
        names.erase(names.begin());
    }
    Result<Field> field = Field::of_names(std::move(names));
    return field.ok() ? field : tokens_.locate(field.status(), at);
}

Result<Bytes> SqlExpressions::read_constant() {
    const std::size_t at = offset();
    const bool is_negative = tokens_.is("-") && is_at_constant(tokens_) && tokens_.accept("-");
    Bytes constant;
    if (tokens_.current().kind == Kind::kString) {
        put_string(constant, tokens_.take().text);
    } else if (starts_with_date(tokens_.rest())) {
        return refuse(at, "a date needs single quotes, as in '2026-01-31'");
    } else if (tokens_.current().kind == Kind::kNumber) {
        std::string digits = tokens_.take().text;
        digits.insert(0, std::string(is_negative ? "-" : "") + (digits.front() == '.' ? "0" : ""));
        const std::optional<Json> number = numbers_.try_parse(digits);
        if (!number) {
            return refuse(at,
                          in_quotes(digits) + " is malformed or too large; write 12, -0.5 or 1e30");
        }
        put_json(constant, *number);
    } else if (tokens_.is("true") || tokens_.is("false")) {
        put_bool(constant, tokens_.is("true"));
        tokens_.take();
    } else if (tokens_.accept("null")) {
        put_tag(constant, Tag::kNull);
    } else if (!tokens_.accept("?")) {
        return tokens_.unexpected("a number or ?");
    } else if (parameters_.empty()) {
        return refuse(at, "this question mark has no parameter");
    } else if (tag_of(parameters_.front()) > Tag::kString) {
        return refuse(at, "a parameter needs a string, a number or a boolean");
    } else {
        constant = parameters_.front();
        parameters_ = parameters_.subspan(1);
    }
    return constant;
}

Result<std::uint64_t> SqlExpressions::read_count() {
    const std::size_t at = offset();
    KVSTORE_TRY(Bytes constant, read_constant());
    const std::optional<Int128> count = integer_of_constant(make_constant(std::move(constant)));
    if (!count || *count < 0 || *count > std::numeric_limits<std::int64_t>::max()) {
        return refuse(at, "expected an integer from 0 to 9223372036854775807");
    }
    return static_cast<std::uint64_t>(*count);
}

// ---- functions ----

Result<Field> SqlExpressions::read_call() {
    const std::size_t at = offset();
    const std::string name = tokens_.keyword();
    tokens_.take();
    tokens_.take();
    const std::optional<Operation> operation = find_operation(name);
    if (operation && traits_of(*operation).family == OperationTraits::Family::kAggregate) {
        return read_aggregate(at, *operation);
    }
    if (name == "cast") {
        KVSTORE_TRY(Field field, read_nested(&SqlExpressions::read));
        KVSTORE_TRY_OK(tokens_.expect("as"));
        KVSTORE_TRY(field, read_type(at, std::move(field)));
        KVSTORE_TRY_OK(tokens_.expect(")"));
        return field;
    }
    if (!operation && name != "iif" && name != "if" && name != "now" && name != "extract" &&
        name != "position" && std::ranges::count(kDateUnits, name) == 0) {
        return tokens_.locate(refuse_function(name), at);
    }
    KVSTORE_TRY(std::vector<Field> operands, read_operands(name));
    return make_call(at, name, std::move(operands));
}

// Also reads extract(unit from x), position(a in b) and substring(x from a for b).
Result<std::vector<Field>> SqlExpressions::read_operands(std::string_view name) {
    std::vector<Field> operands;
    if (name == "extract") {
        operands.push_back(text_constant(tokens_.take().text));
        KVSTORE_TRY_OK(tokens_.expect("from"));
    } else if (name == "position") {
        KVSTORE_TRY(operands.emplace_back(), read_nested(&SqlExpressions::read_value));
        KVSTORE_TRY_OK(tokens_.expect("in"));
    } else if (tokens_.accept(")")) {
        return operands;
    }
    do {
        KVSTORE_TRY(operands.emplace_back(), read_nested(&SqlExpressions::read));
    } while (tokens_.accept(",") ||
             (name == "substring" && tokens_.accept(operands.size() == 1 ? "from" : "for")));
    KVSTORE_TRY_OK(tokens_.expect(")"));
    return operands;
}

Result<Field> SqlExpressions::make_call(std::size_t at,
                                        const std::string& name,
                                        std::vector<Field> operands) {
    Operation operation = Operation::kDatePart;
    std::pair<std::size_t, std::size_t> counts(1, 1);
    if (const std::optional<Operation> found = find_operation(name)) {
        operation = *found;
        counts = {traits_of(operation).operands_min, traits_of(operation).operands_max};
    } else if (name == "now") {
        counts = {0, 0};
    } else if (name == "iif" || name == "if") {
        operation = Operation::kCase;
        counts = {3, 3};
    } else if (name == "position" || name == "extract") {
        operation = name == "position" ? Operation::kInstr : operation;
        counts = {2, 2};
    }
    const Status valid = check_operand_count(name, operands.size(), counts.first, counts.second);
    KVSTORE_TRY_OK(valid.ok() ? valid : tokens_.locate(valid, at));
    if (name == "now") {
        return now();
    }
    if (name == "position") {
        std::swap(operands[0], operands[1]);
    } else if (std::ranges::count(kDateUnits, name) != 0) {
        operands.insert(operands.begin(), text_constant(name));
    }
    if (traits_of(operation).family == OperationTraits::Family::kDate) {
        return make_date_call(at, operation, std::move(operands));
    }
    if (operation == Operation::kLeft && !operands[0].is_computed()) {
        if (const Int128 count = integer_of_constant(operands[1]).value_or(0);
            count > 0 && count <= kLeftMax) {
            operands[0].left = static_cast<std::uint32_t>(count);
            return std::move(operands[0]);
        }
    }
    return make(at, operation, std::move(operands));
}

Field SqlExpressions::now() {
    has_used_time_ = true;
    return text_constant(iso_time(now_ms_));
}

Result<Field> SqlExpressions::make_date_call(std::size_t at,
                                             Operation operation,
                                             std::vector<Field> operands) {
    const std::size_t place = operation >= Operation::kStrftime ? 1 : 0;
    if (lower_text(text_of_constant(operands[place]).value_or("")) == "now") {
        operands[place] = now();
    }
    // A wrong format, unit or modifier would make every row null, so they are tried on a date.
    const bool is_number =
        place + 1 < operands.size() &&
        lower_text(text_of_constant(operands[place + 1]).value_or("")) == "unixepoch";
    std::vector<Field> trial;
    trial.reserve(operands.size());
    for (const Field& operand : operands) {
        if (trial.size() == place) {
            trial.push_back(is_number ? make_constant(integer_value(0))
                                      : text_constant("2000-01-01"));
        } else {
            trial.push_back(find_constant(operand) != nullptr ? operand : null_constant());
        }
    }
    if (!make(at, operation, std::move(trial)).ok() && part_count_ <= kParsedPartsMax) {
        return refuse(at,
                      "the function " + in_quotes(traits_of(operation).name) +
                          " has a wrong argument: " + std::string(operand_advice(operation)));
    }
    return make(at, operation, std::move(operands));
}

Result<Field> SqlExpressions::read_aggregate(std::size_t at, Operation aggregate) {
    const bool is_extreme = aggregate == Operation::kMin || aggregate == Operation::kMax;
    const bool is_distinct = tokens_.accept("distinct");
    const Field key{.source = Field::Source::kKey};
    const bool is_star = aggregate == Operation::kCount && !is_distinct && tokens_.accept("*");
    KVSTORE_TRY(Field operand, is_star ? key : read_nested(&SqlExpressions::read));
    if (is_extreme && !is_distinct && tokens_.accept(",")) {
        KVSTORE_TRY(std::vector<Field> operands, read_operands(""));
        operands.insert(operands.begin(), std::move(operand));
        return make_call(
            at, aggregate == Operation::kMin ? "least" : "greatest", std::move(operands));
    }
    KVSTORE_TRY_OK(tokens_.expect(")"));
    if (aggregate == Operation::kCount && !is_distinct && find_constant(operand) != nullptr &&
        operand != null_constant()) {
        operand = key;
    }
    // The sum of a test counts the rows that pass it.
    if (aggregate != Operation::kCount && !is_extreme && is_test(operand)) {
        operand = make_cast(std::move(operand), Cast::kInteger);
    }
    if (tokens_.is_call() && tokens_.accept("filter") && tokens_.accept("(")) {
        KVSTORE_TRY_OK(tokens_.expect("where"));
        KVSTORE_TRY(Field test, read_nested(&SqlExpressions::read));
        KVSTORE_TRY_OK(tokens_.expect(")"));
        operand = make_formula(Operation::kCase,
                               fields_of(std::move(test), std::move(operand), null_constant()));
    }
    if (tokens_.is("over") && tokens_.is_call()) {
        return refuse(offset(), "window functions are not supported; use `group by`");
    }
    if (is_distinct && !is_extreme) {
        operand = make_formula(Operation::kDistinct, std::move(operand));
    }
    return make(at, aggregate, fields_of(std::move(operand)));
}

// decimal(p, s) rounds to s places, and varchar(n) keeps n characters.
Result<Field> SqlExpressions::read_type(std::size_t at, Field operand) {
    const std::string name = tokens_.keyword();
    if (name == "date" || name == "datetime" || name == "timestamp") {
        tokens_.take();
        return make_date_call(at,
                              name == "date" ? Operation::kDate : Operation::kDatetime,
                              fields_of(std::move(operand)));
    }
    const std::optional<Cast> cast = find_cast(name);
    if (!cast) {
        return tokens_.unexpected("number, integer, text, boolean, date or timestamp");
    }
    tokens_.take();
    if (name == "double" || name == "character") {
        tokens_.accept(name == "double" ? "precision" : "varying");
    }
    KVSTORE_TRY(Field field, finish(at, make_cast(std::move(operand), *cast)));
    const bool is_decimal = name == "decimal" || name == "numeric";
    if ((!is_decimal && cast != Cast::kText) || !tokens_.accept("(")) {
        return field;
    }
    KVSTORE_TRY(std::uint64_t count, read_count());
    if (is_decimal) {
        KVSTORE_TRY(count, tokens_.accept(",") ? read_count() : Result<std::uint64_t>(0));
    }
    KVSTORE_TRY_OK(tokens_.expect(")"));
    return make(at,
                is_decimal ? Operation::kRound : Operation::kLeft,
                fields_of(std::move(field), make_constant(integer_value(count))));
}

}  // namespace kvstore::query::internal
