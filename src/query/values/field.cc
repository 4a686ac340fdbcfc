#include "query/values/field.h"

#include <algorithm>
#include <array>

#include "base/json_escape.h"
#include "query/values/operation.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

// In the order of Field::Source.
constexpr auto kSourceNames = std::to_array<std::string_view>({"value",
                                                               "key",
                                                               "_size",
                                                               "_version",
                                                               "_revision",
                                                               "_expires_at",
                                                               "_type",
                                                               "_prefix",
                                                               "_size_class",
                                                               "_ttl_class",
                                                               "_length"});

bool starts_character(char byte) {
    return (static_cast<unsigned char>(byte) & 0xc0U) != 0x80U;
}

void put_count(Bytes& to, std::optional<std::uint64_t> count) {
    if (count) {
        put_integer(to, *count);
    } else {
        put_tag(to, Tag::kNull);
    }
}

ByteView prefix_of(const Row& row) {
    const std::size_t delimiter = row.key.find_first_of(":/", row.prefix_size);
    return row.key.substr(0, delimiter == ByteView::npos ? row.prefix_size : delimiter + 1);
}

std::uint64_t size_class_of(const Row& row) {
    std::uint64_t bound = 16;
    while (bound < row.size) {
        bound *= 4;
    }
    return bound;
}

