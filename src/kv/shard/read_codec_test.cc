// Nodes of released versions send and expect exactly these bytes.
#include "kv/shard/read_codec.h"

#include <chrono>
#include <fstream>
#include <string>
#include <string_view>
#include <utility>

#include <gtest/gtest.h>

#include "kv/shard/advisory_lock_table.h"
#include "kv/shard/backup_requests.h"
#include "kv/shard/history_requests.h"
#include "kv/shard/holders.h"
#include "kv/shard/key_requests.h"
#include "kv/shard/lease_requests.h"
#include "kv/shard/replica_requests.h"
#include "kv/shard/shard_query.h"
#include "kv/shard/transaction_requests.h"

namespace kvstore::kv {
namespace {

Bytes bytes_of_hex(std::string_view hex) {
    Bytes bytes;
    for (; !hex.empty(); hex.remove_prefix(2)) {
        bytes.push_back(static_cast<char>(std::stoi(std::string(hex.substr(0, 2)), nullptr, 16)));
    }
    return bytes;
}

std::pair<Bytes, Bytes> released_messages(std::string_view wanted) {
    std::ifstream file(std::string(KVSTORE_MODULE_DIR) + "/shard/testdata/reads-0.3.0.hex");
    for (std::string name, request, response; file >> name >> request >> response;) {
        if (name == wanted) {
            return {bytes_of_hex(request), bytes_of_hex(response)};
        }
    }
    return {};
}

Code code_of_request(ByteView bytes) {
    RequestHeader header;
    return decode_request(bytes, header).status().code();
}

Code code_of_response(ByteView bytes, ShardCall& call) {
    call.clear_response();
    return decode_response(bytes, call).status().code();
}

void expect_damage_is_refused(const Bytes& request, const Bytes& response, ShardCall& call) {
    for (std::size_t size = 0; size < request.size(); ++size) {
        EXPECT_EQ(code_of_request(request.substr(0, size)), Code::kCorruption);
    }
    EXPECT_EQ(code_of_request("\x02" + request.substr(1)), Code::kCorruption);
    EXPECT_EQ(code_of_request(request + "x"), Code::kCorruption);
    for (std::size_t size = 0; size < response.size(); ++size) {
        // Changes are also valid without their previous records.
        if (response.substr(0, size) != released_messages("changes").second) {
            EXPECT_EQ(code_of_response(response.substr(0, size), call), Code::kCorruption);
        }
    }
    EXPECT_EQ(code_of_response(response + "x", call), Code::kCorruption);
}

void expect_bytes(const Bytes& request,
                  const Bytes& response,
                  ShardCall& call,
                  const RequestHeader& sent = {}) {
    EXPECT_EQ(encode_request(sent, call), request);
    EXPECT_EQ(encode_response("", call), response);
    RequestHeader header;
    const auto received = decode_request(request, header);
    ASSERT_TRUE(received.ok());
    EXPECT_EQ(encode_request(header, **received), request);
    EXPECT_EQ(code_of_response(response, call), Code::kOk);
    EXPECT_EQ(encode_response("", call), response);
    expect_damage_is_refused(request, response, call);
}

template <typename Request>
void expect_released(const char* name, Request request, typename Request::Response response) {
    SCOPED_TRACE(name);
    TypedCall call(std::move(request));
    call.response = std::move(response);
    const auto [request_bytes, response_bytes] = released_messages(name);
    expect_bytes(request_bytes, response_bytes, call);
}

template <typename Request>
Request decode_as(ByteView bytes, RequestHeader& header) {
    return dynamic_cast<TypedCall<Request>&>(**decode_request(bytes, header)).request;
}

TEST(ReadCodec, ReadsOfKeysHaveTheReleasedBytes) {
    OwnedRecord found{.value = "v", .record = {}};
    found.record.mod_revision = Revision(5);
    expect_released("get_key", GetKey{.key = "a", .as_of = Revision(9)}, found);
    expect_released(
        "get_keys", GetKeys{.keys = {"a", "b"}, .values_bytes_max = 70}, {found, std::nullopt});
    expect_released("count_keys", CountKeys(), 7);
    expect_released("cache_reads", NoteCacheReads{.key_hashes = {1, 300}}, {});
    expect_released("query", QueryRequest{.job = 5, .timeout_ms = 70}, {.tables_version = 3});
}

TEST(ReadCodec, ATurnHasTheDocumentedBytes) {
    TypedCall call(TakeAdvisoryLock{.id = 7, .key_hashes = {1, 300}});
    call.response.has_waited = true;

    expect_bytes(bytes_of_hex("01040000000f070201ac02"), bytes_of_hex("01040001"), call);
}

TEST(ReadCodec, ALeadersDateHasTheDocumentedBytes) {
    TypedCall call((GetLeaderDate()));
    call.response = 300;

    expect_bytes(bytes_of_hex("010400000011"), bytes_of_hex("010400ac02"), call);
}

TEST(ReadCodec, AScanHasTheReleasedBytes) {
    const Bytes response =
        bytes_of_hex("0102000101016209010161000000006c50c4a0010509020080d8c1a28c340176");
    TypedCall call(ScanRange{{.from = "a",
                              .to = "z",
                              .reverse = true,
                              .keys_only = true,
                              .limit = 10,
                              .bytes_max = 4096,
                              .as_of = Revision(7)}});
    ASSERT_TRUE(decode_response(response, call).ok());
    const mvcc::ScanPage& page = call.response;
    EXPECT_EQ(page.count, 1U);
    EXPECT_TRUE(page.has_more);
    EXPECT_EQ(page.revision, Revision(9));
    EXPECT_EQ(page.rows.at(0).key, "a");
    EXPECT_EQ(page.next, "b");
    ASSERT_EQ(page.rows.size(), 1U);
    EXPECT_EQ(page.rows[0].record.create_revision, Revision(5));
    EXPECT_EQ(page.rows[0].record.mod_revision, Revision(9));
    EXPECT_EQ(page.rows[0].record.version_count, 2U);
    EXPECT_EQ(page.rows[0].value, "v");
    expect_bytes(bytes_of_hex("01020232000161017a030a802007"),
                 response,
                 call,
                 {.consistency = Consistency{2}, .max_staleness_ms = 50});
}

TEST(ReadCodec, RequestsAboutReplicasHaveTheReleasedBytes) {
    const ShardRevisions revisions{
        .revision = Revision(9), .compacted = Revision(2), .has_write_locks = true};
    expect_released("revisions", GetRevisions(), revisions);
    expect_released("retained", GetRevisions{.accepts_closed = true}, revisions);
    expect_released("status",
                    GetReplicaStatus(),
                    {.revision = Revision(1),
                     .compacted = Revision(2),
                     .retained = Revision(3),
                     .read_floor = Revision(4),
                     .term = Term(5),
                     .leader = NodeId(6),
                     .applied = Index(7),
                     .stored_bytes = 8});
    expect_released(
        "count_replicas",
        CountReplicas{.index = Index(9), .wanted = 2, .wait = std::chrono::milliseconds(100)},
        {.index = Index(9), .count = 1});
}

TEST(ReadCodec, RequestsOfTransactionsHaveTheReleasedBytes) {
    const ShardRevisions revisions{
        .revision = Revision(9), .compacted = Revision(2), .has_write_locks = true};
    CheckUnchanged check{.since = Revision(8),
                         .keys = {"a"},
                         .ranges = {{.from = "c", .to = "d", .sum = 12345}},
                         .expiring = {"e"}};
    expect_released("unchanged", check, {revisions, true});
    check.checks_deletes = true;
    expect_released("untouched", check, {revisions, true});
    expect_released("decision",
                    GetDecision{.transaction = {.coordinator = 1, .number = 77}},
                    {.is_committed = true, .participants = "m"});
}

TEST(ReadCodec, RequestsAboutLeasesHaveTheReleasedBytes) {
    const LeaseInfo lease{.lease = 4, .ttl_ms = 5000, .left_ms = 100};
    const ListLeasedKeys::Response page{.revision = Revision(9), .keys = {"g"}};
    expect_released("lease", GetLease{.lease = 4}, lease);
    expect_released("leases", ListLeases{.after = 3}, {lease});
    expect_released("leased_keys", ListLeasedKeys{.lease = 4, .from = "f"}, page);
    expect_released("keys_to_delete", ListLeasedKeys{.lease = 4, .is_for_delete = true}, page);
}

TEST(ReadCodec, ReadsOfHistoryHaveTheReleasedBytes) {
    const Revision past(7);
    mvcc::Change change{.kind = mvcc::Change::Kind::kPut,
                        .revision = Revision(8),
                        .key = "k",
                        .stored_record = "r"};
    expect_released("changes", ReadChanges{.after = past}, {change});
    expect_released("revision_at",
                    FindRevisionAt{.date_ms = 5, .span_ms = 3000},
                    {.revision = Revision(9), .marks_after = Revision(2), .marks = {change}});
    change.previous = "p";
    expect_released("changes_with_previous",
                    ReadChanges{.after = past, .previous = mvcc::Previous::kInclude},
                    {change});
    expect_released(
        "touched",
        FindTouchedKeys{.after = past, .maybe_written = {"a", "b"}, .maybe_deleted = {"b"}},
        {.has_checked_deletes = true, .keys = {"a"}});
    expect_released("keep", KeepHistory{.revision = past}, {});
    expect_released(
        "keep_on_leader", KeepHistory{.revision = past, .is_only_for_leader = true}, {});
}

TEST(ReadCodec, RequestsOfBackupsHaveTheReleasedBytes) {
    const ShardPoint point{
        .revision = Revision(9), .digest = 3, .clock_ahead_ms = -4, .has_history = true};
    const BackupPage page{{.point = point}, "r"};
    expect_released("backup_point", GetShardPoint(), {.point = point, .is_unsettled = true});
    expect_released("backup_records", ExportRecords{.from = "f", .bytes = 70}, {page, "n"});
    expect_released("backup_changes",
                    ExportChanges{.after = Revision(2), .through = Revision(8), .bytes = 70},
                    {page, Revision(7), 6});
}

TEST(ReadCodec, FieldsThatARequestDoesNotUseAreSkipped) {
    RequestHeader header;
    const auto check = decode_as<CheckUnchanged>(
        bytes_of_hex("0104000000"
                     "01090000000000000001000000000000004d02016602016101620101630164b960010165"),
        header);
    EXPECT_EQ(check.since, Revision(9));
    EXPECT_EQ(check.expiring.at(0), "e");
    EXPECT_EQ(decode_as<GetKeys>(bytes_of_hex("0101010001740980200201610162"), header).keys.at(1),
              "b");

    TypedCall<ReadChanges> call;
    ASSERT_TRUE(
        decode_response(bytes_of_hex("01040009020001016d010488276401016101020d08016b0172"), call)
            .ok());
    EXPECT_EQ(call.response.at(0).kind, mvcc::Change::Kind::kDelete);
    EXPECT_EQ(call.response.at(0).cause, mvcc::Change::Cause::kMovedFrom);
}

TEST(ReadCodec, ARequestKeepsItsLevelSessionAndBinaryKeys) {
    TypedCall call(GetKeys{.keys = {"a", Bytes("\0b", 2), ""}});
    const Bytes bytes = encode_request(
        {.consistency = Consistency::kBounded, .max_staleness_ms = 700, .session = "token"}, call);
    RequestHeader header;
    EXPECT_EQ(decode_as<GetKeys>(bytes, header).keys, call.request.keys);
    EXPECT_EQ(header.consistency, Consistency::kBounded);
    EXPECT_EQ(header.max_staleness_ms, 700U);
    EXPECT_EQ(header.session, "token");
}

TEST(ReadCodec, AReadOfChangesKeepsItsRangesAndWhichValuesItLacks) {
    const mvcc::WantedStrings strings{
        .ranges = {{.from = "a", .to = "b"}, {.from = "x", .to = ""}}};
    TypedCall call(ReadChanges{.previous = mvcc::Previous::kInclude, .strings = strings});
    call.response = {
        {.lacks_value = true, .revision = Revision(1), .key = "k", .stored_record = "h"},
        {.revision = Revision(2), .key = "a", .stored_record = "r", .previous = "p"}};
    RequestHeader header;

    TypedCall other(decode_as<ReadChanges>(encode_request({}, call), header));
    ASSERT_TRUE(decode_response(encode_response({}, call), other).ok());

    EXPECT_EQ(other.request.previous, mvcc::Previous::kInclude);
    EXPECT_EQ(other.request.strings.value().ranges, strings.ranges);
    EXPECT_TRUE(other.response.at(0).lacks_value && !other.response.at(1).lacks_value);
    EXPECT_EQ(other.response.at(1).previous, "p");
}

TEST(ReadCodec, AScanKeepsAllItsFlags) {
    TypedCall call(
        ScanRange{{.reverse = true, .keys_only = true, .count_only = true, .shows_pages = true}});
    RequestHeader header;
    const mvcc::ScanRequest range = decode_as<ScanRange>(encode_request({}, call), header).range;
    EXPECT_TRUE(range.reverse && range.keys_only && range.count_only && range.shows_pages);
}

TEST(ReadCodec, AResponseKeepsItsSessionAndEveryFieldOfARecord) {
    OwnedRecord owned{.value = Bytes("\0value", 6), .record = {}};
    owned.record.version = Version(123456, 7);
    owned.record.create_revision = Revision(2);
    owned.record.mod_revision = Revision(5);
    owned.record.version_count = 3;
    owned.record.lease = 11;
    owned.record.expires_at_ms = 99;
    TypedCall<GetKey> sent;
    sent.response = owned;
    TypedCall<GetKey> received;
    EXPECT_EQ(*decode_response(encode_response("seen", sent), received), "seen");
    const OwnedRecord copy = received.response.value_or(OwnedRecord());
    EXPECT_EQ(copy.value, owned.value);
    EXPECT_EQ(mvcc::RecordHead(copy.record).bytes(), mvcc::RecordHead(owned.record).bytes());
}

TEST(ReadCodec, AResponseToAnotherRequestIsRefused) {
    TypedCall call(GetKeys{.keys = {"a"}});
    EXPECT_EQ(code_of_response(released_messages("get_keys").second, call), Code::kCorruption);
    EXPECT_EQ(code_of_response(released_messages("lease").second, call), Code::kCorruption);
}

TEST(ReadCodec, ARequestThatWouldWaitForTooLongIsRefused) {
    TypedCall<CountReplicas> call;
    call.request.wait = kReplicaWaitMax + std::chrono::milliseconds(1);
    EXPECT_EQ(code_of_request(encode_request({}, call)), Code::kCorruption);
}

}  // namespace
}  // namespace kvstore::kv
