// Ordinary files as rows, as programs and spreadsheets save them.
#include "cli/transfer/rows/row_check.h"

#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/transfer/rows/row_advice.h"

namespace kvstore::cli {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

struct Imported {
    std::vector<std::string> rows;  // "key=value", or "line! why"
    std::string report;             // or why the file was refused
};

Imported read_to_end(RecordFormat& format, LineReader& reader, std::string report) {
    Imported imported{.rows = {}, .report = std::move(report)};
    for (;;) {
        const auto next = format.next(reader);
        if (!next.ok() || !*next) {
            imported.report += next.status().message();
            return imported;
        }
        const ReadRecord& read = **next;
        imported.rows.push_back(read.record.ok() ? read.record->key + "=" + read.record->value
                                                 : std::to_string(read.line) + "! " +
                                                       std::string(read.record.status().message()));
    }
}

Imported import_rows(const std::string& text, RowOptions options = {.key_columns = {"id"}}) {
    RowCheck check([&text]() -> Result<LineReader> { return LineReader(TextSource(text)); },
                   std::move(options));
    Result<bool> has_more = check.step();
    while (has_more.ok() && *has_more) {
        has_more = check.step();
    }
    auto rows = has_more.ok() ? check.finish() : has_more.status();
    if (!rows.ok()) {
        return {.rows = {}, .report = std::string(rows.status().message())};
    }
    return read_to_end(*rows->format, rows->reader, rows->report);
}

// Returns: the stored values of a column with these cells, between spaces; or the refusal.
std::string stored_column(const std::vector<std::string>& cells,
                          char separator = ';',
                          RowOptions options = {}) {
    std::string text = std::string("n") + separator + "v\n";
    for (const std::string& cell : cells) {
        text += std::string("x") + separator + "\"" + cell + "\"\n";
    }
    const Imported imported = import_rows(text, std::move(options));
    std::string values;
    for (const std::string& row : imported.rows) {
        const std::size_t at = row.find("\"v\":") + 4;
        values += (values.empty() ? "" : " ") + row.substr(at, row.size() - at - 1);
    }
    return imported.rows.empty() ? imported.report : values;
}

TEST(ImportRows, GiveTheSameObjectsHoweverTheTableWasSaved) {
    for (const char* text : {
             "id,name,price\n1,Zoe,1234.5\n2,Bo,7\n",
             "\xef\xbb\xbfid;name;price\r\n1;Zoe;1234,5\r\n2;Bo;7",
             "id\tname\tprice\r1\tZoe\t1,234.5\r2\tBo\t7\r",
             "id|name|price\n1|Zoe|1 234,5\n2|Bo|7\n",
             "sep=:\nid:name:price\n1:Zoe:1.234,5\n2:Bo:7\n",
             "id , name , price \n 1, Zoe , 1234.5\n   \n,,\n2, \"Bo\", 7\n  \n",
             "Prices, all; shops\n\nid,name,price\n1,Zoe,1234.5\n2,Bo,7\n",
             "Prices,,\nExported,2024,\n,,\nid,name,price\n1,Zoe,1234.5\n2,Bo,7\n",
             "id,name,price\n1,Zoe,1234.5\n2,Bo,7\nTotal,,1241.5\nSource: us\n",
             "id,name,price\n1,Zoe,1234.5\n2,Bo,7\n,TOTAL:,1241.5\n",
             "id,name,price,,\n1,Zoe,1234.5,,\n2,Bo,7,,\n",
             "id,name,price\n1,Zoe,1234.5,\n2,Bo,7,\n",
             "id,name,price\n1,Zoe,1234.5\nid,name,price\n2,Bo,7\n",
             R"([{"id": 1, "name": "Zoe", "price": 1234.5}, {"id":2,"name":"Bo","price":7}])",
             "{\"id\":1,\"name\":\"Zoe\",\"price\":1234.5}\n{\"id\":2,\"name\":\"Bo\",\"price\":7}",
         }) {
        for (const RowOptions& options : {RowOptions{.key_columns = {"id"}}, RowOptions{}}) {
            const Imported imported = import_rows(text, options);
            EXPECT_THAT(imported.rows,
                        ElementsAre(R"(1={"id":1,"name":"Zoe","price":1234.5})",
                                    R"(2={"id":2,"name":"Bo","price":7})"))
                << text << "\n"
                << imported.report;
        }
    }
}

TEST(ImportRows, KeepTheDigitsOfCodes) {
    EXPECT_EQ(stored_column({"10001", "01234"}), R"("10001" "01234")");
    EXPECT_EQ(stored_column({"1", "9007199254740993"}), R"("1" "9007199254740993")");
    EXPECT_EQ(stored_column({"9007199254740992", "-0", "+5"}), "9007199254740992 -0 5");
    EXPECT_EQ(stored_column({"+31201234567"}), R"("+31201234567")");
    EXPECT_EQ(stored_column({"192.168.100.200"}), R"("192.168.100.200")");
    EXPECT_EQ(stored_column({"555 123 456"}), R"("555 123 456")");
    EXPECT_EQ(stored_column({"1e999"}), R"("1e999")");
    EXPECT_EQ(stored_column({"0.10", ".5", "1E+05"}), "0.10 0.5 1E+05");
    EXPECT_EQ(stored_column({"1"}, ';', {.text_columns = {"v"}}), R"("1")");
    EXPECT_EQ(stored_column({"007"}, ';', {.number_columns = {"v"}}), "7");
}

TEST(ImportRows, NeverGuessADecimalMarkInSilence) {
    const auto is_refused = AllOf(HasSubstr("in line 2"), HasSubstr("--decimal"));
    EXPECT_THAT(stored_column({"1,234", "7"}, ','), is_refused);
    EXPECT_THAT(stored_column({"1,234", "7"}, ';'), is_refused);
    EXPECT_THAT(stored_column({"1.234", "7"}, ';'), is_refused);
    EXPECT_THAT(stored_column({"1.234", "7"}, '\t'), is_refused);
    EXPECT_EQ(stored_column({"1.234"}, ';', {.decimal = ','}), "1234");
    EXPECT_EQ(stored_column({"1.234"}, ';', {.decimal = '.'}), "1.234");
    EXPECT_EQ(stored_column({"1.234", "2,5"}), "1234 2.5");
    EXPECT_EQ(stored_column({"1,234", "1,234,567"}), "1234 1234567");
    EXPECT_EQ(stored_column({"1,234", "0,123"}), "1.234 0.123");
    EXPECT_EQ(stored_column({"1.5", "1,5"}), R"("1.5" "1,5")");
    EXPECT_THAT(import_rows("id,v\n1,1.234\n").report, HasSubstr("is read as 1.234"));
    EXPECT_THAT(import_rows("id;v;w\n1;1.234;0,5\n").report, HasSubstr("is read as 1234"));
}

TEST(ImportRows, ReadMarkersAsNullExceptInText) {
    EXPECT_EQ(stored_column({"1", "NA", "", "n/a", "NaN"}), "1 null null null null");
    EXPECT_EQ(stored_column({"TRUE", "false", "NULL"}), "true false null");
    EXPECT_EQ(stored_column({"NL", "NA", ""}), R"("NL" "NA" null)");
    EXPECT_EQ(stored_column({"NL", "NA"}, ';', {.nulls = {"NA"}}), R"("NL" null)");
    EXPECT_THAT(import_rows("id,v\n1,NL\n2,NA\n").report, HasSubstr("--null NA"));
}

TEST(ImportRows, GiveAColumnOneTypeAlsoIfTheOddValueComesLate) {
    std::string text = "id,v\n";
    for (int i = 1; i <= 12'000; ++i) {
        text += std::to_string(i) + ",5\n";
    }
    text += "0,5b6\n";

    const Imported imported = import_rows(text);

    EXPECT_EQ(imported.rows.front(), R"(1={"id":1,"v":"5"})");
    EXPECT_THAT(imported.report, HasSubstr("'5b6' in line 12002 is not a number"));
    EXPECT_THAT(import_rows(text, {.number_columns = {"v"}}).rows.back(),
                HasSubstr("12002! '5b6'"));
}

TEST(ImportRows, NameEveryColumnAndReportIt) {
    const Imported imported = import_rows(",id,a,a,a_2,\nx,1,2,3,4,\n");

    EXPECT_THAT(imported.rows, ElementsAre(R"(1={"column_1":"x","id":1,"a":2,"a_3":3,"a_2":4})"));
    EXPECT_THAT(imported.report,
                AllOf(HasSubstr("column 1 has no name"),
                      HasSubstr("column 4 repeats a name"),
                      HasSubstr("dropped 1 column")));
}

TEST(ImportRows, RejectRowsWhoseValuesMayHaveMoved) {
    EXPECT_THAT(import_rows("id,a,b\n1,2,3\n2,1,234,\n3,4\n,5,6\n5,5\" x,\n6,,\n7,,\n").rows,
                ElementsAre(HasSubstr("1={"),
                            HasSubstr("3! the row has 4 values"),
                            HasSubstr("4! the row has 2 values"),
                            "5! the key column 'id' is empty",
                            R"(5={"id":5,"a":"5\" x","b":null})",
                            HasSubstr("6={"),
                            HasSubstr("7={")));
}