std::optional<std::uint64_t> ttl_class_of(const Row& row) {
    constexpr std::uint64_t kDay = 86'400;
    constexpr auto kBounds = std::to_array<std::uint64_t>(
        {60, 3600, kDay, 7 * kDay, 30 * kDay, 365 * kDay, 36'500 * kDay});
    if (row.expires_at_ms == 0) {
        return std::nullopt;
    }
    const std::uint64_t seconds = (std::max(row.expires_at_ms, row.now_ms) - row.now_ms) / 1000;
    return *std::ranges::lower_bound(kBounds, std::min(seconds, kBounds.back()));
}

std::optional<ByteView> text_in(const Field& field, const Row& row) {
    if (field.source == Field::Source::kPrefix) {
        return prefix_of(row);
    }
    if (field.source == Field::Source::kKey || field.source == Field::Source::kType) {
        return field.source == Field::Source::kKey ? row.key : row.type;
    }
    const std::optional<Json> found = field.find_in(row);
    return found && found->is(Json::Type::kString) ? std::optional(found->as_string())
                                                   : std::nullopt;
}

}  // namespace

bool starts_like_object(ByteView value) {
    const std::size_t first = value.find_first_not_of(" \t\r\n");
    return first != ByteView::npos && value[first] == '{';
}

std::optional<Json> parse_object(JsonParser& parser, ByteView value) {
    // A large value of another kind must not make the parser grow.
    return starts_like_object(value) ? parser.try_parse(value) : std::nullopt;
}

std::optional<std::string> hash_as_json(JsonParser& parser,
                                        std::span<const std::pair<ByteView, ByteView>> fields,
                                        std::span<const std::string> numeric) {
    std::string text = "{";
    for (const auto& [name, value] : fields) {
        if (!is_utf8(name) || !is_utf8(value)) {
            return std::nullopt;
        }
        append_json_string(text += text.size() > 1 ? "," : "", name);
        text += ':';
        const std::optional<Json> number =
            std::ranges::binary_search(numeric, name, std::less<ByteView>())
                ? parser.try_parse(value)
                : std::nullopt;
        if (number && number->is_number()) {
            text += value;
        } else if (const bool is_true = value == "true" || value == "1";
                   (is_true || value == "false" || value == "0") &&
                   std::ranges::binary_search(numeric, boolean_entry(name))) {
            text += is_true ? "true" : "false";
        } else {
            append_json_string(text, value);
        }
    }
    return text += '}';
}

Result<Field> Field::of_names(std::vector<std::string> names) {
    if (names.empty() || names.size() > kJsonDepthMax) {
        return Status(Code::kInvalidArgument, "a field has 1 to 32 names");
    }
    if (!std::ranges::all_of(names, [](const std::string& name) { return is_utf8(name); })) {
        return Status(Code::kInvalidArgument, "the name of a field must be UTF-8");
    }
    const auto* const known = std::ranges::find(kSourceNames, names.front());
    if (known == kSourceNames.end()) {
        return Field{.members = std::move(names)};
    }
    const auto source = static_cast<Source>(known - kSourceNames.begin());
    if (source != Source::kValue && names.size() > 1) {
        return Status(Code::kInvalidArgument,
                      in_quotes(*known) + " is a built-in field; write value." + names.front() +
                          " for a member with that name");
    }
    names.erase(names.begin());
    return Field{.source = source, .members = std::move(names)};
}

Result<Field> Field::parse(std::string_view path) {
    std::vector<std::string> names(1);
    for (const char c : path) {
        if (c != '.') {
            names.back() += c;
        } else if (names.size() <= kJsonDepthMax) {
            names.emplace_back();
        }
    }
    if (std::ranges::count(names, "") != 0) {
        return Status(Code::kInvalidArgument,
                      in_quotes(path) + " is no field; write one as `total` or `customer.id`");
    }
    return of_names(std::move(names));
}

void Field::transfer(Bytes& to) const {
    packed_field_list(source, cast, members, left)(to);
    if (is_formula()) {
        field_list(operation, constants, operands)(to);
    }
}

void Field::transfer(Decoder& from, std::size_t depth) {
    packed_field_list(source, cast, members, left)(from);
    if (!is_formula()) {
        return;
    }
    field_list(operation, constants)(from);
    for (std::uint64_t count = from.varint(); count > 0 && from.ok(); --count) {
        if (depth == kFormulaDepthMax) {
            from.bytes(from.rest().size() + 1);  // makes the decoder fail
        } else {
            operands.emplace_back().transfer(from, depth + 1);
        }
    }
}

bool Field::is_valid() const {
    return cast <= Cast::kBoolean &&
           (is_formula() ? is_valid_formula(*this) : source <= Source::kLength);
}

std::string Field::text() const {
    // The checks of decoded fields name them in their errors.
    if (!is_valid()) {
        return "?";
    }
    if (is_formula()) {
        return formula_text(*this, Constants::kShown);
    }
    std::string path;
    if (members.empty() || std::ranges::count(kSourceNames, members.front()) != 0) {
        path.append(kSourceNames.at(static_cast<std::size_t>(source))) += '.';
    }
    for (const std::string& member : members) {
        path.append(member) += '.';
    }
    path.pop_back();
    if (left != 0) {
        path = "left(" + path + ", " + std::to_string(left) + ")";
    }
    return cast == Cast::kNone ? path
                               : "cast(" + path + " as " + std::string(cast_name(cast)) + ")";
}

std::string_view Field::first_name() const {
    if (is_formula()) {
        return {};
    }
    return members.empty() ? kSourceNames.at(static_cast<std::size_t>(source)) : members.front();
}

bool Field::is_incomplete_in(const Row& row) const {
    return source == Source::kValue && !(row.text && reads_text()) &&
           (!row.object ||
            (members.empty() ? !row.altered.empty()
                             : std::ranges::binary_search(row.altered, members.front())));
}

std::optional<Json> Field::find_in(const Row& row) const {
    std::optional<Json> found = source == Source::kValue ? row.object : std::nullopt;
    for (const std::string& member : members) {
        found = found ? found->find(member) : std::nullopt;
    }
    return found;
}

void Field::put(Bytes& to, const Row& row) const {
    const std::size_t start = to.size();
    if (row.text && reads_text()) {
        put_string(to, *row.text);
    } else if (left == 0) {
        put_stored(to, row);
    } else if (const std::optional<ByteView> whole = text_in(*this, row)) {
        put_string(to, first_characters(*whole, left));
    } else {
        put_tag(to, Tag::kNull);
    }
    if (cast != Cast::kNone) {
        const Bytes operand = to.substr(start);
        to.resize(start);
        put_cast(to, operand, cast);
    }
}

void Field::put_stored(Bytes& to, const Row& row) const {
    switch (source) {
        case Source::kKey: put_string(to, row.key); return;
        case Source::kType: put_string(to, row.type); return;
        case Source::kSize: put_count(to, row.size); return;
        case Source::kVersion: put_count(to, row.version); return;
        case Source::kRevision: put_count(to, row.revision); return;
        case Source::kPrefix: put_string(to, prefix_of(row)); return;
        case Source::kSizeClass: put_count(to, size_class_of(row)); return;
        case Source::kTtlClass: put_count(to, ttl_class_of(row)); return;
        case Source::kLength: put_count(to, row.length); return;
        case Source::kExpiresAt:
            put_count(to, row.expires_at_ms != 0 ? std::optional(row.expires_at_ms) : std::nullopt);
            return;
        case Source::kValue:
        case Source::kFormula: break;
    }
    if (const std::optional<Json> found = find_in(row)) {
        put_json(to, *found);
    } else {
        put_tag(to, Tag::kNull);
    }
}

std::string in_quotes(std::string_view name) {
    constexpr std::size_t kShownMax = 80;
    const std::string_view shown = first_characters(name.substr(0, 4 * kShownMax), kShownMax);
    std::string text = "'";
    append_json_escaped(text, shown);
    return text + (shown.size() < name.size() ? "...'" : "'");
}

std::string_view first_characters(std::string_view text, std::size_t count) {
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (starts_character(text[at]) && count-- == 0) {
            return text.substr(0, at);
        }
    }
    return text;
}

std::size_t count_characters(std::string_view text) {
    return static_cast<std::size_t>(std::ranges::count_if(text, starts_character));
}

}  // namespace kvstore::query
