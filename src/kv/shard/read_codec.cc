#include "kv/shard/read_codec.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "kv/shard/advisory_lock_table.h"
#include "kv/shard/backup_requests.h"
#include "kv/shard/cache_reads.h"
#include "kv/shard/history_requests.h"
#include "kv/shard/holders.h"
#include "kv/shard/key_requests.h"
#include "kv/shard/lease_requests.h"
#include "kv/shard/replica_requests.h"
#include "kv/shard/shard_query.h"
#include "kv/shard/transaction_requests.h"
#include "kv/types/keyspace_record.h"

namespace kvstore {

// Kinds and causes are below 128, so each takes one byte.
template <>
struct Fields<mvcc::Change> {
    static auto of(auto& it) {
        return field_list(it.kind, it.cause, it.revision, it.key, it.stored_record);
    }
};

template <>
struct Fields<txn::Id> {
    static auto of(const txn::Id& id) {
        return [&id](Bytes& to) {
            txn::put_id(to, id);
        };
    }
    static auto of(txn::Id& id) {
        return [&id](Decoder& from) {
            id = txn::take_id(from);
        };
    }
};

}  // namespace kvstore

namespace kvstore::kv {

// Either writes or reads the fields that it is given, so one function describes both directions.
class MessageStream {
public:
    enum class Family : std::uint8_t { kGet = 1, kScan = 2, kReplicas = 3, kTyped = 4, kCache = 5 };

    // It reads `input`, or writes if there is none.
    explicit MessageStream(RequestHeader& header, std::optional<ByteView> input = std::nullopt)
        : header_(header), input_(input.value_or(ByteView())), is_reading_(input.has_value()) {}

    [[nodiscard]] bool is_reading() const { return is_reading_; }
    [[nodiscard]] bool is_complete() const { return is_valid_ && input_.at_end(); }
    [[nodiscard]] Bytes take_output() { return std::move(output_); }
    void require(bool condition) { is_valid_ = is_valid_ && condition; }

    void operator()(auto&... fields) {
        if (is_reading_) {
            (take_field(input_, fields), ...);
        } else {
            (put_field(output_, fields), ...);
        }
    }
    // A field that the message may not use. With null, it is written empty and skipped when read.
    template <typename T>
    void slot(T* field) {
        T unused{};
        (*this)(field != nullptr ? *field : unused);
    }
    void constant(auto expected) {
        auto number = static_cast<std::uint64_t>(expected);
        (*this)(number);
        require(number == static_cast<std::uint64_t>(expected));
    }
    void list(auto& items, auto transfer_item) {
        std::uint64_t count = items.size();
        (*this)(count);
        for (std::uint64_t i = 0; i < count && input_.ok(); ++i) {
            transfer_item(*this, is_reading_ ? items.emplace_back() : items[i]);
        }
    }
    void version(Version& field) {
        if (is_reading_) {
            field = Version(input_.fixed<std::uint64_t>());
        } else {
            put_fixed(output_, field.raw());
        }
    }
    void rest(Bytes& bytes) {
        if (is_reading_) {
            bytes = input_.bytes(input_.rest().size());
        } else {
            output_ += bytes;
        }
    }

    // Returns: the family that was read or written.
    Family request_header(Family family) {
        constant(kFormat);
        auto number = static_cast<std::uint64_t>(family);
        auto consistency = static_cast<std::uint64_t>(header_.consistency);
        (*this)(number, consistency, header_.max_staleness_ms, header_.session);
        require(number <= UINT8_MAX &&
                consistency <= static_cast<std::uint64_t>(Consistency::kEventual));
        header_.consistency = static_cast<Consistency>(consistency);
        return static_cast<Family>(number);
    }
    void response_header(Family family) {
        constant(kFormat);
        constant(family);
        (*this)(header_.session);
    }

private:
    static constexpr std::uint64_t kFormat = 1;

