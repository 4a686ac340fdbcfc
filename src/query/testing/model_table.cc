#include "query/testing/model_table.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <numeric>
#include <sstream>

#include "base/fields.h"
#include "base/parse.h"
#include "query/json_query.h"
#include "query/reading/page_reader.h"
#include "query/reading/shard_rounds.h"
#include "query/sql.h"

namespace kvstore::query::testing {

// One shard for one page. Its slices are short, so that reading often pauses.
class ModelTable::Source final : public ShardSource {
public:
    Source(ModelTable& table, const Shard& shard, const Query& query, const PageRequest& page)
        : paths_{Cursor(*this, query, page), Cursor(*this, query, page)},
          table_(table),
          shard_(shard) {}

    RowSource& rows(AccessPath path) override { return paths_.at(static_cast<std::size_t>(path)); }
    [[nodiscard]] bool is_slice_full() const override { return move_count_ >= kSliceMoves; }
    void begin_slice() { move_count_ = 0; }

private:
    static constexpr std::size_t kSliceMoves = 17;

    class Cursor final : public RowSource {
    public:
        Cursor(Source& source, const Query& query, const PageRequest& page)
            : source_(source), collector_(query, page) {}

        bool seek(std::size_t index, ByteView bound, bool is_reversed, Item* item) override {
            is_by_key_ = index == kByKey;
            is_reversed_ = is_reversed;
            all_ = is_by_key_ ? &source_.shard_.values : &source_.shard_.entries.at(index);
            next_ = is_reversed && bound.empty() ? all_->end() : all_->lower_bound(Bytes(bound));
            return advance(item);
        }
        bool advance(Item* item) override {
            ++source_.move_count_;
            if (next_ == (is_reversed_ ? all_->begin() : all_->end())) {
                return false;
            }
            const auto& [position, value] = is_reversed_ ? *--next_ : *next_++;
            key_ = is_by_key_ ? &position : &value;
            *item = {.position = position, .key = *key_};
            return true;
        }
        [[nodiscard]] Status status() const override { return {}; }
        Status add_row() override {
            return collector_.add(source_.table_.row_of(*key_, source_.shard_.values.at(*key_)));
        }
        Collector& collector() override { return collector_; }

    private:
        Source& source_;
        Collector collector_;
        const Rows* all_ = nullptr;
        Rows::const_iterator next_;
        const Bytes* key_ = nullptr;
        bool is_by_key_ = false;
        bool is_reversed_ = false;
    };

