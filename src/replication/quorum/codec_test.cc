#include "replication/quorum/codec.h"

#include <cstddef>
#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

namespace kvstore::replication::slices {
namespace {

TEST(SliceCodec, AnEntryKeepsItsLayout) {
    const Bytes bytes("\2\5\7\0\0\0\0\0\0\0\1n\11tokentokKrow", 25);
    const Entry entry{.kind = Entry::Kind::kPulled,
                      .epoch = Epoch(5),
                      .number = 7,
                      .nodes = "n",
                      .place = "tokentokK",
                      .row = "row"};

    EXPECT_EQ(encode_entry(entry), bytes);
    EXPECT_EQ(encode_entry(decode_entry(bytes).value()), bytes);
    for (std::size_t size = 0; size < bytes.size() - entry.row.size(); ++size) {
        EXPECT_FALSE(decode_entry(bytes.substr(0, size))) << size;
    }
}

TEST(SliceCodec, AParcelKeepsItsLayout) {
    const Bytes bytes("\7\2\0\0\5\4\1a\1z\0\2\6\254\2\11tokentokK\3row", 29);
    const Parcel parcel{.slice = ShardId(7),
                        .kind = Parcel::Kind::kRows,
                        .newest = Epoch(5),
                        .epoch = Epoch(4),
                        .from = "a",
                        .to = "z",
                        .numbers = {6, 300},
                        .items = {{.place = "tokentokK", .row = "row"}}};

    EXPECT_EQ(encode_parcel(parcel), bytes);
    EXPECT_EQ(encode_parcel(*decode_parcel(bytes)), bytes);
}

TEST(SliceCodec, AnEntryIsRefusedWithAnUnknownKindOrAWrongPlace) {
    Bytes bytes = encode_entry({.kind = Entry::Kind::kHintsGone});
    EXPECT_TRUE(decode_entry(bytes));
    bytes[0] = 99;
    EXPECT_FALSE(decode_entry(bytes));
    EXPECT_FALSE(decode_entry(encode_entry({.place = "short"})));
    EXPECT_FALSE(decode_entry(encode_entry({.kind = Entry::Kind::kRing, .place = "tokentok"})));
}

TEST(SliceCodec, ALookIsReadAsWrittenAndNeedsAToken) {
    Bytes bytes;
    put_look(bytes, {.epoch = Epoch(300), .unless = 9, .wants_value = true, .place = "tokentok"});

    const Look look = decode_look(bytes).value();

    EXPECT_EQ(look.epoch, Epoch(300));
    EXPECT_EQ(look.unless, 9U);
    EXPECT_TRUE(look.wants_value);
    EXPECT_EQ(look.place, "tokentok");
    EXPECT_FALSE(decode_look(bytes.substr(0, bytes.size() - 1)));
}

TEST(SliceCodec, MessagesAreReadUpToOneThatIsCut) {
    Bytes bytes;
    put_message(bytes,
                {.slice = ShardId(UINT64_MAX),
                 .kind = Message::Kind::kAnswer,
                 .verdict = Verdict::kUnknown,
                 .request = 9,
                 .body = "body"});
    bytes += bytes.substr(0, bytes.size() - 1);
    Decoder from(bytes);

    const Message message = take_message(from).value();

    EXPECT_EQ(message.slice, ShardId(UINT64_MAX));
    EXPECT_EQ(message.kind, Message::Kind::kAnswer);
    EXPECT_EQ(message.verdict, Verdict::kUnknown);
    EXPECT_EQ(message.request, 9U);
    EXPECT_EQ(message.body, "body");
    EXPECT_FALSE(take_message(from));
}

TEST(SliceCodec, FullMemoryIsSentInAFormThatOlderNodesReadAsAFullDisk) {
    Bytes sent;
    put_message(sent, {.kind = Message::Kind::kAnswer, .verdict = Verdict::kMemoryFull});
    Bytes older;
    const Bytes absent = quorum::encode_row(Row());
    put_message(older,
                {.kind = Message::Kind::kAnswer, .verdict = Verdict::kDiskFull, .body = absent});
    Decoder from(sent);

    EXPECT_EQ(sent, older);
    EXPECT_EQ(quorum::decode_row(absent), Row());
    EXPECT_EQ(take_message(from).value().verdict, Verdict::kMemoryFull);
}

TEST(SliceCodec, AParcelIsReadAsWrittenAndRefusedWhenCut) {
    Parcel parcel{.slice = ShardId(9),
                  .kind = Parcel::Kind::kRows,
                  .verdict = Verdict::kHead,
                  .holding = Holding::kFull,
                  .newest = Epoch(6),
                  .epoch = Epoch(5),
                  .from = "a",
                  .to = "b",
                  .ranges = {{.first = 1, .last = 2}},
                  .numbers = {3, UINT64_MAX}};
    const std::size_t without_items = encode_parcel(parcel).size();
    parcel.items.push_back({.place = "tokentok", .row = "row"});
    const Bytes bytes = encode_parcel(parcel);

    const Result<Parcel> read = decode_parcel(bytes);

    ASSERT_TRUE(read.ok());
    EXPECT_EQ(encode_parcel(*read), bytes);
    for (std::size_t size = 0; size < bytes.size(); ++size) {
        EXPECT_EQ(decode_parcel(bytes.substr(0, size)).ok(), size == without_items) << size;
    }
}

TEST(SliceCodec, AReportIsReadAsWrittenAndRefusedWhenDamaged) {
    std::vector<std::uint64_t> numbers =
        encode_report({.epoch = Epoch(1),
                       .confirmed = Epoch(2),
                       .now_ms = 3,
                       .highest = Version(4),
                       .rows = 5,
                       .mortal_rows = 6,
                       .stand_in_rows = 7,
                       .repaired_rows = 8,
                       .open_repairs = 9,
                       .hints = {{NodeId(10), 11}},
                       .partitions = {{.holding = Holding::kFull, .has_copied = true, .sum = 12}}});
    EXPECT_EQ(encode_report(decode_report(numbers).value()), numbers);

    numbers.push_back(99);
    EXPECT_FALSE(decode_report(numbers));
    numbers.push_back(0);
    EXPECT_FALSE(decode_report(numbers));
    EXPECT_FALSE(decode_report({}));
}

}  // namespace
}  // namespace kvstore::replication::slices
