#include "cli/transfer/rows/row_advice.h"

#include <algorithm>
#include <deque>
#include <filesystem>
#include <utility>

#include "base/text/ascii.h"
#include "cli/terminal/arguments.h"
#include "cli/terminal/shell_words.h"
#include "cli/terminal/shown_text.h"
#include "cli/transfer/input/wording.h"
#include "cli/transfer/rows/table_layout.h"

namespace kvstore::cli {
namespace {

constexpr std::size_t kHeldRecordsMax = 1000;

std::string suggest_key(const std::vector<std::string>& names) {
    for (const std::string_view usual : {"key", "id"}) {
        for (const std::string& name : names) {
            if (equals_ignoring_case(name, usual)) {
                return shell_word(name);
            }
        }
    }
    return "COLUMN";
}

std::string suggest_prefix(const std::string& path) {
    const std::string name = std::filesystem::path(path).filename().string();
    const std::string stem = name.substr(0, name.find('.'));
    return (path == "-" || stem.empty() ? "row" : stem) + ":";
}

class RowAdvice : public RecordFormat {
public:
    RowAdvice(std::unique_ptr<RecordFormat> format, TypedImport typed)
        : format_(std::move(format)), typed_(std::move(typed)) {}

    Result<std::optional<ReadRecord>> next(LineReader& reader) override {
        while (is_holding_) {
            auto read = format_->next(reader);
            if (!read.ok() || !read->has_value()) {
                if (read.ok() && !held_.empty()) {
                    return advice();
                }
                failure_ = read.status();
                is_holding_ = false;
            } else {
                hold(**std::move(read));
            }
        }
        if (held_.empty()) {
            return failure_.ok() ? format_->next(reader) : failure_;
        }
        HeldRecord& first = held_.front();
        if (first.repeat_count > 0) {
            --first.repeat_count;
            return std::optional(
                ReadRecord{.line = first.read.line, .record = first.read.record.status()});
        }
        std::optional<ReadRecord> read(std::move(first.read));
        held_.pop_front();
        return read;
    }

    [[nodiscard]] std::vector<std::string> dropped_columns() const override {
        return format_->dropped_columns();
    }

private:
    struct HeldRecord {
        ReadRecord read;
        // Foreign records beyond the limit are only counted, since their errors are never shown.
        std::uint64_t repeat_count = 0;
    };

    void hold(ReadRecord read) {
        is_holding_ = read.foreign != nullptr;
        if (is_holding_ && held_.size() < kLayoutLinesMax && sample_.size() < kCsvHeaderBytesMax) {
            sample_ += read.foreign->line + "\n";
            if (object_ == nullptr && !read.foreign->names.empty()) {
                object_ = std::move(read.foreign);
            }
        }
        if (is_holding_ && held_.size() == kHeldRecordsMax) {
            ++held_.back().repeat_count;
            return;
        }
        read.foreign = nullptr;
        held_.push_back({.read = std::move(read)});
    }

    [[nodiscard]] Status advice() const {
        std::vector<std::string> names;
        std::string array;
        if (object_ != nullptr) {
            names = object_->names;
            array = held_.size() == 1 ? object_->array : "";
        } else if (const auto layout = find_layout(sample_, {});
                   layout.ok() && !sample_.contains('\0')) {
            names = layout->names;
        } else {
            return usage_error(
                "this is neither JSON nor CSV with a header; add a first line that names the "
                "columns, such as key,value");
        }
        const bool has_key = std::ranges::any_of(names, [](const std::string& name) {
            const auto field = import_field(name);
            return field.ok() && (*field == ImportField::kKey || *field == ImportField::kKeyBase64);
        });
        return usage_error(terminal_text(
            "the file has no column " + std::string(has_key ? "'value'" : "'key'") + ", only " +
            quote_list(names) + ". To store each row as a JSON object, run\n  kvstore import " +
            shell_word(typed_.path) + (array.empty() ? "" : " --array " + shell_word(array)) +
            " --key " + suggest_key(names) + " --prefix " +
            shell_word(typed_.prefix.value_or(suggest_prefix(typed_.path))) + typed_.other_flags +
            "\nIf no column identifies a row, use --row-numbers instead of --key."));
    }

    std::unique_ptr<RecordFormat> format_;
    TypedImport typed_;
    bool is_holding_ = true;  // all records so far were foreign
    std::deque<HeldRecord> held_;
    std::string sample_;
    std::unique_ptr<ForeignRow> object_;  // the first one
    Status failure_;                      // comes after the held records
};

}  // namespace

std::unique_ptr<RecordFormat> with_row_advice(std::unique_ptr<RecordFormat> format,
                                              TypedImport typed) {
    return std::make_unique<RowAdvice>(std::move(format), std::move(typed));
}

}  // namespace kvstore::cli