    std::array<Cursor, 2> paths_;
    ModelTable& table_;
    const Shard& shard_;
    std::size_t move_count_ = 0;
};

ModelTable::ModelTable(const std::vector<std::string>& indexes, std::size_t shard_count)
    : shard_count_(shard_count) {
    for (const std::string& name : indexes) {
        Index index{.name = name};
        std::istringstream paths(name);
        for (std::string path; std::getline(paths, path, ',');) {
            index.indexed.push_back(*Field::parse(path));
        }
        KVSTORE_ASSERT(check_index(index).ok());
        indexes_.push_back(std::move(index));
    }
}

Row ModelTable::row_of(const Bytes& key, const Bytes& value) {
    return {
        .key = key, .object = parse_object(parser_, value), .size = value.size(), .text = value};
}

void ModelTable::put(const Bytes& key, const Bytes& value) {
    const bool is_new = values_.emplace(key, value).second;
    KVSTORE_ASSERT(is_new);
    shards_.clear();
}

void ModelTable::make_shards() {
    const std::size_t shard_keys = 1 + (values_.size() / shard_count_);
    shards_.assign(1, {.values = {}, .entries = std::vector<Rows>(indexes_.size())});
    ranges_.assign(1, {});
    for (const auto& [key, value] : values_) {
        if (shards_.back().values.size() == shard_keys) {
            shards_.emplace_back().entries.resize(indexes_.size());
            ranges_.back().to = key;
            ranges_.push_back({.from = key});
        }
        shards_.back().values.emplace(key, value);
        for (std::size_t i = 0; i < indexes_.size(); ++i) {
            for (Bytes& entry : entries_of(indexes_[i], row_of(key, value))) {
                shards_.back().entries[i].emplace(std::move(entry), key);
            }
        }
    }
}

Result<Page> ModelTable::read_page(const Query& query,
                                   const PageRequest& request,
                                   std::span<const Index> indexes,
                                   Outcome& outcome) {
    const std::optional<Plan> plan = plan_query(query, indexes, request.after);
    const Range all = key_range(query);
    const bool is_whole = all.from.empty() && all.to.empty() && key_ranges(query, {}).size() == 1;
    Collector merger(query, request);
    ShardRounds rounds(query,
                       request,
                       ranges_,
                       key_ranges(query, request.after),
                       plan && is_whole ? plan->kind() : PlanKind::kMayScan,
                       merger);
    std::vector<std::uint64_t> charges(shards_.size());
    while (!rounds.round().empty()) {
        for (const ShardRounds::Question& question : rounds.round()) {
            const bool is_trial = question.kind == ShardRounds::Question::Kind::kTrial;
            PageRequest page = request;
            page.rows_max = question.rows_max;
            page.bytes_max = question.bytes_max;
            Source source(*this, shards_[question.shard], query, page);
            const ReadOptions options{.keys = ranges_[question.shard],
                                      .requires_index = is_trial,
                                      .rows_max = question.keys_max};
            PageReader reader(query, page, plan, options, source);
            while (!reader.is_done()) {
                source.begin_slice();
                KVSTORE_TRY_OK(reader.read_slice());
            }
            Collector& found = source.rows(reader.winner()).collector();
            outcome.read_count += found.counts().read + reader.extra_count();
            charges[question.shard] = is_trial ? 0 : reader.charged_count();
            const bool is_complete = !reader.is_over_limit();
            KVSTORE_TRY(Partial sent,
                        decode_fields<Partial>(encode_fields(found.take_partial()), "a result"));
            KVSTORE_TRY_OK(rounds.add(question, std::move(sent), is_complete).status());
        }
        KVSTORE_TRY_OK(rounds.next_round());
    }
    outcome.charged_count = std::accumulate(charges.begin(), charges.end(), outcome.charged_count);
    return merger.take_page();
}

Result<Outcome> ModelTable::run(const Query& query, const RunOptions& options) {
    const std::span<const Index> indexes(indexes_.data(),
                                         options.uses_indexes ? indexes_.size() : 0);
    const std::optional<Plan> plan = plan_query(query, indexes, {});
    Outcome outcome{.index = plan ? indexes[plan->lookups.front().index].name : ""};
    if (shards_.empty()) {
        make_shards();
    }
    // Both cross the network as bytes.
    KVSTORE_TRY(Query sent, decode_fields<Query>(encode_fields(query), "a query"));
    sent.now_ms = query.now_ms;
    KVSTORE_TRY_OK(check_query(sent));
    std::string cursor;
    do {
        KVSTORE_TRY(PageRequest request, PageRequest::of(query, cursor, options.page_rows));
        request.bytes_max = options.page_bytes;
        KVSTORE_TRY(Page page, read_page(sent, request, indexes, outcome));
        std::ranges::move(page.rows, std::back_inserter(outcome.rows));
        ++outcome.page_count;
        cursor = std::move(page.cursor);
    } while (!cursor.empty());
    return outcome;
}

Result<Outcome> ModelTable::run_sql(std::string_view sql, const RunOptions& options) {
    KVSTORE_TRY(const Query query, parse_sql(sql));
    return run(query, options);
}

Result<Query> query_of(std::string_view json) {
    JsonParser parser;
    KVSTORE_TRY(const Json body, parser.parse(json));
    return parse_json_query(body);
}

std::uint64_t first_seed() {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): tests have one thread
    const char* const text = std::getenv("KVSTORE_SEED");
    return parse_uint64(text != nullptr ? text : "").value_or(1);
}

}  // namespace kvstore::query::testing
