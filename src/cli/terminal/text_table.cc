#include "cli/terminal/text_table.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "cli/terminal/shown_text.h"

namespace kvstore::cli {

void TextTable::add(std::vector<std::string> row) {
    KVSTORE_ASSERT(rows_.empty() || row.size() == rows_.front().size());
    widths_.resize(row.size());
    for (std::size_t at = 0; at < row.size(); ++at) {
        // Callers may have quoted a cell already.
        if (row[at].find_first_of("\n\t") != std::string::npos ||
            terminal_text(row[at]) != row[at]) {
            row[at] = shown_text(row[at]);
        }
        widths_[at] = std::max(widths_[at], row[at].size());
    }
    rows_.push_back(std::move(row));
}

std::string TextTable::text() const {
    std::string all;
    for (const std::vector<std::string>& row : rows_) {
        std::string line;
        for (std::size_t at = 0; at < row.size(); ++at) {
            line += row[at] + std::string(widths_[at] - row[at].size() + 2, ' ');
        }
        all += line.erase(line.find_last_not_of(' ') + 1) + "\n";
    }
    return all;
}

std::vector<std::string> split_at(std::string_view text, char separator) {
    std::vector<std::string> pieces;
    for (std::size_t begin = 0; begin <= text.size();) {
        const std::size_t end = std::min(text.find(separator, begin), text.size());
        pieces.emplace_back(text.substr(begin, end - begin));
        begin = end + 1;
    }
    return pieces;
}

}  // namespace kvstore::cli
