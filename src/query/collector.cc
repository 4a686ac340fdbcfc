#include "query/collector.h"

#include <algorithm>
#include <limits>

#include "base/fields.h"
#include "base/hash.h"
#include "base/json_escape.h"
#include "base/parse.h"
#include "query/internal/groups.h"
#include "query/internal/page_rows.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

using internal::Groups;

// A row may repeat a large value in many columns.
constexpr std::size_t kRowBytesMax = 48U << 20U;

// The next request has to carry the cursor.
constexpr std::size_t kSortKeyBytesMax = 512U << 10U;

struct Cursor {
    std::uint64_t query_hash = 0;
    std::uint64_t earlier_count = 0;
    Bytes after{};

    static auto fields(auto& it) { return field_list(it.query_hash, it.earlier_count, it.after); }
};

std::uint64_t hash_of(const Query& query) {
    return hash64(encode_fields(query));
}

// The number of rows up to the last one of the result, with those that `offset` skips.
std::uint64_t end_count_of(const Query& query) {
    constexpr std::uint64_t kNoEnd = std::numeric_limits<std::uint64_t>::max();
    return query.offset + std::min(query.limit.value_or(kNoEnd), kNoEnd - query.offset);
}

std::uint64_t count_to_skip(const Query& query, std::uint64_t earlier_count) {
    return query.offset - std::min(query.offset, earlier_count);
}

// Appends a member and a comma.
void append_cell(std::string& to, const std::string& name, ByteView ordered) {
    if (tag_of(ordered) == Tag::kString && !is_utf8(string_of(ordered))) {
        append_json_string(to, name + "_base64");
        append_json_string(to += ':', base64_encode(string_of(ordered)));
    } else {
        append_json_string(to, name);
        append_as_json(to += ':', ordered);
    }
    to += ',';
}

Status check_row_size(const std::string& json) {
    return json.size() <= kRowBytesMax
               ? Status()
               : Status(Code::kTooLarge,
                        "a row has more than 48 MiB; select fewer or smaller fields");
}

// The stored value that a column shows, if it needs no computing.
std::optional<Json> find_stored(const Field& field, const Row& row) {
    if (is_operation(field, Operation::kCoalesce)) {
        const std::optional<Json> first = find_stored(field.operands.front(), row);
        return first && !first->is(Json::Type::kNull) ? first : std::nullopt;
    }
    return !field.is_computed() ? field.find_in(row) : std::nullopt;
}

Result<std::string> json_of_row(const Query& query, const Row& row, Evaluator& evaluator) {
    std::string json = "{";
    Bytes cell;
    for (const Column& column : query.select) {
        const Field& field = column.expression.field;
        // Objects keep the order of their members.
        if (const std::optional<Json> found = find_stored(field, row)) {
            append_json_string(json, column.name);
            append_json(json += ':', *found);
            json += ',';
        } else {
            cell.clear();
            evaluator.put(cell, field, row);
            append_cell(json, column.name, cell);
        }
        KVSTORE_TRY_OK(check_row_size(json));
    }
    json.back() = '}';
    return json;
}

void put_sort_key(Bytes& to, const Query& query, const Row& row, Evaluator& evaluator) {
    for (const Order& order : query.order_by) {
        const std::size_t start = to.size();
        evaluator.put(to, order.expression.field, row);
        invert(to, order.is_descending ? start : to.size());
    }
    const std::size_t start = to.size();
    put_string(to, row.key);
    invert(to, query.are_ties_descending() ? start : to.size());
}

