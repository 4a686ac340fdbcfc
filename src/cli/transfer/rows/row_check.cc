#include "cli/transfer/rows/row_check.h"

#include <utility>

#include "base/assert.h"
#include "cli/terminal/arguments.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"
#include "cli/transfer/input/wording.h"

namespace kvstore::cli {
namespace {

constexpr std::size_t kStepRows = 10'000;

std::string report_of(const RowSummary& summary) {
    TextTable table({"column", "type"});
    for (const ColumnSummary& column : summary.columns) {
        table.add({shown_text(column.name), column.type});
    }
    std::string text = summary.columns.empty() ? "" : table.text();
    for (const std::string& note : summary.notes) {
        text += "note: " + terminal_text(note) + "\n";
    }
    return text;
}

}  // namespace

RowCheck::RowCheck(Opener open, RowOptions options)
    : open_(std::move(open)), options_(std::move(options)) {}

Status RowCheck::begin() {
    KVSTORE_TRY(LineReader probe, open_());
    KVSTORE_TRY(const bool is_json, begins_as_json(probe));
    // The first name of a table may begin with a bracket, and --header-line says that it is one.
    format_ =
        is_json && options_.header_line == 0 ? make_json_rows(options_) : make_table_rows(options_);
    KVSTORE_TRY(LineReader reader, restart());
    reader_.emplace(std::move(reader));
    return {};
}

Result<LineReader> RowCheck::restart() {
    KVSTORE_TRY(LineReader reader, open_());
    KVSTORE_TRY_OK(format_->start(reader));
    return reader;
}

Result<bool> RowCheck::step() {
    if (!reader_) {
        KVSTORE_TRY_OK(begin());
    }
    KVSTORE_ASSERT(reader_.has_value());
    for (std::size_t i = 0; i < kStepRows; ++i) {
        KVSTORE_TRY(const auto read, format_->next(*reader_));
        if (!read) {
            return false;
        }
        ++row_count_;
        if (!read->record.ok()) {
            if (++bad_count_ == 1) {
                first_fault_ =
                    read->record.status().with_context("line " + std::to_string(read->line));
            }
        } else if (!options_.key_columns.empty()) {
            KVSTORE_TRY_OK(keys_.add(read->record->key, row_count_));
        }
    }
    return true;
}

Progress RowCheck::progress() const {
    return {.item_count = row_count_,
            .byte_count = reader_ ? reader_->bytes_read() : 0,
            .bytes_total = reader_ ? reader_->bytes_total() : 0,
            .label = "checking "};
}

// Only hashes were kept, so the key and the lines are read again.
Result<std::string> RowCheck::describe(const Repeats& repeats) {
    KVSTORE_TRY(LineReader reader, restart());
    std::string text = "the key of " + count_of(repeats.count, "row") + " is repeated";
    std::string key;
    std::size_t earlier_line = 0;
    for (std::uint64_t row = 1; row <= repeats.row; ++row) {
        KVSTORE_TRY(const auto read, format_->next(reader));
        if (!read) {
            break;
        }
        if (row == repeats.earlier_row && read->record.ok()) {
            key = read->record->key;
            earlier_line = read->line;
        } else if (row == repeats.row) {
            const bool is_one_line = read->line == earlier_line;
            text += ", first " + quote_text(key) + (is_one_line ? " in rows " : " in lines ") +
                    std::to_string(is_one_line ? repeats.earlier_row : earlier_line) + " and " +
                    std::to_string(is_one_line ? row : read->line);
        }
    }
    return text;
}

Result<CheckedRows> RowCheck::finish() {
    if (bad_count_ * 2 > row_count_) {
        return row_count_ == 1
                   ? first_fault_
                   : first_fault_.with_context(with_thousands(bad_count_) + " of " +
                                               count_of(row_count_, "row") + " are invalid");
    }
    KVSTORE_TRY(RowSummary summary, format_->summarize());
    KVSTORE_TRY(const Repeats repeats, keys_.finish());
    if (repeats.count > 0) {
        KVSTORE_TRY(const std::string text, describe(repeats));
        if (!options_.allows_repeats) {
            return usage_error(text +
                               "; add another --key column, use --row-numbers instead, or add "
                               "--keep-last to store the last row of each key");
        }
        summary.notes.push_back(text + "; the last row of each key is kept");
    }
    if (row_count_ == 0) {
        summary.notes.emplace_back("the file has no rows");
    }
    KVSTORE_TRY(LineReader reader, restart());
    return CheckedRows{
        .reader = std::move(reader), .format = std::move(format_), .report = report_of(summary)};
}

}  // namespace kvstore::cli
