// Files to import, as programs, editors and spreadsheets save them.
#include "cli/transfer/input/record_reader.h"

#include <algorithm>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <zlib.h>

#include <boost/json/parse.hpp>

#include "cli/transfer/input/import_record.h"

namespace kvstore::cli {
namespace {

using std::literals::string_literals::operator""s;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Each record as "line: key=value ttl", each bad one as "line! why", and what ended the reading.
std::vector<std::string> read_all(std::string stored) {
    LineReader reader(TextSource(std::move(stored)));
    std::vector<std::string> seen;
    auto format = find_record_format(reader);
    if (!format.ok()) {
        return {"end: " + std::string(format.status().message())};
    }
    for (;;) {
        const auto next = (*format)->next(reader);
        if (!next.ok()) {
            seen.push_back("end: " + std::string(next.status().message()));
            return seen;
        }
        if (!*next) {
            return seen;
        }
        const ReadRecord& read = **next;
        std::string text = std::to_string(read.line);
        if (read.record.ok()) {
            text += ": " + read.record->key + "=" + read.record->value;
            text += read.record->ttl_seconds ? " " + std::to_string(*read.record->ttl_seconds) : "";
        } else {
            text += "! " + std::string(read.record.status().message());
        }
        seen.push_back(std::move(text));
    }
}

std::string packed(std::string text) {
    std::string out(text.size() + 1000, '\0');
    z_stream stream{};
    EXPECT_EQ(deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY),
              Z_OK);
    stream.next_in = reinterpret_cast<Bytef*>(text.data());
    stream.avail_in = static_cast<uInt>(text.size());
    stream.next_out = reinterpret_cast<Bytef*>(out.data());
    stream.avail_out = static_cast<uInt>(out.size());
    EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
    out.resize(stream.total_out);
    EXPECT_EQ(deflateEnd(&stream), Z_OK);
    return out;
}

std::string with_returns(std::string text) {
    std::erase(text, '\r');
    std::ranges::replace(text, '\n', '\r');
    return text + "\r";
}

// ASCII alone.
std::string as_utf16(std::string_view text) {
    std::string out = "\xff\xfe";
    for (const char c : text) {
        out += c;
        out += '\0';
    }
    return out;
}

TEST(ImportTables, LoseNoLifetimeNoBlankAndNoLineInSilence) {
    EXPECT_THAT(read_all("key,value,TTL (seconds)\na,1,60.0\n"), ElementsAre("2: a=1 60"));
    EXPECT_THAT(read_all("key,value,ttl_ms\na,1,60\n"),
                ElementsAre(HasSubstr("write 'ttl_seconds'")));
    EXPECT_THAT(read_all("key,value,\"Last, first\"\na, 1 ,x\n"), ElementsAre("2: a= 1 "));
    EXPECT_THAT(read_all("key,value\na,\"open\nb,2\nc,\"3\"\nd,4\n"),
                ElementsAre(HasSubstr("up to line 4"), "5: d=4"));
}

TEST(ImportFile, HoldsAnObjectALine) {
    EXPECT_THAT(read_all(R"({"key":"a","value":"1","ttl_seconds":5,"mod_revision":9}

{"key_base64":"YQ==","value_base64":"","ttl_seconds":null}
garbage
{"key":"b","value":"2"})"),
                ElementsAre("1: a=1 5", "3: a=", HasSubstr("4! not a JSON object"), "5: b=2"));
}

TEST(ImportFile, NamesWhatIsWrongWithARecord) {
    const std::vector<std::pair<const char*, const char*>> faults{
        {R"({"key":"a"})", "needs either 'value'"},
        {R"({"key":1,"value":"a"})", "'key' must be a string"},
        {R"({"key":"a","value":"b","value_base64":"YQ=="})", "'value' appears twice"},
        {R"({"key":"a","value_base64":"?"})", "'value_base64' is not valid base64"},
        {R"({"key":"a","value":"b","ttl_seconds":0})", "at least 1"},
        {R"({"key":"a","value":"b","ttl_seconds":1.5})", "must be an integer"},
        {R"({"key":"a","value":"b","ttl":5})", "write 'ttl_seconds'"},
        {"{\"key\":\"a\",\"value\":\"caf\xe9\"}", "iconv"},
        {"a,1", "key,value"},
    };
    for (const auto& [line, why] : faults) {
        EXPECT_THAT(read_all(line), ElementsAre(HasSubstr(why))) << line;
    }
}

TEST(ImportFile, TakesAnObjectAsAValueWithAllItsDigits) {
    const std::string record =
        R"({"key":"a", "Value": {"id": 123456789012345678901, "p":0.10, "s":"a b"}})";
    for (const std::string& text : {record, "[" + record + "]"}) {
        EXPECT_THAT(read_all(text),
                    ElementsAre(R"(1: a={"id":123456789012345678901,"p":0.10,"s":"a b"})"));
    }
    EXPECT_THAT(read_all(R"({"key":"a","value":5})"),
                ElementsAre(HasSubstr("must be a string or an object")));
}

TEST(ImportFile, TakesATtlWithAnExponent) {
    EXPECT_THAT(read_all("key,value,ttl_seconds\na,x,1e+05\nb,x,1.5E3\nc,x,1e-1\nd,x,1.000\n"),
                ElementsAre("2: a=x 100000", "3: b=x 1500", HasSubstr("4! "), HasSubstr("5! ")));
}

TEST(ImportFile, TakesOneMeaningOfANameInAnySpelling) {
    EXPECT_THAT(read_all(R"({"Key":"a","VALUE":"1","ttlSeconds":5})"), ElementsAre("1: a=1 5"));
}

TEST(ImportFile, MayBeEditedByHand) {
    EXPECT_THAT(read_all("  {\"key\":\"a\",\"value\":\"1\"}, "
                         "\r\n{\"key\":\"b\",\"value\":\"2\",\"ttl_seconds\":\"5\"}\n"),
                ElementsAre("1: a=1", "2: b=2 5"));
    EXPECT_THAT(
        read_all("My keys\n\nkey,value\na,1\nb\n   \n"),
        ElementsAre(
            HasSubstr("1! not a JSON object"), "4: a=1", HasSubstr("5! needs either 'value'")));
    EXPECT_THAT(read_all("key, value, ttl_seconds\na, \"1, 2\", 5\n"), ElementsAre("2: a=1, 2 5"));
}

TEST(ImportFile, MayBeOneJsonArray) {
    EXPECT_THAT(read_all(R"([{"key":"a","value":"1"},{"key":"b"}, 7,
        {"key":"c",
         "value":"3"}])"),
                ElementsAre("1: a=1",
                            HasSubstr("1! needs either 'value'"),
                            HasSubstr("1! not a JSON object"),
                            "2: c=3"));
    EXPECT_THAT(read_all("[]"), ElementsAre());
    EXPECT_THAT(read_all(R"([{"key":"a","value":"1"},)"),
                ElementsAre("1: a=1",
                            HasSubstr("end: the JSON value that starts in line 1 is incomplete")));
    EXPECT_THAT(read_all("[{\"key\":\"a\",\"value\":\"1\"},\n{\"key\":}]"),
                ElementsAre("1: a=1", HasSubstr("end: line 2: not a JSON object")));
}