// The evaluator is in the group, whose values of `group_by` are `key`.
Status add_group(const Query& query, ByteView key, Evaluator& evaluator, internal::PageRows& rows) {
    const Row none;
    if (test_row(query.having, none, evaluator) != Truth::kTrue) {
        return {};
    }
    // The only group of a query without `group_by` must be above the empty `after`.
    Bytes sort_key(1, '\1');
    for (const Order& order : query.order_by) {
        const std::size_t start = sort_key.size();
        evaluator.put(sort_key, order.expression.field, none);
        invert(sort_key, order.is_descending ? start : sort_key.size());
    }
    // Groups with equal columns get one sort key, so the page has one of them.
    const std::size_t ties_start = sort_key.size();
    for (std::size_t i = 0; query.is_distinct && i < query.select.size(); ++i) {
        evaluator.put(sort_key, query.select[i].expression.field, none);
    }
    sort_key += query.is_distinct ? ByteView() : key;
    invert(sort_key, query.are_ties_descending() ? ties_start : sort_key.size());
    if (!rows.wants(sort_key)) {
        return {};
    }
    std::string json = "{";
    for (const Column& column : query.select) {
        append_cell(json, column.name, evaluator.value_of(column.expression.field, none));
        KVSTORE_TRY_OK(check_row_size(json));
    }
    json.back() = '}';
    rows.add(std::move(sort_key), std::move(json));
    return {};
}

}  // namespace

Result<PageRequest> PageRequest::of(const Query& query,
                                    std::string_view cursor,
                                    std::size_t rows_max) {
    KVSTORE_ASSERT(rows_max > 0);
    const std::uint64_t limit = end_count_of(query);
    PageRequest request;
    if (!cursor.empty()) {
        Result<Cursor> read = decode_fields<Cursor>(base64_decode(cursor).value_or(""), "a cursor");
        if (!read.ok() || read->query_hash != hash_of(query) || read->earlier_count >= limit) {
            return Status(
                Code::kInvalidArgument,
                "the cursor is not of this query; send it with the same query and parameters");
        }
        request.after = std::move(read->after);
        request.earlier_count = read->earlier_count;
    }
    const std::uint64_t skipped = count_to_skip(query, request.earlier_count);
    request.rows_max =
        std::min<std::uint64_t>({std::min<std::uint64_t>(rows_max, kPageRowsMax) +
                                     std::min<std::uint64_t>(skipped, kPageRowsMax),
                                 kPageRowsMax,
                                 query.limit == 0U ? 0 : limit - request.earlier_count});
    return request;
}

std::size_t Partial::bytes() const {
    constexpr std::size_t kUsualGroupBytes = 200;
    std::size_t sum = groups.size() * kUsualGroupBytes;
    for (const auto& [sort_key, json] : rows) {
        sum += sort_key.size() + json.size();
    }
    return sum;
}

struct Collector::State {
    Status add_match(const Row& row) {
        if (groups) {
            return groups->add(row, evaluator);
        }
        scratch.clear();
        put_sort_key(scratch, query, row, evaluator);
        if (rows.wants(scratch)) {
            KVSTORE_TRY(std::string json, json_of_row(query, row, evaluator));
            rows.add(scratch, std::move(json));
        }
        return {};
    }

    Status add_groups(Groups& all) {
        evaluator.begin(all.bytes());
        std::vector<Bytes> values;
        for (const auto& group : all.finish()) {
            KVSTORE_TRY_OK(all.read(group, values));
            evaluator.enter_group(all.slots(), values);
            KVSTORE_TRY_OK(add_group(query, group.first, evaluator, rows));
            KVSTORE_TRY_OK(evaluator.status());
            omissions.note_mismatches({}, evaluator.mismatches(), counts.omissions);
        }
        return {};
    }

    const Query& query;
    const std::uint64_t earlier_count;
    const bool reads_values;
    const bool needs_objects;  // a plain string is of no use to it
    const FieldUses uses;
    OmissionCounter omissions;
    internal::PageRows rows;
    std::optional<Groups> groups{};
    Counts counts{};
    Evaluator evaluator{};
    Bytes scratch{};
};

Collector::Collector(const Query& query, const PageRequest& request)
    : state_(std::make_unique<State>(State{
          .query = query,
          .earlier_count = request.earlier_count,
          .reads_values = query.reads_values(),
          .needs_objects =
              query.reads_values() && std::ranges::none_of(query.all_fields(), &Field::reads_text),
          .uses = FieldUses(query),
          .omissions = OmissionCounter(query),
          .rows = {request.after, request.rows_max, request.bytes_max}})) {
    if (query.is_grouped()) {
        state_->groups.emplace(query);
    }
}

Collector::~Collector() = default;

