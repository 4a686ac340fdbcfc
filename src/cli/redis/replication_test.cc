// The response to PSYNC, and the replication stream. The commands are those that Redis 6.2, 7.0 and
// 8.8 and Valkey 9.1 send.
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/redis/expiry_shift.h"
#include "cli/redis/import_state.h"
#include "cli/redis/replay_planner.h"
#include "cli/redis/source_url.h"
#include "cli/redis/sync_reader.h"
#include "cli/terminal/shell_words.h"
#include "rdb/payload_writer.h"

namespace kvstore::cli::redis {
namespace {

constexpr std::int64_t kPlannedAtMs = 1000;

// Commands between semicolons. "~5" is the time 5 with the shift.
Bytes encode_lines(std::string_view text) {
    Requests requests;
    for (; !text.empty(); text.remove_prefix(std::min(text.find(';'), text.size() - 1) + 1)) {
        std::vector<std::string> words = *split_words(text.substr(0, text.find(';')));
        for (std::string& word : words) {
            word = word.starts_with('~') ? std::to_string(std::stoll(word.substr(1)) + kShiftMs)
                                         : word;
        }
        requests.add(std::vector<ByteView>(words.begin(), words.end()));
    }
    return requests.bytes;
}

Result<Round> first_round(ByteView stream) {
    ReplayPlanner planner({});
    planner.add(stream);
    return planner.next_round(kPlannedAtMs);
}

Bytes commands_of(const Round& round, std::uint64_t database = 0) {
    Bytes all;
    for (const Requests& step : round.steps) {
        all += step.bytes;
    }
    if (const auto writes = round.writes.find(database); writes != round.writes.end()) {
        for (const Round::Write& write : writes->second) {
            all += write.command;
        }
    }
    return all;
}

TEST(SyncReader, FindsTheEndOfASnapshotInPiecesOfAnySize) {
    const Bytes mark(40, 'm');
    const Bytes snapshot = "REDIS" + mark.substr(1) + "\r\n";
    const std::vector<Bytes> bodies{"$46\r\n" + snapshot,
                                    "$EOF:" + mark + "\r\n" + snapshot + mark};
    for (const Bytes& body : bodies) {
        const Bytes input = "\n+FULLRESYNC id 77\r\n\n\n" + body + "*1";
        for (std::size_t piece = 1; piece <= input.size(); ++piece) {
            SyncReader reader;
            Bytes read;
            std::size_t begin = 0;
            for (std::size_t end = 0; reader.stage() != SyncReader::Stage::kStream;) {
                const auto step = reader.read(ByteView(input).substr(begin, end - begin));
                ASSERT_TRUE(step.ok() && (step->size > 0 || end < input.size()));
                read += step->snapshot;
                begin += step->size;
                end += step->size == 0 ? piece : 0;
            }

            EXPECT_EQ(read, snapshot);
            EXPECT_EQ(input.substr(begin), "*1");
            EXPECT_TRUE(reader.is_full() && reader.replication_id() == "id" &&
                        reader.offset() == 77);
        }
    }
}

TEST(SyncReader, TellsARefusalFromATemporaryError) {
    for (const auto& [line, code] : std::vector<std::pair<ByteView, Code>>{
             {"+CONTINUE new\r\n", Code::kOk},
             {"-ERR unknown command 'PSYNC'\r\n", Code::kUnimplemented},
             {"-NOPERM no\r\n", Code::kUnimplemented},
             {"-LOADING wait\r\n", Code::kUnavailable},
             {"+FULLRESYNC id -1\r\n", Code::kCorruption},
             {"+OK\r\n", Code::kCorruption}}) {
        EXPECT_EQ(SyncReader().read(line).status().code(), code) << line;
    }
}

TEST(ReplayPlanner, ShiftsEveryTimeAndRemovesWhatTheTargetWouldRefuse) {
    for (const auto& [sent, planned] : std::vector<std::pair<ByteView, ByteView>>{
             {"incr a", "incr a"},
             {"SET EX PX XX KEEPTTL", "SET EX PX KEEPTTL"},
             {"SET a 1 IFDEQ EX PXAT 5", "SET a 1 PXAT ~5"},
             {"set a 1 px 5", "set a 1 PXAT ~1005"},
             {"SETEX a 2 v", "SET a v PXAT ~3000"},
             {"expire a 2; EXPIREAT a 2", "PEXPIREAT a ~3000; PEXPIREAT a ~2000"},
             {"PEXPIREAT a 5 GT", "PEXPIREAT a ~5"},
             {"MSETNX a 1", "MSET a 1"},
             {"MSETEX 1 NX EX XX PXAT 5", "MSETEX 1 NX EX PXAT ~5"},
             {"HSETEX h FNX FIELDS 1 PX 1 PXAT 5", "HSETEX h PXAT ~5 FIELDS 1 PX 1"},
             {"HPEXPIREAT h 5 GT FIELDS 2 a b", "HPEXPIREAT h ~5 GT FIELDS 2 a b"},
             {"XADD s KEEPREF MAXLEN = 2 LIMIT 9 1-1 LIMIT 3", "XADD s MAXLEN = 2 1-1 LIMIT 3"},
             {"XADD s IDMP p i 1-1 f v; XADD s IDMP p i * f v", "XADD s 1-1 f v"},
             {"XTRIM s MINID = 1-1 LIMIT 9", "XTRIM s MINID = 1-1"},
             {"MULTI; ping; PUBLISH c m; PFCOUNT h; REPLCONF GETACK *; EXEC", ""},
             {"COPY a DB REPLACE", "COPY a DB REPLACE"},
             {"COPY a b DB 1", "COPY a b DB 1 REPLACE"},
             {"MOVE a 1", "COPY a a DB 1 REPLACE; DEL a"},
             {"FUNCTION LOAD code", "FUNCTION LOAD REPLACE code"},
             {"FUNCTION RESTORE x APPEND", "FUNCTION RESTORE x REPLACE"}}) {
        const Result<Round> round = first_round(encode_lines(sent));

        ASSERT_TRUE(round.ok()) << sent;
        EXPECT_EQ(commands_of(*round), encode_lines(planned)) << sent;
        EXPECT_EQ(round->footprint.has_field_expiry, sent.starts_with('H')) << sent;
    }
}

TEST(ReplayPlanner, ShiftsTheTimesInsideAPayload) {
    const auto restore = [](std::int64_t shift_ms, ByteView name) {
        rdb::CollectionWriter hash(rdb::Type::kHash);
        hash.add({.name = "f", .value = "v", .expires_at_ms = 7 + shift_ms});
        const Bytes payload = std::move(hash).finish();
        return make_request({name, "h", std::to_string(9 + shift_ms), payload, "REPLACE", "ABSTTL"})
            .bytes;
    };

    const Result<Round> round = first_round(restore(0, "RESTORE-ASKING"));

    EXPECT_EQ(commands_of(*round), restore(kShiftMs, "RESTORE"));
    EXPECT_TRUE(round->footprint.has_field_expiry);
}

TEST(ReplayPlanner, GroupsWritesByDatabaseUpToAStandaloneCommand) {
    const Bytes start = encode_lines("INCR a; SELECT 0; INCR b; SELECT 3; INCR c");
    ReplayPlanner planner({.offset = 100, .database = 3});
    planner.add(start + encode_lines("MOVE c 5; FLUSHALL") + "*2\r\n$4\r\nINCR");

    const Round first = *planner.next_round(0);
    const Round move = *planner.next_round(0);
    const Round flush = *planner.next_round(0);

    EXPECT_EQ(commands_of(first, 3), encode_lines("INCR a; INCR c"));
    EXPECT_EQ(commands_of(first, 0), encode_lines("INCR b"));
    EXPECT_EQ(first.writes.at(3).back().end_offset, 100 + start.size());
    EXPECT_EQ(move.steps.size(), 2);
    EXPECT_THAT(move.footprint.databases, ::testing::ElementsAre(3, 5));
    EXPECT_TRUE(flush.flushes_all);
    EXPECT_EQ(planner.next_round(0)->end, flush.end);
}

TEST(ReplayPlanner, GivesALargeCommandARoundOfItsOwn) {
    const Bytes small = encode_lines("RENAME a b");
    const Bytes large = make_request({"SET", "a", Bytes(ReplayPlanner::kRoundBytesMax, 'x')}).bytes;
    ReplayPlanner planner({});
    planner.add(small + large + small);

    for (const Bytes& expected : {small, large, small}) {
        EXPECT_TRUE(commands_of(*planner.next_round(0)) == expected);
    }
}

TEST(ReplayPlanner, ReturnsEarlierCommandsBeforeItNamesABadOne) {
    for (const Bytes& bad : {encode_lines("SWAPDB 0 1"),
                             encode_lines("EVAL code 0"),
                             encode_lines("SET a 1 EX 9223372036854775807"),
                             encode_lines("RESTORE a 0 x"),
                             Bytes("PING\r\n")}) {
        ReplayPlanner planner({});
        planner.add(encode_lines("INCR a") + bad);

        EXPECT_EQ(planner.next_round(0)->command_count, 1);
        EXPECT_THAT(planner.next_round(0).status().to_string(), ::testing::HasSubstr("offset 21"));
    }
}

TEST(ExpiryShift, KeepsTheOrderAndIsRecognizable) {
    std::int64_t previous = 0;
    for (const std::int64_t time_ms :
         {INT64_MIN, 0L, 1L, kShiftMs - 1, kShiftMs, 2 * kShiftMs, INT64_MAX}) {
        const std::int64_t shifted = target_key_time(time_ms, Times::kShifted);

        EXPECT_GE(shifted, std::exchange(previous, shifted));
        EXPECT_TRUE(is_shifted(shifted) ? shifted - kShiftMs == comparable_time(time_ms)
                                        : shifted == time_ms);
        EXPECT_FALSE(is_shifted(comparable_time(time_ms)));
        EXPECT_TRUE(is_shifted(target_field_time(time_ms, Times::kShifted)));
    }
}

TEST(ImportState, ReadsBackAndNoticesAnyDamage) {
    const ImportState state{
        .id = 9,
        .footprint = {.databases = {0, 3}, .has_field_expiry = true},
        .is_switching = true,
        .sources = {{"host:1", "id", {1, 2}, {3, 4}, true, 5, 6}, {"host:2", "", {}, {}}}};
    const Bytes bytes = encode_state(state);

    // Behind the first line and the hash.
    EXPECT_EQ(bytes.substr(31),
              Bytes("\11\1\0\1\2\0\3"
                    "\6host:1\2id\1\2\3\4\1\5\6"
                    "\6host:2\0\0\0\0\0\0\0\0",
                    39));
    EXPECT_EQ(encode_state(*decode_state(bytes)), bytes);
    EXPECT_EQ(decode_state(bytes)->sources.front().applied, (StreamPosition{3, 4}));
    for (std::size_t at = 0; at < bytes.size(); ++at) {
        Bytes damaged = bytes;
        damaged[at] ^= 1;
        EXPECT_FALSE(decode_state(damaged).ok() || decode_state(bytes.substr(0, at)).ok()) << at;
    }
}

TEST(SourceUrl, HasALoginAndADefaultPort) {
    const SourceUrl url = *parse_source_url("rediss://ada:p%40/s@s@[::1]/");

    EXPECT_TRUE(url.has_tls && url.user == "ada" && url.password == "p@/s@s");
    EXPECT_EQ(url.address.to_string(), "[::1]:6379");
    EXPECT_EQ(parse_source_url("redis://host:7")->password, std::nullopt);
    for (const char* const wrong :
         {"host:1", "redis://", "redis://:secret%@h", "redis://:secret@h/1", "redis://h:x"}) {
        const Status why = parse_source_url(wrong).status();
        EXPECT_EQ(why.code(), Code::kInvalidArgument) << wrong;
        EXPECT_THAT(why.to_string(), ::testing::Not(::testing::HasSubstr("secret")));
    }
}

}  // namespace
}  // namespace kvstore::cli::redis