TEST(ImportFile, MayHoldObjectsOverSeveralLines) {
    EXPECT_THAT(
        read_all(
            "{\n  \"key\": \"a\",\n  \"value\": \"1\"\n}\n{\n\"key\":\"b\",\"value\":\"2\"}\n"),
        ElementsAre("1: a=1", "5: b=2"));
    // Cut off within a text, a line is a bad line, and the next one is read.
    EXPECT_THAT(read_all("{\"key\":\"a\",\"val\n{\"key\":\"b\",\"value\":\"2\"}\n"),
                ElementsAre(HasSubstr("1! "), "2: b=2"));
}

TEST(ImportFile, HasObjectLinesAlsoAfterAnUnfinishedFirstLine) {
    const std::string good = "{\"key\":\"b\",\"value\":\"2\"}\n";
    for (const std::string first : {R"({"key":"a")", R"({"key":"a","value":)", R"([1] {"a":1})"}) {
        EXPECT_THAT(read_all(std::string(first).append("\n  ").append(good)),
                    ElementsAre(HasSubstr("1! "), "2: b=2"))
            << first;
        EXPECT_THAT(read_all(std::string(first).append("\nnoise\n").append(good)),
                    ElementsAre(HasSubstr("1! "), HasSubstr("2! "), "3: b=2"))
            << first;
    }
}

TEST(ImportFile, NeverTakesANestedObjectForARecord) {
    const std::string nested = "{\"key\":\"b\",\"value\":\"2\"}\n";
    const std::string outer = "{\"key\":\"a\",\"value\":\"1\",\"old\":\n" + nested + "}\n";
    EXPECT_THAT(read_all(outer), ElementsAre("1: a=1"));
    EXPECT_THAT(read_all("[\n" + outer + "]"), ElementsAre("2: a=1"));
    EXPECT_THAT(read_all("{\n\"key\" 1,\n\"old\":\n" + nested + "}\n"),
                ElementsAre(HasSubstr("line 2")));
}

TEST(ImportFile, MayBeATable) {
    for (const std::string separator : {",", ";", "\t"}) {
        std::string text =
            "Key,Value,TTL seconds,comment\r\n"
            "a,1,,x\r\n"
            "\"b,\"\"2\"\"\",\"two\r\nlines\",60,\r\n"
            ",,,\r\n"
            "\r\n"
            " c , 3 ,,\r\n"
            "d,,,";
        for (char& c : text) {
            c = c == ',' ? separator.front() : c;
        }
        EXPECT_THAT(
            read_all(text),
            ElementsAre(
                "2: a=1", "3: b" + separator + "\"2\"=two\r\nlines 60", "7:  c = 3 ", "8: d="))
            << separator;
    }
    EXPECT_THAT(read_all("sep=;\nkey;value\na;1\n"), ElementsAre("3: a=1"));
}