TEST(ImportRows, KeepRowsThatOnlyLookLikeTotals) {
    EXPECT_EQ(import_rows("c,v\na,0\nb,0\n,0\n", {}).rows.size(), 3);
    EXPECT_EQ(import_rows("id,v\nTotal,1\nShell,2\n").rows.size(), 2);
    EXPECT_EQ(import_rows("c,v\nTotal,1\nmen,2\nTotal,3\n", {}).rows.size(), 3);
    EXPECT_EQ(import_rows("c,v\nShell,2\nTotal,1\n", {.keeps_totals = true}).rows.size(), 2);
    for (const char* text : {"id,v\nShell,380\nBP,240\nTotal,260\n",
                             "id,v\nLee,50\nWong,3\nSum,54\n",
                             "id,v\nthe,50\nsum,3\nzoo,\n",
                             "id,v,w\na,1,1\nb,2,1\nTotal,3,9\n"}) {
        EXPECT_EQ(import_rows(text).rows.size(), 3) << text;
        EXPECT_THAT(import_rows(text).report, HasSubstr("it is not the sum")) << text;
    }
    for (const char* text : {"id,v\na,1\nb,2\nc,4\nAll,7\n", "id,v\na,1\nb,2\nTotal,3\nc,9\n"}) {
        EXPECT_EQ(import_rows(text).rows.size(), 4) << text;
        EXPECT_THAT(import_rows(text).report, HasSubstr("although it is the sum")) << text;
    }
}