bool Collector::wants_object(std::size_t size) const {
    constexpr std::uint64_t kSampleRows = 32;
    constexpr std::size_t kSampleBytesMax = 64U << 10U;
    return state_->reads_values || (state_->counts.read < kSampleRows && size <= kSampleBytesMax &&
                                    state_->omissions.has_built_in_field());
}

Status Collector::add(const Row& row) {
    State& state = *state_;
    ++state.counts.read;
    state.counts.not_json +=
        state.reads_values && !row.object && (state.needs_objects || !row.text) ? 1U : 0U;
    state.uses.note(row, state.counts.seen);
    Evaluator& evaluator = state.evaluator;
    evaluator.begin(row.size);
    const Truth truth = test_row(state.query.where, row, evaluator);
    state.omissions.note(row, truth, evaluator, state.counts.omissions);
    if (truth == Truth::kTrue) {
        KVSTORE_TRY_OK(state.add_match(row));
    }
    if (truth != Truth::kFalse && !evaluator.mismatches().empty()) {
        state.omissions.note_mismatches(row.key, evaluator.mismatches(), state.counts.omissions);
    }
    return evaluator.status().ok() ? Status() : evaluator.status();
}

std::uint64_t Collector::last_steps() const {
    return state_->evaluator.steps();
}

void Collector::skip_other_types(const Condition& test, const RowTally& rows) {
    state_->uses.note_present(test.field, state_->counts.seen);
    state_->omissions.note_skipped(test, rows, state_->counts.omissions);
}

Status Collector::merge(Partial partial) {
    State& state = *state_;
    state.counts.read += partial.counts.read;
    state.counts.not_json += partial.counts.not_json;
    state.counts.seen.merge(partial.counts.seen);
    state.counts.omissions.merge(partial.counts.omissions);
    if (state.groups) {
        for (const auto& [values, aggregates] : partial.groups) {
            KVSTORE_TRY_OK(state.groups->merge(values, aggregates));
        }
        return {};
    }
    if (partial.end) {
        state.rows.end_at(*partial.end);
    }
    for (auto& [sort_key, json] : partial.rows) {
        state.rows.add(std::move(sort_key), std::move(json));
    }
    return {};
}

bool Collector::is_full() const {
    return state_->rows.end().has_value();
}

bool Collector::is_beyond(ByteView sort_key) const {
    return state_->rows.is_beyond(sort_key);
}

const Counts& Collector::counts() const {
    return state_->counts;
}

std::size_t Collector::bytes() const {
    return state_->rows.bytes() + (state_->groups ? state_->groups->bytes() : 0);
}

Partial Collector::take_partial() {
    State& state = *state_;
    Partial partial{.end = state.rows.end(), .counts = state.counts};
    for (auto& [sort_key, json] : state.rows.take()) {
        partial.rows.emplace_back(sort_key, std::move(json));
    }
    if (state.groups) {
        partial.groups = state.groups->take_partial();
    }
    return partial;
}

Result<Page> Collector::take_page() {
    State& state = *state_;
    if (state.groups) {
        KVSTORE_TRY_OK(state.add_groups(*state.groups));
    }
    Page page{.counts = state.counts};
    std::map<Bytes, std::string> rows = state.rows.take();
    const std::uint64_t count = state.earlier_count + rows.size();
    if (state.rows.end() && !rows.empty() && count != end_count_of(state.query)) {
        if (rows.rbegin()->first.size() > kSortKeyBytesMax) {
            return Status(Code::kTooLarge,
                          "a page ends at a row whose sort values have more than 512 KiB; order or "
                          "group by left(field, 100)");
        }
        page.cursor = base64url_encode(encode_fields(Cursor{.query_hash = hash_of(state.query),
                                                            .earlier_count = count,
                                                            .after = rows.rbegin()->first}));
    }
    std::uint64_t skipped = count_to_skip(state.query, state.earlier_count);
    for (auto& [sort_key, json] : rows) {
        if (skipped > 0) {
            --skipped;
        } else {
            page.rows.push_back(std::move(json));
        }
    }
    return page;
}

}  // namespace kvstore::query
