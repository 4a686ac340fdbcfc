// The readers and writers of payloads. KVSTORE_SEED chooses the first seed of the property tests.
#include <array>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/coding.h"
#include "base/random.h"
#include "rdb/internal/format.h"
#include "rdb/payload_reader.h"
#include "rdb/payload_writer.h"
#include "rdb/stream_writer.h"
#include "rdb/testing/items.h"

namespace kvstore::rdb {
namespace {

using std::string_literals::operator""s;
using testing::describe;
using testing::describe_payload;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::Lines;
using testing::with_footer;

std::uint64_t first_seed() {
    const char* const text = std::getenv("KVSTORE_SEED");
    return text == nullptr ? 1 : std::strtoull(text, nullptr, 10);
}

// The items, or the error.
Lines items_of(ByteView payload) {
    const Result<Lines> lines = describe_payload(payload);
    return lines.ok() ? *lines : Lines{lines.status().to_string()};
}

std::string problem_of(Bytes body) {
    return describe_payload(with_footer(std::move(body))).status().to_string();
}

Bytes body_of(ByteView payload) {
    return Bytes(payload.substr(0, payload.size() - kFooterSize));
}

int version_of(ByteView payload) {
    return load_fixed<std::uint16_t>(&payload[payload.size() - kFooterSize]);
}

Bytes packed_body(Encoding encoding, ByteView packed) {
    Bytes body;
    put_encoding(body, encoding);
    put_string(body, packed);
    return body;
}

Bytes replaced(Bytes bytes, ByteView from, ByteView to) {
    return bytes.replace(bytes.rfind(from), from.size(), to);
}

// Sizes are often at a boundary between two encodings of a length.
Bytes random_text(Random& random) {
    constexpr std::array<std::size_t, 5> kBoundaries{64, 126, 4096, 16'378, 16'384};
    const std::size_t size =
        random.chance(1, 20) ? kBoundaries[random.below(5)] + random.below(3) - 1 : random.below(4);
    Bytes text(size, static_cast<char>(random.next()));
    return text;
}

std::uint64_t random_number(Random& random) {
    return random.next() >> random.below(64);
}

// ---- strings ----

// What redis-server 7.0.15 returns for DUMP of "foo", 123, -70000 and 100 times "a".
TEST(Payload, ReadsStringsThatRedisDumps) {
    EXPECT_THAT(items_of("\x00\x03\146oo\x0a\x00sI9\xdbM\xc1\xba\x97"s), ElementsAre("=foo"));
    EXPECT_THAT(items_of("\x00\xc0{\x0a\x00H\xe2S\xe1\x00zg\xb9"s), ElementsAre("=123"));
    EXPECT_THAT(items_of("\x00\xc2\x90\xee\xfe\xff\x0a\x00(u\xde{\x13\xeb(\x00"s),
                ElementsAre("=-70000"));
    EXPECT_THAT(items_of("\x00\xc3\x09@d\x01"
                         "aa\xe0W\x00\x01"
                         "aa\x0a\x00\xe8\xa3\xb5\x07\xb0m\xf2q"s),
                ElementsAre("=" + Bytes(100, 'a')));
}

TEST(Payload, ReadsKnownEncodingsOfAnyVersion) {
    for (const std::uint16_t version : std::array<std::uint16_t, 5>{1, 12, 15, 80, 999}) {
        EXPECT_THAT(items_of(with_footer("\x00\x01x"s, version)), ElementsAre("=x"));
    }
    EXPECT_EQ(PayloadReader::open(with_footer("\x1d", 15)).status().code(), Code::kUnimplemented);
}

// Released versions of kvstore wrote the same bytes.
TEST(Payload, DumpsShortTextAsRedisDoes) {
    EXPECT_EQ(dump_string("foo"), "\x00\x03\146oo\x0a\x00sI9\xdbM\xc1\xba\x97"s);
}

TEST(Payload, RestoresStringsOfEachLengthEncoding) {
    for (const std::size_t size : {0U, 1U, 63U, 64U, 16'383U, 16'384U, 100'000U}) {
        const Bytes value(size, 'v');
        EXPECT_THAT(items_of(dump_string(value)), ElementsAre("=" + value)) << size;
    }
}

TEST(Payload, RejectsAWrongChecksum) {
    const Bytes payload = dump_string("value");
    for (std::size_t i = 0; i < payload.size(); ++i) {
        Bytes damaged = payload;
        damaged[i] = static_cast<char>(damaged[i] ^ 1);
        EXPECT_FALSE(has_valid_checksum(damaged)) << i;
        EXPECT_EQ(PayloadReader::open(damaged).status().code(), Code::kCorruption);
        EXPECT_FALSE(has_valid_checksum(payload.substr(0, i))) << i;
    }
}

TEST(Payload, RejectsLengthsThatItsBytesCannotAccountFor) {
    const Bytes huge = "\x81\x7f\xff\xff\xff\xff\xff\xff\xff";

    EXPECT_THAT(problem_of(""), HasSubstr("unexpected end"));
    EXPECT_THAT(problem_of('\0' + huge), HasSubstr("unexpected end"));
    EXPECT_THAT(problem_of('\1' + huge), HasSubstr("unexpected end"));
    EXPECT_THAT(problem_of("\x00\xc3\x02"s + huge + "\x00x"s), HasSubstr("invalid compressed"));
    EXPECT_THAT(problem_of("\x00\x82"s), HasSubstr("invalid length"));
    EXPECT_THAT(problem_of("\x00\x01xy"s), HasSubstr("offset 3: unexpected bytes after"));
    EXPECT_EQ(describe_payload(dump_string("abc"), 2).status().code(), Code::kTooLarge);
}

TEST(Payload, RejectsCompressedDataThatLeavesItsBounds) {
    EXPECT_THAT(items_of(with_footer("\x00\xc3\x04\x04\x00x\x20\x00"s)), ElementsAre("=xxxx"));
    for (const Bytes& data : {"\x04\x04\x00x\x20\x01"s,     // a reference before the start
                              "\x04\x03\x00x\x20\x00"s,     // a reference beyond the end
                              "\x03\x01\x01xy"s,            // a literal beyond the end
                              "\x04\x05\x00x\x20\x00"s}) {  // too few bytes
        EXPECT_THAT(problem_of("\x00\xc3"s + data), HasSubstr("invalid compressed"));
    }
}

// ---- collections ----

TEST(Payload, ReadsEncodingsThatCurrentServersNoLongerWrite) {
    const Bytes zipmap = "\x02\x01k\x01\x02v..\xfe\x01\x00\x00\x00l\x00\x00\xff"s;
    const Bytes triplet = "\x0e\0\0\0\x03\0\x81k\x02\x07\x01\x09\x01\xff"s;

    EXPECT_THAT(items_of(with_footer(packed_body(Encoding::kHashZipmap, zipmap))),
                ElementsAre("k=v", "l="));
    EXPECT_THAT(
        items_of(with_footer(packed_body(
            Encoding::kListZiplist,
            "\x1a\0\0\0\x0e\0\0\0\x02\0\x00\xc0\x01\x01\xfe\x04\0\0\0\x80\0\0\0\x01x\xff"s))),
        ElementsAre("=257", "=x"));
    EXPECT_THAT(items_of(with_footer("\x03\x03\x01x\x03"s + "1.5\x01y\xfe\x01z\xff")),
                ElementsAre("x= score 1.5", "y= score inf", "z= score -inf"));
    EXPECT_THAT(items_of(with_footer("\x16\x01\x09\x01k\x01v", 12)), ElementsAre("k=v expires 9"));
    EXPECT_THAT(items_of(with_footer(packed_body(Encoding::kPrereleaseExpiringListpack, triplet))),
                ElementsAre("k=7 expires 9"));
}

TEST(Payload, RejectsInconsistentPackedStrings) {
    const Bytes listpack = "\x0c\0\0\0\x02\0\x81k\x02\x07\x01\xff"s;
    const Bytes ziplist = "\x10\0\0\0\x0d\0\0\0\x02\0\x00\x01k\x03\xf8\xff"s;
    const Bytes intset = "\x02\0\0\0\x02\0\0\0\x01\0\x03\0"s;
    const std::vector<std::tuple<Encoding, Bytes, std::vector<std::size_t>>> cases{
        {Encoding::kHashListpack, listpack, {0, 4, 6, 8, 10, 11}},
        {Encoding::kHashZiplist, ziplist, {0, 4, 8, 10, 11, 13, 15}},
        {Encoding::kSetIntset, intset, {0, 4, 8}},
        {Encoding::kHashZipmap, "\x01\x01k\x01\x00v\xff"s, {0, 1, 3, 4, 6}},
    };
    for (const auto& [encoding, packed, structural_offsets] : cases) {
        EXPECT_TRUE(describe_payload(with_footer(packed_body(encoding, packed))).ok());
        for (const std::size_t offset : structural_offsets) {
            Bytes damaged = packed;
            damaged[offset] = static_cast<char>(damaged[offset] ^ 2);
            EXPECT_THAT(problem_of(packed_body(encoding, damaged)), HasSubstr("offset 1: invalid"))
                << static_cast<int>(encoding) << " at " << offset;
        }
    }
    EXPECT_THAT(problem_of(packed_body(Encoding::kHashListpack, make_listpack("\x07\x01", 1))),
                HasSubstr("invalid listpack"));
}

TEST(Payload, RejectsInvalidScoresAndExpiryTimes) {
    Bytes not_a_number = "\x05\x01\x01x";
    put_fixed(not_a_number, std::numeric_limits<double>::quiet_NaN());

    EXPECT_THAT(problem_of(not_a_number), HasSubstr("not a number"));
    EXPECT_THAT(problem_of("\x03\x01\x01x\x02"s + "1x"), HasSubstr("not a number"));
    EXPECT_THAT(problem_of("\x18\xff\xff\xff\xff\xff\xff\0\0\x01\x02\x01k\x01v"s),
                HasSubstr("invalid expiry"));
    EXPECT_THAT(items_of(with_footer("\x16\x01\x01k\x01v" + Bytes(8, '\xfe'), 80)),
                ElementsAre(HasSubstr("invalid expiry")));
    EXPECT_THAT(problem_of("\x12\x01\x03\x01x"), HasSubstr("invalid kind"));
}

TEST(Payload, RestoresRandomCollections) {
    for (std::uint64_t seed = first_seed(); seed < first_seed() + 100; ++seed) {
        SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
        Random random(seed);
        const Type type =
            std::array{Type::kList, Type::kSet, Type::kSortedSet, Type::kHash}[seed % 4];
        const bool may_expire = type == Type::kHash && random.chance(1, 2);
        CollectionWriter writer(type);
        Lines expected;
        bool expires = false;
        for (std::uint64_t left = random.between(1, 80); left > 0; --left) {
            const Bytes name = type == Type::kList ? "" : random_text(random);
            const Bytes value =
                type == Type::kList || type == Type::kHash ? random_text(random) : "";
            Element element{.name = name, .value = value};
            if (const auto score = std::bit_cast<double>(random.next());
                type == Type::kSortedSet && !std::isnan(score)) {
                element.score = score;
            }
            if (may_expire && random.chance(1, 3)) {
                element.expires_at_ms = 1 + static_cast<std::int64_t>(random_number(random) >> 17U);
                expires = true;
            }
            writer.add(element);
            expected.push_back(describe(element));
        }

        const Bytes payload = std::move(writer).finish();

        EXPECT_EQ(PayloadReader::open(payload)->type(), type);
        EXPECT_EQ(items_of(payload), expected);
        EXPECT_EQ(version_of(payload), expires ? 12 : 10);
    }
}

TEST(Payload, ClampsFieldExpiryToTheRangeOfRedis) {
    CollectionWriter writer(Type::kHash);
    writer.add({.name = "a", .expires_at_ms = 0});
    writer.add({.name = "b", .expires_at_ms = std::numeric_limits<std::int64_t>::max()});

    EXPECT_THAT(items_of(std::move(writer).finish()),
                ElementsAre("a= expires 1", "b= expires 281474976710655"));
}

// ---- streams ----

// Entries 1-1 "a" and 1-2 "b". Both are pending, for the consumers "c" and "d".
Bytes small_stream(std::optional<std::int64_t> active_at_ms = std::nullopt) {
    StreamWriter writer;
    writer.add_entry({1, 1}, std::array<ByteView, 2>{"a", "x"});
    writer.add_entry({1, 2}, std::array<ByteView, 2>{"b", "y"});
    writer.add_group({.name = "g", .last_delivered_id = {1, 2}});
    writer.add_pending({.id = {1, 2}, .consumer = "d", .delivered_at_ms = 6, .delivery_count = 2});
    writer.add_pending({.id = {1, 1}, .consumer = "c", .delivered_at_ms = 5, .delivery_count = 1});
    writer.add_consumer({.name = "c", .seen_at_ms = 7, .active_at_ms = active_at_ms});
    return std::move(writer).finish({.last_id = {1, 9}, .entries_added = 3});
}

Bytes raw_id(StreamId id) {
    Bytes raw;
    put_stream_id(raw, id);
    return raw;
}

TEST(Payload, NeedsANewerRedisOnlyForAnActiveTimeOfItsOwn) {
    EXPECT_EQ(version_of(small_stream()), 10);
    EXPECT_EQ(small_stream(7), small_stream());
    EXPECT_EQ(version_of(small_stream(-1)), 11);
    EXPECT_THAT(items_of(small_stream(-1)), ::testing::Contains("consumer c seen 7 active -1"));
}

TEST(Payload, RejectsInconsistentStreams) {
    const Bytes body = body_of(small_stream());
    const auto problem_with = [&](const Bytes& from, const Bytes& to) {
        return problem_of(replaced(body, from, to));
    };

    EXPECT_THAT(problem_with(raw_id({1, 2}), raw_id({1, 3})), HasSubstr("that its group lacks"));
    EXPECT_THAT(problem_with(raw_id({1, 2}), raw_id({1, 1})), HasSubstr("no consumer, or several"));
    EXPECT_THAT(problem_with('\1' + raw_id({1, 2}), "\0"s), HasSubstr("no consumer, or several"));
    EXPECT_THAT(problem_with(raw_id({1, 2}) + '\6', raw_id({1, 0}) + '\6'),
                HasSubstr("pending entries of a group are not in ascending order"));
    EXPECT_THAT(problem_with("\xff\x02\x01\x09", "\xff\x03\x01\x09"), HasSubstr("contradicts"));
    EXPECT_THAT(problem_with("\xff\x02\x01\x09", "\xff\x02\x01\x01"), HasSubstr("contradicts"));
    // The second entry's id, its number of fields, and its number of elements.
    const Bytes entry = "\x01\x01\x01\x01\x81\142\x02\x81y\x02\x06\x01";
    for (const std::size_t offset : {0U, 2U, 10U}) {
        Bytes damaged = entry;
        damaged[offset] = '\0';
        EXPECT_THAT(problem_with(entry, damaged),
                    HasSubstr(offset == 0 ? "not in ascending order" : "invalid block"));
    }
    EXPECT_THAT(problem_with("\x02\x01\x00\x01\x01\x01\x81"s, "\x01\x01\x01\x01\x01\x01\x81"),
                HasSubstr("invalid block"));
}

StreamId add_random_entries(Random& random, StreamWriter& writer, Lines& expected) {
    StreamId id;
    for (std::uint64_t left = random.below(3) * random.below(150); left > 0; --left) {
        id = {.ms = id.ms + 1 + (random_number(random) >> 10U), .sequence = random_number(random)};
        std::vector<Bytes> fields(2 * random.between(1, 2));
        expected.push_back(describe(StreamEntry{.id = id, .field_count = fields.size() / 2}));
        for (std::size_t i = 0; i < fields.size(); i += 2) {
            fields[i] = random.chance(1, 8) ? random_text(random) : "name";
            fields[i + 1] = random.chance(1, 8) ? random_text(random) : "value";
            expected.push_back(describe(Element{.name = fields[i], .value = fields[i + 1]}));
        }
        writer.add_entry(id, std::vector<ByteView>(fields.begin(), fields.end()));
    }
    return id;
}

void add_random_group(Random& random, const Bytes& name, StreamWriter& writer, Lines& expected) {
    const Group group{
        .name = name,
        .last_delivered_id = {random_number(random), random_number(random)},
        .entries_read = random.chance(1, 2) ? std::optional(random.below(99999)) : std::nullopt};
    writer.add_group(group);
    expected.push_back(describe(group));
    for (std::uint64_t number = 0, count = random.below(4); number < count; ++number) {
        const Bytes consumer_name = std::to_string(number);
        const Consumer consumer{
            .name = consumer_name,
            .seen_at_ms = static_cast<std::int64_t>(random.next()),
            .active_at_ms = random.chance(1, 4) ? std::optional<std::int64_t>(5) : std::nullopt};
        writer.add_consumer(consumer);
        expected.push_back(describe(consumer));
        for (std::uint64_t ms = random.below(40); ms < 30; ms += random.between(1, 5)) {
            const PendingEntry entry{.id = {ms, number},
                                     .consumer = consumer_name,
                                     .delivered_at_ms = static_cast<std::int64_t>(random.next()),
                                     .delivery_count = random_number(random)};
            writer.add_pending(entry);
            expected.push_back(describe(entry));
        }
    }
}

TEST(Payload, RestoresRandomStreams) {
    for (std::uint64_t seed = first_seed(); seed < first_seed() + 60; ++seed) {
        SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
        Random random(seed);
        StreamWriter writer;
        Lines expected;
        const StreamInfo info{.last_id = add_random_entries(random, writer, expected),
                              .max_deleted_id = {random.below(3), random_number(random)},
                              .entries_added = 300 + random.below(100'000)};
        expected.push_back(describe(info));
        for (std::uint64_t left = random.below(3); left > 0; --left) {
            add_random_group(random, std::to_string(left), writer, expected);
        }

        EXPECT_EQ(items_of(std::move(writer).finish(info)), expected);
    }
}

TEST(Payload, FindsPendingEntriesBeyondTheSizeOfItsIndex) {
    constexpr std::uint64_t kCount = 66'000;
    StreamWriter writer;
    writer.add_group({.name = "g"});
    for (std::uint64_t i = 0; i < kCount; ++i) {
        writer.add_pending({.id = {i, 0}, .consumer = i % 3 == 0 ? "a" : "b", .delivery_count = i});
    }
    const Bytes payload = std::move(writer).finish({});

    Result<PayloadReader> reader = PayloadReader::open(payload);
    std::uint64_t matching = 0;
    while (const Item* const item = *reader->next_item()) {
        const auto* const entry = std::get_if<PendingEntry>(item);
        matching += entry != nullptr && entry->delivery_count == entry->id.ms ? 1 : 0;
    }
    EXPECT_EQ(matching, kCount);
}

TEST(Payload, ReadsBothFormsOfAListpackElementOfBoundarySize) {
    Bytes element;
    put_listpack_text(element, Bytes(16'378, 'x'));
    ASSERT_EQ(element.substr(16'383), "\x00\xff\xff"s);

    for (const Bytes& form : {element, element.substr(0, 16'383) + "\x7f\xff"}) {
        const Bytes body = packed_body(Encoding::kSetListpack, make_listpack(form, 1));
        EXPECT_TRUE(describe_payload(with_footer(body)).ok());
    }
}

// ---- function libraries ----

TEST(Payload, RestoresLibraries) {
    const Bytes payload = dump_libraries(std::array<ByteView, 2>{"one", "two"});

    EXPECT_EQ(payload, with_footer("\xf5\x03one\xf5\x03two", 10));
    EXPECT_THAT(*read_libraries(payload), ElementsAre("one", "two"));
    EXPECT_THAT(*read_libraries(dump_libraries({})), ElementsAre());
    EXPECT_EQ(read_libraries(payload, 40).status().code(), Code::kTooLarge);
    EXPECT_EQ(read_libraries(dump_string("x")).status().code(), Code::kCorruption);
    EXPECT_EQ(read_libraries("bad_payload").status().code(), Code::kCorruption);
    EXPECT_EQ(PayloadReader::open(payload).status().code(), Code::kUnimplemented);
}

}  // namespace
}  // namespace kvstore::rdb