TEST(ImportRows, SkipTotalsThatAddUp) {
    for (const char* text : {"id,n,v\n1,a,10\n2,b,20\n,,30\n",
                             "id;v\nA;1.000,5\nB;2\nGesamtsumme;1.002,5\n",
                             "id,v\nA,1\nB,2\nTotal (2),3\n",
                             "id,v\nA,$0.33\nB,$0.33\nGrand total:,$0.67\n"}) {
        EXPECT_EQ(import_rows(text).rows.size(), 2) << text;
        EXPECT_THAT(import_rows(text).report, HasSubstr("skipped the totals in line 4")) << text;
        EXPECT_EQ(import_rows(text, {.keeps_totals = true}).rows.size(), 3) << text;
    }
}

TEST(ImportRows, KeepCodesAsTextWithAGivenDecimalMark) {
    EXPECT_EQ(stored_column({"192.168.100.200"}, ';', {.decimal = ','}), R"("192.168.100.200")");
    EXPECT_EQ(stored_column({"612 345 678"}, ';', {.decimal = '.'}), R"("612 345 678")");
    EXPECT_THAT(import_rows("id;v\n1;1.234.567\n").report, HasSubstr("--number v"));
    EXPECT_EQ(stored_column({"1.234.567"}, ';', {.number_columns = {"v"}}), "1234567");
}

TEST(ImportRows, KeepTheTextOfKeys) {
    for (const std::string key : {"12E3", "1.10", "NA", "NULL", "+5", "-0", "1,000", "1.234"}) {
        EXPECT_EQ(stored_column({"7", key}, ';', {.key_columns = {"v"}}), "\"7\" \"" + key + "\"");
    }
    EXPECT_EQ(stored_column({"0", "-7", "1.5"}, ';', {.key_columns = {"v"}}), "0 -7 1.5");
    EXPECT_EQ(stored_column({"07"}, ';', {.key_columns = {"v"}, .number_columns = {"v"}}), "7");
}