TEST(ImportFile, NamesWhatIsWrongWithATable) {
    EXPECT_THAT(read_all("key,value\na,1,2\nb,\"x\"y\nc,3\nd,caf\xe9\n,5\n"),
                ElementsAre(HasSubstr("2! there are 3 values for the 2 columns"),
                            HasSubstr("3! a quote within"),
                            "4: c=3",
                            HasSubstr("5! not valid UTF-8"),
                            HasSubstr("6! needs either 'key'")));
    EXPECT_THAT(read_all("key,value\na,1\nb,\"never ends\nc,3\n"),
                ElementsAre("2: a=1", HasSubstr("end: line 3: a quote starts here")));
    EXPECT_THAT(read_all("key,value,ttl\na,1,5\n"), ElementsAre(HasSubstr("write 'ttl_seconds'")));
}

TEST(ImportFile, MayBeSavedInAnyWay) {
    for (const std::string& text : {"{\"key\":\"a\",\"value\":\"1\"}\r\n"s,
                                    "[{\"key\":\"a\",\"value\":\"1\"}]"s,
                                    "key,value\na,1"s}) {
        const std::string mark = "\xef\xbb\xbf";
        for (const std::string& stored : {mark + text,
                                          as_utf16(text),
                                          with_returns(text),
                                          packed(text),
                                          packed(as_utf16(text)),
                                          packed(text) + packed("")}) {
            EXPECT_THAT(read_all(stored), ElementsAre(HasSubstr(": a=1"))) << text;
        }
    }
    const std::string half = packed("{\"key\":\"a\",\"value\":\"1\"}\n").substr(0, 30);
    EXPECT_THAT(read_all(half), ElementsAre(HasSubstr("ends early: the file is truncated")));
    EXPECT_THAT(read_all("PK\x03\x04..."), ElementsAre(HasSubstr("workbook")));
    EXPECT_THAT(read_all(""), ElementsAre());
}

TEST(ImportFile, IsReadFromItsBeginning) {
    const std::string path = testing::TempDir() + "import_file_is_read";
    std::ofstream(path) << "key,value\na,1\n";

    auto reader = LineReader::open(path);

    ASSERT_TRUE(reader.ok());
    EXPECT_EQ(reader->bytes_total(), 14);
    EXPECT_EQ(reader->next()->value_or(""), "key,value");
    EXPECT_EQ(reader->bytes_read(), 14);
    EXPECT_EQ(reader->next()->value_or(""), "a,1");
    EXPECT_FALSE(reader->next()->has_value());
    EXPECT_EQ(LineReader::open(path + ".missing").status().code(), Code::kNotFound);
}

TEST(ImportFile, IsUnpackedWholeHoweverSmallItWas) {
    std::string text = "{\"key\":\"a\",\"value\":\"" + std::string(3'000'000, 'x') + "\"}\n";

    EXPECT_THAT(read_all(packed(text)), ElementsAre(testing::SizeIs(3'000'000 + 5)));
}

TEST(ImportItem, TakesTheShorterForm) {
    const auto item = [](Bytes key, Bytes value) {
        std::string text;
        append_item(text, {.key = std::move(key), .value = std::move(value), .ttl_seconds = 5});
        return text;
    };
    EXPECT_EQ(item("a", "\"1\"\n" + std::string(20, 'x')),
              R"({"key":"a","value":"\"1\"\nxxxxxxxxxxxxxxxxxxxx","ttl_seconds":5})");
    EXPECT_EQ(item("\xff", "\0\0\0"s),
              R"({"key_base64":"/w==","value_base64":"AAAA","ttl_seconds":5})");
}

Result<ImportRecord> parsed_record(std::string_view line) {
    return import_record_of(boost::json::parse(line).as_object(), line);
}

TEST(ImportedCollections, BecomeRequestsForElements) {
    const auto first =
        parsed_record(R"({"key":"s","value_type":"set","ttl_seconds":5,"items":[{"name":"a"}]})");
    ASSERT_TRUE(first.ok() && first->elements);
    EXPECT_EQ(first->elements->body, R"({"type":"set","ttl_seconds":5,"items":[{"name":"a"}]})");
    EXPECT_FALSE(first->elements->continues);

    const auto more =
        parsed_record(R"({"key":"s","value_type":"set","continues":true,"items":[]})");
    ASSERT_TRUE(more.ok() && more->elements);
    EXPECT_TRUE(more->elements->continues);
}

TEST(ImportedCollections, AreRejectedAsSummaries) {
    const auto summary = parsed_record(R"({"key":"h","value":"","value_type":"hash","length":3})");
    EXPECT_THAT(std::string(summary.status().message()), HasSubstr("only a summary"));
}

TEST(ImportedCollections, AreNotStringsWithALabelOfThatName) {
    const auto text = parsed_record(R"({"key":"a","value":"9f86","value_type":"hash"})");
    ASSERT_TRUE(text.ok());
    EXPECT_FALSE(text->elements);
}

}  // namespace
}  // namespace kvstore::cli
