// Rows and reports as text: what users wrote stays text in a spreadsheet, a terminal and a browser.
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>

#include "cli/tables/report_text.h"
#include "cli/tables/row_writer.h"

namespace kvstore::cli {
namespace {

std::string page_of(RowWriter& writer, const std::string& column, const std::string& rows_json) {
    query::JsonParser parser;
    std::vector<query::Json> rows;
    for (const query::Json row : parser.parse(rows_json)->items()) {
        rows.push_back(row);
    }
    return writer.page_text({column}, rows);
}

TEST(RowWriter, KeepsFormulasAsTextInCsv) {
    RowWriter writer(RowWriter::Format::kCsv);

    EXPECT_EQ(page_of(writer, "=a", R"([{"=a":"=1+1"},{"=a":" @x"},{"=a":"-2"},{"=a":-2}])"),
              "\"'=a\"\n\"'=1+1\"\n\"' @x\"\n\"'-2\"\n-2\n");
}

TEST(RowWriter, QuotesCsvTellsNullFromEmptyAndHasOneHeader) {
    RowWriter writer(RowWriter::Format::kCsv);

    EXPECT_EQ(page_of(writer, "a", R"([{"a":"x,\"y\""},{"a":""},{"a":null}])"),
              "a\n\"x,\"\"y\"\"\"\n\"\"\n\n");
    EXPECT_EQ(page_of(writer, "a", R"([{"a":[1,2]},{"a_base64":"/w=="}])"), "\"[1,2]\"\n\xff\n");
}

TEST(RowWriter, ShowsNoControlCharacterInATable) {
    RowWriter writer(RowWriter::Format::kTable);

    const std::string text = page_of(writer, "a", R"([{"a":"\u001b[2J"},{"a":["\u009b"]}])");

    EXPECT_THAT(text, ::testing::Not(::testing::HasSubstr("\x1b")));
    EXPECT_THAT(text, ::testing::Not(::testing::HasSubstr("\xc2\x9b")));
}

TEST(ReportHtml, KeepsKeysAsText) {
    const auto report = boost::json::parse(R"({"keyspace":"<i>","prefix":"<i>","keys":1,
        "prefixes":[{"prefix":"<i>:","keys":1,"bytes":5}],"largest":[{"key":"<i>:1","bytes":5}],
        "queries":[{"query":"select <i>","index":"<i>"}],"hot_keys":[{"key":"<i>"}]})");

    const std::string html = report_html(report.as_object());

    EXPECT_THAT(html, ::testing::HasSubstr("&#60;i&#62;:1"));
    EXPECT_THAT(html, ::testing::Not(::testing::HasSubstr("<i>")));
}

}  // namespace
}  // namespace kvstore::cli