    RequestHeader& header_;
    Decoder input_;
    Bytes output_;
    bool is_reading_;
    bool is_valid_ = true;
};

namespace read_codec {
namespace {

using Family = MessageStream::Family;

// The first byte of a body in Family::kTyped. QueryRequest::Kind continues it.
enum class Type : std::uint8_t {
    kUnchanged = 1,
    kDecision = 2,
    kLease = 3,
    kLeasedKeys = 4,
    kLeases = 5,
    kChanges = 6,
    kUnchangedWithDeletes = 7,
    kRevisionAt = 8,
    kTouchedKeys = 9,
    kKeepOnLeader = 10,
    kKeep = 11,
    kRevisions = 12,
    kChangesWithPrevious = 13,
    kStatus = 14,
    kAdvisoryLock = 15,
    kChangesWithSomeStrings = 16,
    kLeaderDate = 17,
    kShardPoint = 64,
    kExportRecords = 65,
    kExportChanges = 66,
};

// ---- records ----

void transfer_record(MessageStream& io, mvcc::Record& record, Bytes& value) {
    io(record.kind);
    io.version(record.version);
    io(record.create_revision, record.mod_revision, record.version_count, record.lease);
    io(record.expires_at_ms, value);
}

void transfer_optional_record(MessageStream& io, std::optional<OwnedRecord>& found) {
    bool is_present = found.has_value();
    io(is_present);
    if (is_present) {
        OwnedRecord& owned = found ? *found : found.emplace();
        transfer_record(io, owned.record, owned.value);
    }
}

void transfer_row(MessageStream& io, mvcc::ScanRow& row) {
    io(row.key);
    transfer_record(io, row.record, row.value);
}

void transfer(MessageStream& io, GetKey& request) {
    std::size_t values_bytes_max = SIZE_MAX;
    io.request_header(Family::kGet);
    io(request.as_of, values_bytes_max);
    io.constant(1);
    io(request.key);
}
void transfer(MessageStream& io, const GetKey& /*request*/, GetKey::Response& to) {
    io.response_header(Family::kGet);
    io.constant(1);
    transfer_optional_record(io, to);
}

void transfer(MessageStream& io, GetKeys& request) {
    io.request_header(Family::kGet);
    io.slot<Revision>(/*field=*/nullptr);
    io(request.values_bytes_max, request.keys);
}
void transfer(MessageStream& io, const GetKeys& request, GetKeys::Response& to) {
    io.response_header(Family::kGet);
    io.list(to, transfer_optional_record);
    io.require(to.size() == request.keys.size());
}

void transfer(MessageStream& io, ScanRange& request) {
    mvcc::ScanRequest& scan = request.range;
    // From bit 0 on. The last needs level 3.
    const std::array bits{&scan.reverse, &scan.keys_only, &scan.count_only, &scan.shows_pages};
    std::uint64_t flags = 0;
    for (std::size_t i = 0; i < bits.size(); ++i) {
        flags |= *bits.at(i) ? 1U << i : 0;
    }
    io.request_header(Family::kScan);
    io(scan.from, scan.to, flags, scan.limit, scan.bytes_max, scan.as_of);
    for (std::size_t i = 0; i < bits.size(); ++i) {
        *bits.at(i) = (flags >> i & 1U) != 0;
    }
}
void transfer(MessageStream& io, const ScanRange& /*request*/, ScanRange::Response& to) {
    io.response_header(Family::kScan);
    io(to.count, to.has_more, to.next, to.revision);
    io.list(to.rows, transfer_row);
}

void transfer(MessageStream& io, CountKeys& /*request*/) {
    ScanRange all{.range = {.count_only = true}};
    transfer(io, all);
}
void transfer(MessageStream& io, const CountKeys& /*request*/, CountKeys::Response& to) {
    mvcc::ScanPage page;
    page.count = to;
    transfer(io, ScanRange(), page);
    to = page.count;
}

// ---- requests for the leader ----

void transfer(MessageStream& io, CountReplicas& request) {
    std::uint64_t wait_ms = milliseconds(request.wait);
    io.request_header(Family::kReplicas);
    io(request.index, request.wanted, wait_ms);
    io.require(wait_ms <= milliseconds(kReplicaWaitMax));
    if (io.is_reading() && io.is_complete()) {
        request.wait = std::chrono::milliseconds(wait_ms);
    }
}
void transfer(MessageStream& io, const CountReplicas& /*request*/, CountReplicas::Response& to) {
    io.response_header(Family::kReplicas);
    io(to.index, to.count);
}

void transfer(MessageStream& io, NoteCacheReads& request) {
    io.request_header(Family::kCache);
    io(request.key_hashes);
}
void transfer(MessageStream& io,
              const NoteCacheReads& /*request*/,
              NoteCacheReads::Response& /*to*/) {
    io.response_header(Family::kGet);
    io.constant(0);
}

void transfer(MessageStream& io, TakeAdvisoryLock& request) {
    io.request_header(Family::kTyped);
    io.constant(Type::kAdvisoryLock);
    io(request.id, request.key_hashes);
}
void transfer(MessageStream& io,
              const TakeAdvisoryLock& /*request*/,
              TakeAdvisoryLock::Response& to) {
    io.response_header(Family::kTyped);
    io(to.has_waited);
}

void transfer(MessageStream& io, GetLeaderDate& /*request*/) {
    io.request_header(Family::kTyped);
    io.constant(Type::kLeaderDate);
}
void transfer(MessageStream& io, const GetLeaderDate& /*request*/, GetLeaderDate::Response& to) {
    io.response_header(Family::kTyped);
    io(to);
}

// ---- types 1 to 14 share one layout, of which each uses a few fields ----

struct RequestSlots {
    Revision* revision = nullptr;
    txn::Id* transaction = nullptr;
    LeaseId* lease = nullptr;
    Bytes* from = nullptr;
    std::vector<Bytes>* keys = nullptr;
    std::vector<CheckUnchanged::Range>* ranges = nullptr;
    std::vector<Bytes>* more_keys = nullptr;
};

void transfer_slots(MessageStream& io, Type type, const RequestSlots& slots) {
    io.request_header(Family::kTyped);
    io.constant(type);
    io.slot(slots.revision);
    io.slot(slots.transaction);
    io.slot(slots.lease);
    io.slot(slots.from);
    io.slot(slots.keys);
    io.slot(slots.ranges);
    io.slot(slots.more_keys);
}

struct ResponseSlots {
    Revision* revision = nullptr;
    Revision* oldest = nullptr;
    bool* has_locks = nullptr;
    bool* flag = nullptr;
    Bytes* bytes = nullptr;
    std::vector<LeaseInfo>* leases = nullptr;
    std::vector<Bytes>* keys = nullptr;
    std::vector<mvcc::Change>* changes = nullptr;
};

void transfer_slots(MessageStream& io, const ResponseSlots& slots) {
    io.response_header(Family::kTyped);
    io.slot(slots.revision);
    io.slot(slots.oldest);
    io.slot(slots.has_locks);
    io.slot(slots.flag);
    io.slot(slots.bytes);
    io.slot(slots.leases);
    io.slot(slots.keys);
    io.slot(slots.changes);
}

void transfer(MessageStream& io, GetRevisions& request) {
    transfer_slots(io, request.accepts_closed ? Type::kRevisions : Type::kUnchanged, {});
}
void transfer(MessageStream& io, const GetRevisions& /*request*/, GetRevisions::Response& to) {
    transfer_slots(
        io, {.revision = &to.revision, .oldest = &to.compacted, .has_locks = &to.has_write_locks});
}

void transfer(MessageStream& io, GetReplicaStatus& /*request*/) {
    transfer_slots(io, Type::kStatus, {});
}
void transfer(MessageStream& io,
              const GetReplicaStatus& /*request*/,
              GetReplicaStatus::Response& to) {
    Bytes nested = encode_fields(to);
    transfer_slots(io, {.bytes = &nested});
    Decoder fields(nested);
    take_field(fields, to);
    io.require(fields.at_end());
}

void transfer(MessageStream& io, CheckUnchanged& request) {
    transfer_slots(io,
                   request.checks_deletes ? Type::kUnchangedWithDeletes : Type::kUnchanged,
                   {.revision = &request.since,
                    .keys = &request.keys,
                    .ranges = &request.ranges,
                    .more_keys = &request.expiring});
}
void transfer(MessageStream& io, const CheckUnchanged& /*request*/, CheckUnchanged::Response& to) {
    transfer_slots(io,
                   {.revision = &to.revision,
                    .oldest = &to.compacted,
                    .has_locks = &to.has_write_locks,
                    .flag = &to.is_unchanged});
}

void transfer(MessageStream& io, GetDecision& request) {
    transfer_slots(io, Type::kDecision, {.transaction = &request.transaction});
}
void transfer(MessageStream& io, const GetDecision& /*request*/, GetDecision::Response& to) {
    transfer_slots(io, {.flag = &to.is_committed, .bytes = &to.participants});
}

void transfer(MessageStream& io, ListLeases& request) {
    transfer_slots(io, Type::kLeases, {.lease = &request.after});
}
void transfer(MessageStream& io, const ListLeases& /*request*/, ListLeases::Response& to) {
    bool has_any = !to.empty();
    transfer_slots(io, {.flag = &has_any, .leases = &to});
}

void transfer(MessageStream& io, GetLease& request) {
    transfer_slots(io, Type::kLease, {.lease = &request.lease});
}
void transfer(MessageStream& io, const GetLease& /*request*/, GetLease::Response& to) {
    std::vector<LeaseInfo> leases(to ? 1 : 0, to.value_or(LeaseInfo()));
    transfer(io, ListLeases(), leases);
    to = leases.empty() ? std::nullopt : std::optional(leases.front());
}

void transfer(MessageStream& io, ListLeasedKeys& request) {
    Revision flag(request.is_for_delete ? 1 : 0);
    transfer_slots(
        io, Type::kLeasedKeys, {.revision = &flag, .lease = &request.lease, .from = &request.from});
    request.is_for_delete = flag == Revision(1);
}
void transfer(MessageStream& io, const ListLeasedKeys& /*request*/, ListLeasedKeys::Response& to) {
    transfer_slots(io, {.revision = &to.revision, .keys = &to.keys});
}

void transfer(MessageStream& io, ReadChanges& request) {
    bool has_previous = request.previous == mvcc::Previous::kInclude;
    if (!request.strings) {
        const Type type = has_previous ? Type::kChangesWithPrevious : Type::kChanges;
        transfer_slots(io, type, {.revision = &request.after});
        return;
    }
    transfer_slots(io, Type::kChangesWithSomeStrings, {.revision = &request.after});
    io(has_previous);
    request.previous = has_previous ? mvcc::Previous::kInclude : mvcc::Previous::kOmit;
    io.list(request.strings->ranges, [](MessageStream& stream, mvcc::WantedStrings::Range& range) {
        stream(range.from, range.to);
    });
}
void transfer(MessageStream& io, const ReadChanges& request, ReadChanges::Response& to) {
    transfer_slots(io, {.changes = &to});
    if (request.strings) {
        for (mvcc::Change& change : to) {
            io(change.lacks_value);
        }
    }
    // The previous records follow, if there are any.
    if (io.is_reading() ? !io.is_complete()
                        : !std::ranges::all_of(to, &Bytes::empty, &mvcc::Change::previous)) {
        for (mvcc::Change& change : to) {
            io(change.previous);
        }
    }
}

void transfer(MessageStream& io, FindRevisionAt& request) {
    transfer_slots(io, Type::kRevisionAt, {});
    io(request.date_ms, request.span_ms);
}
void transfer(MessageStream& io, const FindRevisionAt& /*request*/, FindRevisionAt::Response& to) {
    transfer_slots(io, {.revision = &to.revision, .oldest = &to.marks_after, .changes = &to.marks});
}

void transfer(MessageStream& io, FindTouchedKeys& request) {
    transfer_slots(io,
                   Type::kTouchedKeys,
                   {.revision = &request.after,
                    .keys = &request.maybe_written,
                    .more_keys = &request.maybe_deleted});
}
void transfer(MessageStream& io,
              const FindTouchedKeys& /*request*/,
              FindTouchedKeys::Response& to) {
    transfer_slots(io, {.flag = &to.has_checked_deletes, .keys = &to.keys});
}

void transfer(MessageStream& io, KeepHistory& request) {
    const Type type = request.is_only_for_leader ? Type::kKeepOnLeader : Type::kKeep;
    transfer_slots(io, type, {.revision = &request.revision});
}
void transfer(MessageStream& io, const KeepHistory& /*request*/, KeepHistory::Response& /*to*/) {
    transfer_slots(io, {});
}

// ---- types 64 to 66 share another ----

void transfer_export(MessageStream& io, Type type, Bytes* from, ExportChanges& limits) {
    io.request_header(Family::kTyped);
    io.constant(type);
    io.slot(from);
    io(limits.after, limits.through, limits.bytes);
}

void transfer_page(MessageStream& io,
                   GetShardPoint::Response& shard,
                   Bytes* rows,
                   std::optional<Bytes>* next,
                   ExportChanges::Response* changes) {
    io.response_header(Family::kTyped);
    io(shard.point, shard.is_unsettled);
    io.slot(rows);
    io.slot(next);
    io.slot(changes != nullptr ? &changes->through : nullptr);
    io.slot(changes != nullptr ? &changes->last_hash : nullptr);
}

void transfer(MessageStream& io, GetShardPoint& /*request*/) {
    ExportChanges unused;
    transfer_export(io, Type::kShardPoint, /*from=*/nullptr, unused);
}
void transfer(MessageStream& io, const GetShardPoint& /*request*/, GetShardPoint::Response& to) {
    transfer_page(io, to, /*rows=*/nullptr, /*next=*/nullptr, /*changes=*/nullptr);
}

void transfer(MessageStream& io, ExportRecords& request) {
    ExportChanges limits{.bytes = request.bytes};
    transfer_export(io, Type::kExportRecords, &request.from, limits);
    request.bytes = limits.bytes;
}
void transfer(MessageStream& io, const ExportRecords& /*request*/, ExportRecords::Response& to) {
    transfer_page(io, to, &to.rows, &to.next, /*changes=*/nullptr);
}

void transfer(MessageStream& io, ExportChanges& request) {
    transfer_export(io, Type::kExportChanges, /*from=*/nullptr, request);
}
void transfer(MessageStream& io, const ExportChanges& /*request*/, ExportChanges::Response& to) {
    transfer_page(io, to, &to.rows, /*next=*/nullptr, &to);
}

// ---- queries ----

void transfer_query_body(MessageStream& io, const QueryRequest& request, QueryResponse& to) {
    io(to);
    if (request.kind == QueryRequest::Kind::kRunWithOmissions) {
        io(to.outcome.partial.counts.omissions);
        io(to.outcome.extra_count);
        io(to.outcome.charged_count);
    } else if (io.is_reading()) {
        to.outcome.charged_count = to.outcome.partial.counts.read;
        to.outcome.partial.counts.omissions.is_unchecked = request.task.query.reads_values();
    }
}

void transfer(MessageStream& io, QueryRequest& request) {
    io.request_header(Family::kTyped);
    io(request);
    io.require(request.kind >= QueryRequest::Kind::kRun &&
               request.kind <= QueryRequest::Kind::kRunWithOmissions);
}
void transfer(MessageStream& io, const QueryRequest& request, QueryRequest::Response& to) {
    io.response_header(Family::kTyped);
    transfer_query_body(io, request, to);
}

void transfer(MessageStream& io, PollQuery& request) {
    transfer(io, request.query);
}
void transfer(MessageStream& io, const PollQuery& /*request*/, PollQuery::Response& to) {
    io.response_header(Family::kTyped);
    io.rest(to);
}

// ---- the type of a received request ----

template <typename Request>
std::unique_ptr<ShardCall> call_of(Request request) {
    return std::make_unique<TypedCall<Request>>(std::move(request));
}

std::unique_ptr<ShardCall> make_typed_call(Type type) {
    switch (type) {
        case Type::kUnchanged: return call_of(CheckUnchanged());
        case Type::kUnchangedWithDeletes: return call_of(CheckUnchanged{.checks_deletes = true});
        case Type::kDecision: return call_of(GetDecision());
        case Type::kLease: return call_of(GetLease());
        case Type::kLeasedKeys: return call_of(ListLeasedKeys());
        case Type::kLeases: return call_of(ListLeases());
        case Type::kChanges: return call_of(ReadChanges());
        case Type::kChangesWithPrevious:
            return call_of(ReadChanges{.previous = mvcc::Previous::kInclude});
        case Type::kChangesWithSomeStrings:
            return call_of(ReadChanges{.strings = mvcc::WantedStrings()});
        case Type::kRevisionAt: return call_of(FindRevisionAt());
        case Type::kTouchedKeys: return call_of(FindTouchedKeys());
        case Type::kKeep: return call_of(KeepHistory());
        case Type::kKeepOnLeader: return call_of(KeepHistory{.is_only_for_leader = true});
        case Type::kRevisions: return call_of(GetRevisions{.accepts_closed = true});
        case Type::kStatus: return call_of(GetReplicaStatus());
        case Type::kAdvisoryLock: return call_of(TakeAdvisoryLock());
        case Type::kLeaderDate: return call_of(GetLeaderDate());
        case Type::kShardPoint: return call_of(GetShardPoint());
        case Type::kExportRecords: return call_of(ExportRecords());
        case Type::kExportChanges: return call_of(ExportChanges());
    }
    return call_of(PollQuery());  // which refuses unknown types
}

// Returns: an empty call of the type that `bytes` begin with; null if there is none.
std::unique_ptr<ShardCall> make_call(ByteView bytes) {
    RequestHeader header;
    MessageStream io(header, bytes);
    const Family family = io.request_header(Family::kGet);
    std::uint64_t first = 0;  // as_of, or the type
    io(first);
    switch (family) {
        case Family::kGet: {
            std::uint64_t values_bytes_max = 0;
            std::uint64_t key_count = 0;
            io(values_bytes_max, key_count);
            return first != 0 && key_count == 1 ? call_of(GetKey()) : call_of(GetKeys());
        }
        case Family::kScan: return call_of(ScanRange());
        case Family::kReplicas: return call_of(CountReplicas());
        case Family::kCache: return call_of(NoteCacheReads());
        case Family::kTyped: return make_typed_call(static_cast<Type>(first));
    }
    return nullptr;
}

}  // namespace
}  // namespace read_codec

template <typename Request>
void RequestCodec<Request>::transfer(MessageStream& stream, Request& request) {
    read_codec::transfer(stream, request);
}

template <typename Request>
void RequestCodec<Request>::transfer(MessageStream& stream,
                                     const Request& request,
                                     Request::Response& response) {
    read_codec::transfer(stream, request, response);
}

template struct RequestCodec<CheckUnchanged>;
template struct RequestCodec<CountKeys>;
template struct RequestCodec<CountReplicas>;
template struct RequestCodec<ExportChanges>;
template struct RequestCodec<ExportRecords>;
template struct RequestCodec<FindRevisionAt>;
template struct RequestCodec<FindTouchedKeys>;
template struct RequestCodec<GetDecision>;
template struct RequestCodec<GetKey>;
template struct RequestCodec<GetKeys>;
template struct RequestCodec<GetLeaderDate>;
template struct RequestCodec<GetLease>;
template struct RequestCodec<GetReplicaStatus>;
template struct RequestCodec<GetRevisions>;
template struct RequestCodec<GetShardPoint>;
template struct RequestCodec<KeepHistory>;
template struct RequestCodec<ListLeasedKeys>;
template struct RequestCodec<ListLeases>;
template struct RequestCodec<NoteCacheReads>;
template struct RequestCodec<PollQuery>;
template struct RequestCodec<QueryRequest>;
template struct RequestCodec<ReadChanges>;
template struct RequestCodec<ScanRange>;
template struct RequestCodec<TakeAdvisoryLock>;

Bytes encode_request(RequestHeader header, ShardCall& call) {
    MessageStream stream(header);
    call.transfer_request(stream);
    return stream.take_output();
}

Bytes encode_response(std::string session, ShardCall& call) {
    RequestHeader header{.session = std::move(session)};
    MessageStream stream(header);
    call.transfer_response(stream);
    return stream.take_output();
}

Bytes encode_query_response(const QueryRequest& request, QueryResponse response) {
    RequestHeader unused;
    MessageStream stream(unused);
    read_codec::transfer_query_body(stream, request, response);
    return stream.take_output();
}

Result<std::unique_ptr<ShardCall>> decode_request(ByteView bytes, RequestHeader& header) {
    if (std::unique_ptr<ShardCall> call = read_codec::make_call(bytes)) {
        MessageStream stream(header, bytes);
        call->transfer_request(stream);
        call->is_from_peer = true;
        if (stream.is_complete()) {
            return call;
        }
    }
    return Status(Code::kCorruption, "a request from another node is unreadable");
}

Result<std::string> decode_response(ByteView bytes, ShardCall& call) {
    RequestHeader header;
    MessageStream stream(header, bytes);
    call.transfer_response(stream);
    if (!stream.is_complete()) {
        return Status(Code::kCorruption, "a response from another node is unreadable");
    }
    return std::move(header.session);
}

}  // namespace kvstore::kv
