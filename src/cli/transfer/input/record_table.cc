// Tables as spreadsheets save them: commas, semicolons or tabs, quotes as in RFC 4180.
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/json_escape.h"
#include "cli/terminal/arguments.h"
#include "cli/transfer/input/csv_reader.h"
#include "cli/transfer/input/record_reader.h"

namespace kvstore::cli {
namespace {

// What each column holds; nullopt: nothing of ours.
using Columns = std::vector<std::optional<ImportField>>;

constexpr std::string_view kSeparators = ",;\t";

bool is_key_field(std::optional<ImportField> field) {
    return field == ImportField::kKey || field == ImportField::kKeyBase64;
}
bool is_value_field(std::optional<ImportField> field) {
    return field == ImportField::kValue || field == ImportField::kValueBase64;
}

bool has_blank_behind(char separator, std::string_view header) {
    bool is_quoted = false;
    for (std::size_t at = 0; at + 1 < header.size(); ++at) {
        is_quoted = is_quoted != (header[at] == '"');
        if (!is_quoted && header[at] == separator && header[at + 1] == ' ') {
            return true;
        }
    }
    return false;
}

class Table : public RecordFormat {
public:
    Table(CsvDialect dialect, Cells names, Columns columns)
        : names_(std::move(names)),
          columns_(std::move(columns)),
          is_dropped_(columns_.size()),
          rows_(dialect) {}

    Result<std::optional<ReadRecord>> next(LineReader& reader) override {
        KVSTORE_TRY(const std::optional<CsvRow> row, rows_.next(reader));
        if (!row) {
            return std::optional<ReadRecord>();
        }
        return std::optional(
            ReadRecord{.line = row->line,
                       .record = row->cells.ok() ? read(*row->cells) : row->cells.status()});
    }

    [[nodiscard]] std::vector<std::string> dropped_columns() const override {
        std::vector<std::string> dropped;
        for (std::size_t i = 0; i < names_.size(); ++i) {
            if (is_dropped_[i]) {
                dropped.push_back(names_[i]);
            }
        }
        return dropped;
    }

private:
    Result<ImportRecord> read(const Cells& cells) {
        ImportRecordBuilder builder;
        bool has_empty_value = false;
        bool has_value = false;
        for (std::size_t i = 0; i < cells.size(); ++i) {
            if (i >= columns_.size() && !cells[i].empty()) {
                return usage_error(
                    "there are " + std::to_string(cells.size()) + " values for the " +
                    std::to_string(columns_.size()) +
                    " columns of the first line; quote values that contain a separator");
            }
            if (i >= columns_.size() || !columns_[i]) {
                if (!cells[i].empty()) {
                    is_dropped_[i] = true;
                }
                continue;
            }
            const bool is_value = is_value_field(columns_[i]);
            if (cells[i].empty()) {
                has_empty_value = has_empty_value || is_value;
                continue;
            }
            if (!is_utf8(cells[i])) {
                return usage_error(std::string(kNotUtf8));
            }
            has_value = has_value || is_value;
            KVSTORE_TRY_OK(builder.set(*columns_[i], cells[i]));
        }
        if (has_empty_value && !has_value) {
            KVSTORE_TRY_OK(builder.set(ImportField::kValue, ""));
        }
        return builder.finish();
    }

    Cells names_;
    Columns columns_;
    std::vector<bool> is_dropped_;  // the column had a value
    CsvReader rows_;
};

}  // namespace

Result<std::unique_ptr<RecordFormat>> open_table(std::string_view header) {
    if (header.size() > kCsvHeaderBytesMax) {
        return std::unique_ptr<RecordFormat>();
    }
    for (const char separator : kSeparators) {
        const CsvDialect dialect{.separator = separator,
                                 .trims_blanks = has_blank_behind(separator, header)};
        std::optional<Cells> names = split_csv_line(header, dialect);
        if (!names) {
            continue;
        }
        Columns columns;
        Status unclear;
        for (const std::string& name : *names) {
            const auto field = import_field(name);
            unclear = field.ok() ? std::move(unclear) : field.status();
            columns.push_back(field.ok() ? *field : std::nullopt);
        }
        if (std::ranges::any_of(columns, is_key_field) &&
            std::ranges::any_of(columns, is_value_field)) {
            if (std::ranges::find(columns, ImportField::kTtlSeconds) == columns.end()) {
                KVSTORE_TRY_OK(unclear.with_context("the first line"));
            }
            return std::unique_ptr<RecordFormat>(
                std::make_unique<Table>(dialect, *std::move(names), std::move(columns)));
        }
    }
    return std::unique_ptr<RecordFormat>();
}

}  // namespace kvstore::cli