TEST(ImportRows, GiveNoAdviceThatLosesAmounts) {
    for (const std::string amount : {"(5.00)", "1,23,456.00", "12.50-"}) {
        EXPECT_THAT(import_rows("id;v\n1;2\n2;3\n3;open\n4;" + amount + "\n").report,
                    AllOf(HasSubstr(amount), Not(HasSubstr("--null")), Not(HasSubstr("--number"))));
    }
}

TEST(ImportRows, RefuseAQuoteThatMayBeStray) {
    const std::string text = "id\tt\ty\n1\t\"Heroes\t1977\n2\tLow\t1977\n\n3\tMonday 12\"\t1983\n";

    EXPECT_THAT(
        import_rows(text).report,
        AllOf(HasSubstr("lines 2 to 5"), HasSubstr("--quotes off"), HasSubstr("--quotes on")));
    EXPECT_THAT(import_rows(text, {.has_quotes = false}).rows,
                ElementsAre(HasSubstr(R"("\"Heroes")"), HasSubstr("Low"), HasSubstr(R"(12\"")")));
    EXPECT_EQ(import_rows(text, {.has_quotes = true}).rows.size(), 1);
    EXPECT_EQ(import_rows("id,t,y\n1,\"two\nlines\",3\n").rows.size(), 1);
}

TEST(ImportRows, RefuseAHeaderThatMayBeData) {
    for (const auto& [text, last] : std::vector<std::pair<const char*, const char*>>{
             {"name,city,,\nAnn,Rome,IT,x\nBob,Oslo,NO,y\n",
              R"(2={"name":"Bob","city":"Oslo","column_3":"NO","column_4":"y"})"},
             {"name\nSmith, John\nDoe, Jane\n", R"(2={"name":"Doe, Jane"})"},
             {"tags\na;b\nc;d\n", R"(2={"tags":"c;d"})"},
             {"c0\nv0\na;b\n", R"(2={"c0":"a;b"})"}}) {
        EXPECT_THAT(import_rows(text, {}).rows, IsEmpty()) << text;
        EXPECT_THAT(import_rows(text, {}).report, HasSubstr("add --header-line 1 or")) << text;
        EXPECT_THAT(import_rows(text, {.header_line = 1}).rows,
                    ElementsAre(HasSubstr("1={"), last));
    }
    EXPECT_THAT(import_rows("Prices\nid,v\na,1\nb,2\n", {}).report,
                AllOf(HasSubstr("line 1 ('Prices')"), HasSubstr("--header-line")));
}

TEST(ImportRows, RefuseTwoSeparatorsThatBothFit) {
    const std::string text = "Name,Vorname;Ort\nMeier,Hans;Bonn\n";

    EXPECT_THAT(import_rows(text, {}).report, HasSubstr("--separator ',' or --separator ';'"));
    EXPECT_THAT(import_rows(text, {.separator = ';'}).rows,
                ElementsAre(R"(1={"Name,Vorname":"Meier,Hans","Ort":"Bonn"})"));
    EXPECT_EQ(import_rows(text, {.key_columns = {"Ort"}}).rows.size(), 1);
    EXPECT_EQ(import_rows("id,\"a;b\"\n1,\"c;d\"\n", {}).rows.size(), 1);
}

TEST(ImportRows, RefuseAFileWithOneMessage) {
    const std::vector<std::pair<const char*, const char*>> faults{
        {"", "no header"},
        {"nr,name\n1,a\n", "no column 'id'; the columns are 'nr', 'name'"},
        {"1,a\n2,b\n", "seems to have no header"},
        {"id,a\n1,x\n2,y\n1,z\n", "first '1' in lines 2 and 4"},
        {R"([{"id":1},{"id":"1"}])", "first '1' in rows 1 and 2"},
        {"id,a\n1,caf\xe9\n", "line 2: not valid UTF-8"},
        {"{\"id\":1}\n{\"id\":\"\xe9\"}\n", "line 2: not valid UTF-8"},
        {"[{\"id\":\"caf\xe9\"}]", "line 1: not valid UTF-8"},
        {"id,a\n1,\"open\n2,b\n", "not closed"},
        {"id,a\n1,2,5\n2,3,5\n", "2 of 2 rows are invalid: line 2: the row has 3 values"},
        {"\"id\"\t\"b\"\n\"r1\"\t1.5\t2\n\"r2\"\t3.5\t4\n", "write.table"},
        {"\"id\" \"b\"\n\"r1\" 1.5 2\n\"r2\" 3.5 4\n", "write.table"},
        {R"({"data":[{"id":1}]})", "add --array data"},
        {R"([{"id":1},{"id":2)", "truncated"},
        {R"({"id":1,"a":1,"a":2})", "the same name"},
        {"[{\"id\": NaN}]", "JSON has no NaN"},
        {"// rows\n{\"id\":1,\"a\":2}\n", "JSON begins in line 2"},
        {"[[1,2],[3,4]]", "not a JSON object"},
        {"PK\x03\x04...", "workbook"},
    };
    for (const auto& [text, why] : faults) {
        const Imported imported = import_rows(text);
        EXPECT_THAT(imported.rows, IsEmpty()) << text;
        EXPECT_THAT(imported.report, HasSubstr(why)) << text;
    }
    EXPECT_THAT(import_rows("{}", {.decimal = ','}).report, HasSubstr("this file is JSON"));
    EXPECT_THAT(import_rows("a\nb\n", {.array = "a"}).report, HasSubstr("--array is for JSON"));
    EXPECT_THAT(import_rows("{\"b\":[]}", {.array = "a"}).report, HasSubstr("the array 'a'"));
}

TEST(ImportRows, TakeKeysOfSeveralColumns) {
    EXPECT_THAT(import_rows("A,b\nx,01\n", {.key_columns = {"b", "a"}}).rows,
                ElementsAre(R"(01:x={"A":"x","b":"01"})"));
    EXPECT_THAT(import_rows(R"({"a":{"b":"\u00e9"},"c":1.50})", {.key_columns = {"a.b,c"}}).rows,
                ElementsAre(R"(é:1.50={"a":{"b":"\u00e9"},"c":1.50})"));
}

TEST(ImportRows, ComeFromAnArrayInsideAnObject) {
    const std::string page =
        R"({"n": 2, "m": {"rows": [1]}, "rows": [{"x": 12345678901234567890123}], "z": null})";

    EXPECT_THAT(
        import_rows(page + "\n" + page, {.array = "rows"}).rows,
        ElementsAre(R"(1={"x":12345678901234567890123})", R"(2={"x":12345678901234567890123})"));
}

TEST(RepeatFinder, FindsTheFirstRepeatWithRunsOfAnySize) {
    for (const std::size_t run_size : {1U, 7U, 50U, 64U, 500U, 1000U}) {
        RepeatFinder finder(run_size);
        for (std::uint64_t row = 1; row <= 500; ++row) {
            ASSERT_TRUE(finder.add(std::to_string(row > 300 ? row % 50 + 9 : row), row).ok());
        }

        const auto repeats = finder.finish();

        ASSERT_TRUE(repeats.ok());
        EXPECT_EQ(repeats->count, 200) << run_size;
        EXPECT_EQ(repeats->row, 301) << run_size;
        EXPECT_EQ(repeats->earlier_row, 10) << run_size;
    }
}

Imported import_without_key(const std::string& text) {
    LineReader reader{TextSource(text)};
    return read_to_end(
        *with_row_advice(*find_record_format(reader), {.path = "in/shop.csv"}), reader, "");
}

TEST(RowAdvice, ReplacesTheComplaintsAboutAnOrdinaryFile) {
    for (const char* text :
         {"Title\nid;name\n1;a\n2;b\n", R"([{"id":1},{"id":2}])", "{\"id\":1}"}) {
        const Imported imported = import_without_key(text);
        EXPECT_THAT(imported.rows, IsEmpty());
        EXPECT_THAT(imported.report,
                    HasSubstr("kvstore import in/shop.csv --key id --prefix shop:"));
    }
    EXPECT_THAT(import_without_key("key,text\na,1\n").report, HasSubstr("no column 'value'"));
    EXPECT_THAT(import_without_key("Title\nkey,value\na,1\n").rows,
                ElementsAre(HasSubstr("1! "), "a=1"));
}

}  // namespace
}  // namespace kvstore::cli
