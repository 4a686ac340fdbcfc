// The files in testdata/reader_fuzz were saved by the servers that they name, after the same
// commands. Size limits were set low, so that only the keys "small*" have compact encodings.
#include "rdb/file_reader.h"

#include <algorithm>
#include <array>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/coding.h"
#include "rdb/file_writer.h"
#include "rdb/internal/checksum.h"
#include "rdb/internal/format.h"
#include "rdb/testing/items.h"

namespace kvstore::rdb {
namespace {

using std::string_literals::operator""s;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::Lines;
using testing::MemoryFile;
using ::testing::StartsWith;
using ::testing::UnorderedElementsAre;

constexpr std::array kServers{"redis-6.2", "redis-7.0", "redis-8.8", "valkey-9.1"};

Bytes saved_by(const std::string& server) {
    std::ifstream file(KVSTORE_MODULE_DIR "/testdata/reader_fuzz/" + server + ".rdb");
    EXPECT_TRUE(file.is_open()) << "run the test in the root of the clone";
    return {std::istreambuf_iterator<char>(file), {}};
}

Bytes file_with(const Bytes& records, const Bytes& header = "REDIS0014") {
    Bytes file = header + records + "\xff";
    put_fixed(file, crc64(file));
    return file;
}

Bytes string_record(ByteView key, ByteView value) {
    Bytes record(1, '\0');
    put_string(record, key);
    put_string(record, value);
    return record;
}

enum class Way : std::uint8_t { kItems, kFirstItem, kSkip };

struct Contents {
    Status status;
    std::vector<Position> positions;
    Lines names;                      // of all records
    std::map<Bytes, Record> records;  // without their views
    std::map<Bytes, Lines> values;    // the items, the text, or the error
};

Result<Lines> read_value(FileReader& reader, Way way) {
    if (way == Way::kFirstItem) {
        KVSTORE_TRY_OK(reader.next_item().status());
    }
    return way == Way::kFirstItem || way == Way::kSkip ? Lines() : testing::describe_items(reader);
}

Contents read_all(File& file, const FileOptions& options = {}, Way way = Way::kItems) {
    Contents contents;
    Result<FileReader> reader = FileReader::open(file, options);
    contents.status = reader.status();
    while (contents.status.ok()) {
        Result<Record> record = reader->next_record();
        contents.status = record.status();
        if (!record.ok() || record->kind == Record::Kind::kEnd) {
            break;
        }
        const Bytes name(record->name);
        contents.positions.push_back(record->position);
        contents.names.push_back(name);
        contents.values[name] = {Bytes(record->text)};
        if (record->kind == Record::Kind::kKey) {
            const Result<Lines> lines = read_value(*reader, way);
            contents.values[name] = lines.ok() ? *lines : Lines{lines.status().to_string()};
        }
        record->name = record->text = {};
        contents.records[name] = *record;
    }
    return contents;
}

Contents read_all(ByteView bytes, const FileOptions& options = {}, Way way = Way::kItems) {
    MemoryFile file(bytes);
    return read_all(file, options, way);
}

std::string error_of(ByteView bytes) {
    return read_all(bytes).status.to_string();
}

TEST(FileReader, ReadsStringsAndTheirAttributesFromEachServer) {
    for (const std::string server : kServers) {
        SCOPED_TRACE(server);
        Contents file = read_all(saved_by(server));

        ASSERT_TRUE(file.status.ok()) << file.status.to_string();
        EXPECT_THAT(file.values["text"], ElementsAre("=hello"));
        EXPECT_THAT(file.values["int8"], ElementsAre("=-5"));
        EXPECT_THAT(file.values["int16"], ElementsAre("=300"));
        EXPECT_THAT(file.values["int32"], ElementsAre("=-70000"));
        EXPECT_THAT(file.values["compressed"], ElementsAre(::testing::MatchesRegex("=(ab){50}")));
        EXPECT_EQ(file.records["text"].expires_at_ms, 4'102'444'800'000);
        EXPECT_EQ(file.records["int8"].expires_at_ms, std::nullopt);
        EXPECT_EQ(file.records["text"].database, 0U);
        EXPECT_EQ(file.records["other"].database, 3U);
        const bool has_lru = server == "redis-6.2" || server == "redis-8.8";
        EXPECT_EQ(file.records["text"].idle_seconds.has_value(), has_lru);
        EXPECT_EQ(file.records["text"].frequency.has_value(), !has_lru);
        EXPECT_EQ(file.records["redis-bits"].kind, Record::Kind::kAuxiliary);
        EXPECT_THAT(file.values["redis-bits"], ElementsAre("64"));
        if (server != "redis-6.2") {
            EXPECT_EQ(file.records[""].kind, Record::Kind::kLibrary);
            EXPECT_THAT(file.values[""], ElementsAre(StartsWith("#!lua name=l\n")));
        }
    }
}

TEST(FileReader, ReadsCollectionsFromEachServer) {
    const Lines list{"=7",
                     "=-100",
                     "=4000",
                     "=-30000",
                     "=8000000",
                     "=-2000000000",
                     "=-9223372036854775808",
                     "=" + Bytes(70, 'x'),
                     "=" + Bytes(300, 'y'),
                     "=z"};
    for (const std::string server : kServers) {
        SCOPED_TRACE(server);
        Contents file = read_all(saved_by(server));

        EXPECT_EQ(file.values["list"], list);
        EXPECT_THAT(file.values["intset"], ElementsAre("-5000000000=", "1=", "300="));
        EXPECT_THAT(file.values["smallset"], UnorderedElementsAre("a=", "1="));
        EXPECT_THAT(file.values["set"], UnorderedElementsAre("a=", "b=", "c=", "1="));
        EXPECT_THAT(file.values["smallzset"],
                    ElementsAre("a= score -inf", "b= score 1.5", "c= score 3"));
        EXPECT_THAT(
            file.values["zset"],
            UnorderedElementsAre("a= score -inf", "b= score 1.5", "c= score 3", "d= score inf"));
        EXPECT_THAT(file.values["smallhash"], ElementsAre("a=1", "b=x"));
        EXPECT_THAT(file.values["hash"], UnorderedElementsAre("a=1", "b=x", "c=y", "d=z"));
        EXPECT_EQ(file.records["list"].type, Type::kList);
        EXPECT_EQ(file.records["intset"].type, Type::kSet);
        EXPECT_EQ(file.records["smallzset"].type, Type::kSortedSet);
        EXPECT_EQ(file.records["smallhash"].type, Type::kHash);
    }
}

TEST(FileReader, ReadsStreamsFromEachServer) {
    for (const std::string server : kServers) {
        SCOPED_TRACE(server);
        const std::string counters = server == "redis-6.2" ? "0-0 added 3" : "1-2 added 4";

        const std::vector<::testing::Matcher<std::string>> expected{
            "entry 1-1 fields 1",
            "a=1",
            "entry 2-0 fields 2",
            "b=x",
            "c=y",
            "entry 5000000000-1 fields 1",
            "a=4",
            "last 5000000000-1 deleted " + counters,
            StartsWith("group g at 5000000000-1 read "),
            StartsWith("consumer c1 seen 1"),
            "pending 1-1 of c1 at 1000 count 2",
            "pending 5000000000-1 of c1 at 1000 count 2",
            StartsWith("consumer c2 seen 1"),
            "pending 2-0 of c2 at 2000 count 300",
            "group idle at 1-5 read unknown"};
        EXPECT_THAT(read_all(saved_by(server)).values["stream"],
                    ::testing::ElementsAreArray(expected));
    }
}

TEST(FileReader, ReadsFieldExpiryOfRedisAndOfValkey) {
    for (const std::string server : {"redis-8.8", "valkey-9.1"}) {
        SCOPED_TRACE(server);
        Contents file = read_all(saved_by(server));

        const std::string a = "a=1 expires 4102444800000";
        const std::string b = "b=x expires 4102444800005";
        EXPECT_THAT(file.values["smallexpiring"], UnorderedElementsAre(a, b, "c=y"));
        EXPECT_THAT(file.values["expiring"], UnorderedElementsAre(a, b, "c=y", "d=z"));
    }
}

TEST(FileReader, ReportsReleasedEntriesAndIdempotentProducers) {
    Contents file = read_all(saved_by("redis-8.8"));

    EXPECT_THAT(
        file.values["released"],
        ::testing::IsSupersetOf({"pending 2-1 of  at 0 count 1", "pending 1-1 of  at 0 count 1"}));
    EXPECT_EQ(file.values["idempotent"].back(), "producers 1");
}

TEST(FileReader, NamesUnsupportedValuesAndContinuesAfterThem) {
    const Bytes bytes = saved_by("redis-8.8");
    Contents file = read_all(bytes);

    EXPECT_TRUE(file.status.ok());
    EXPECT_EQ(file.records["vectors"].type, Type::kUnsupported);
    const std::string offset = std::to_string(bytes.find("vectors") + 7);
    EXPECT_THAT(file.values["vectors"],
                ElementsAre(StartsWith("unimplemented: offset " + offset +
                                       ", key \"vectors\" in database 3: the module type "
                                       "'vectorset' is not supported")));
    EXPECT_THAT(file.values["array"], ElementsAre(HasSubstr("arrays of Redis 8.8")));
}

TEST(FileReader, NamesValuesOverTheLimitAndContinuesAfterThem) {
    for (const std::string server : kServers) {
        Contents file = read_all(saved_by(server), {.string_bytes_max = 99});

        EXPECT_TRUE(file.status.ok()) << file.status.to_string();
        EXPECT_THAT(file.values["compressed"],
                    ElementsAre(HasSubstr("key \"compressed\" in database 0: a string of 100 "
                                          "bytes exceeds the limit of 99")));
        EXPECT_THAT(file.values["list"], ElementsAre(HasSubstr("exceeds the limit")));
        EXPECT_THAT(file.values["other"], ElementsAre("=1"));
    }
}

TEST(FileReader, GivesTheSameResultsHoweverValuesAreReadOrSkipped) {
    for (const std::string server : kServers) {
        const Bytes bytes = saved_by(server);
        const Contents whole = read_all(bytes);
        for (const std::size_t ahead : {0U, 7U, 100U, 100'000U}) {
            for (const Way way : {Way::kItems, Way::kFirstItem, Way::kSkip}) {
                const Contents file = read_all(bytes, {.read_ahead_bytes = ahead}, way);

                EXPECT_TRUE(file.status.ok()) << file.status.to_string();
                EXPECT_EQ(file.names, whole.names);
                EXPECT_TRUE(way != Way::kItems || file.values == whole.values);
            }
        }
    }
}

TEST(FileWriter, JoinsPayloadsIntoAFile) {
    const Bytes valkey_hash = "\x16\x01\x01g\x01v\x09\0\0\0\0\0\0\0"s;
    FileWriter writer;
    ASSERT_TRUE(writer.add_libraries(testing::with_footer("\xf5\x01z", 81)).ok());
    ASSERT_TRUE(writer.add_key(3, "h", 7, testing::with_footer(valkey_hash, 81)).ok());
    const Bytes start = writer.take_output();
    EXPECT_EQ(writer.add_key(0, "bad", std::nullopt, "no checksum").code(), Code::kCorruption);
    writer.finish();

    Contents file = read_all(start + writer.take_output());

    ASSERT_TRUE(file.status.ok()) << file.status.to_string();
    EXPECT_THAT(file.values["h"], ElementsAre("g=v expires 9"));
    EXPECT_EQ(file.records["h"].database, 3);
    EXPECT_EQ(file.records["h"].expires_at_ms, 7);
}

TEST(FileReader, ResumesAtEachRecordAndStillVerifiesTheWholeFile) {
    const Bytes bytes = saved_by("redis-8.8");
    Bytes damaged = bytes;
    damaged[10] = '?';
    Contents whole = read_all(bytes);
    for (std::size_t i = 1; i < whole.names.size(); ++i) {
        const FileOptions options{.read_ahead_bytes = 50, .start = whole.positions[i]};
        const Contents rest = read_all(bytes, options);

        EXPECT_TRUE(rest.status.ok()) << rest.status.to_string();
        EXPECT_TRUE(std::ranges::equal(rest.names, std::span(whole.names).subspan(i)));
        for (const auto& [name, record] : rest.records) {
            EXPECT_EQ(record.database, whole.records[name].database);
            EXPECT_EQ(record.expires_at_ms, whole.records[name].expires_at_ms);
        }
        EXPECT_THAT(read_all(damaged, options).status.to_string(), HasSubstr("checksum"));
    }
    EXPECT_EQ(read_all(bytes, {.start = {.offset = bytes.size()}}).status.code(),
              Code::kInvalidArgument);
}

TEST(FileReader, ReadsALargeCollectionOnceAndInSmallPieces) {
    Bytes record = "\x01\x01k";
    put_length(record, 20'000);
    for (int i = 0; i < 20'000; ++i) {
        put_string(record, "element");
    }
    MemoryFile file(file_with(record));

    EXPECT_EQ(read_all(file, {.read_ahead_bytes = 1000}).values["k"].size(), 20'000U);
    EXPECT_LT(file.largest_read, 1100U);
    EXPECT_LT(file.bytes_read, file.size() * 102 / 100);
}

TEST(FileReader, RejectsEveryTruncationAndEveryChangedByte) {
    for (const std::string server : {"redis-6.2", "redis-8.8"}) {
        const Bytes bytes = saved_by(server);
        for (std::size_t i = 9; i < bytes.size(); ++i) {
            Bytes damaged = bytes;
            damaged[i] = static_cast<char>(damaged[i] ^ (1 << (i % 8)));

            ASSERT_EQ(read_all(bytes.substr(0, i), {}, Way::kSkip).status.code(),
                      Code::kCorruption);
            ASSERT_THAT(Bytes(read_all(damaged).status.message()), StartsWith("offset ")) << i;
        }
    }
}

TEST(FileReader, NamesTheOffsetAndTheKeyOfDamage) {
    const Bytes first = "\xfe\x02" + string_record("a\"\xff", "value");

    EXPECT_EQ(error_of("REDIS0010" + first.substr(0, first.size() - 2)),
              "corruption: offset 17, key \"a\\\"\\xff\" in database 2: unexpected end of the "
              "data: 5 bytes are needed, and 3 are left; the file is truncated or damaged, so "
              "copy or save it again");
    EXPECT_THAT(error_of("REDIS0010" + first), HasSubstr("offset 22, after key \"a"));
    EXPECT_THAT(error_of(file_with(first + "\x63\x01k")),
                HasSubstr("offset 22, key \"k\" in database 2: unknown encoding 99"));
    EXPECT_THAT(error_of(file_with(first) + "more"), HasSubstr("4 bytes follow the end marker"));
    EXPECT_THAT(error_of(file_with("\xf9\x01")), HasSubstr("not followed by a key"));
    EXPECT_LT(error_of(file_with('\x63' + string_record(Bytes(9000, 'k'), "").substr(1))).size(),
              400U);
}

TEST(FileReader, ReturnsEachErrorOfTheFile) {
    const Bytes bytes = saved_by("redis-7.0");
    for (const Way way : {Way::kItems, Way::kSkip}) {
        for (std::size_t reads = 0;; ++reads) {
            MemoryFile file(bytes);
            file.reads_until_failure = reads;
            const Status status = read_all(file, {.read_ahead_bytes = 20}, way).status;
            if (file.reads_until_failure <= reads) {
                break;  // no read failed
            }
            ASSERT_EQ(status.code(), Code::kIoError) << reads;
        }
    }
}

TEST(FileReader, AcceptsFilesWithoutAChecksum) {
    const Bytes record = "\xfd\x10\x00\x00\x00"s + string_record("k", "v");
    for (const Bytes& bytes :
         {"REDIS0003" + record + "\xff", "REDIS0010" + record + "\xff" + Bytes(8, '\0')}) {
        Contents file = read_all(bytes);

        EXPECT_TRUE(file.status.ok());
        EXPECT_EQ(file.records["k"].expires_at_ms, 16'000);
    }
}

TEST(FileReader, SkipsSlotSizesAndTheDataOfModules) {
    const Bytes module_id = "\x81\xbd\xe7\x2d\xa2\xbb\x1e\xb4\x00"s;
    const Bytes data = "\x02\x01\x01\x07\x03....\x04........\x05\x01x\x00"s;
    Contents file = read_all(file_with("\xf7" + module_id + data + "\xf4\x41\x00\x01\x00"s +
                                       "\xf3\x01name" + data + string_record("k", "v")));

    EXPECT_TRUE(file.status.ok()) << file.status.to_string();
    EXPECT_THAT(file.names, ElementsAre("vectorset", "k"));
    EXPECT_EQ(file.records["vectorset"].kind, Record::Kind::kModuleData);
    EXPECT_TRUE(file.records["k"].has_module_metadata);
}

TEST(FileReader, RejectsWhatItCannotSkipOrWouldImportIncompletely) {
    EXPECT_THAT(error_of(file_with("\xf3", "VALKEY080")), HasSubstr("slot migration"));
    EXPECT_THAT(error_of(file_with("\xf6")), HasSubstr("release candidate"));
    EXPECT_THAT(error_of(file_with("\x06\x01k\x01\x00"s)), HasSubstr("module type"));
    EXPECT_THAT(error_of(file_with("\x18\x01k", "VALKEY080")), HasSubstr("unknown encoding 24"));
}

TEST(FileReader, RejectsNewerVersions) {
    EXPECT_THAT(error_of(file_with("", "REDIS0015")),
                StartsWith("unimplemented: the file has RDB version 15, and the newest supported "
                           "one is 14 (Redis 8.8)"));
    EXPECT_THAT(error_of(file_with("", "VALKEY081")), HasSubstr("80 (Valkey 9.1)"));
}

TEST(FileReader, SaysWhatToDoWithOtherKindsOfFile) {
    const auto is_append_only = AllOf(HasSubstr("(AOF)"), HasSubstr("run SAVE"));

    EXPECT_THAT(error_of("\x1f\x8b\x08"), HasSubstr("gunzip"));
    EXPECT_THAT(error_of("*2\r\n$6\r\nSELECT\r\n"), is_append_only);
    EXPECT_THAT(error_of("#TS:1700000000\r\n"), is_append_only);
    EXPECT_THAT(error_of("file appendonly.aof.1.base.rdb seq 1 type b\n"), is_append_only);
    for (const Bytes name : {"aof-base", "aof-preamble"}) {
        EXPECT_THAT(error_of(file_with('\xfa' + string_record(name, "1").substr(1))),
                    is_append_only);
    }
    EXPECT_THAT(error_of(""), HasSubstr("empty"));
    for (const ByteView text : {"REDIS", "REDIS0000", "REDIS00x1", "VALKEY011", "key,value\n"}) {
        EXPECT_EQ(read_all(text).status.code(), Code::kInvalidArgument) << text;
    }
}

}  // namespace
}  // namespace kvstore::rdb
