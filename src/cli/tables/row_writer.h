// The rows of a query as text.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "query/values/json.h"

namespace kvstore::cli {

class RowWriter {
public:
    enum class Format : std::uint8_t {
        kTable,
        kCsv,   // text that a spreadsheet would take for a formula follows an apostrophe
        kJson,  // one object on each line
    };

    explicit RowWriter(Format format) : format_(format) {}

    // The first page also gets the names of the columns.
    [[nodiscard]] std::string page_text(const std::vector<std::string>& columns,
                                        const std::vector<query::Json>& rows);

private:
    const Format format_;
    bool is_first_ = true;
};

}  // namespace kvstore::cli
