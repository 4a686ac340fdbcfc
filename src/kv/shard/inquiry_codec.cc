#include "base/fields.h"
#include "kv/shard/inquiry.h"
#include "kv/types/internal/codec.h"

namespace kvstore {

// Kinds and causes are below 128, so each takes one byte.
template <>
struct Fields<mvcc::Change> {
    static auto of(auto& it) {
        return field_list(it.kind, it.cause, it.revision, it.key, it.stored_record);
    }
};

}  // namespace kvstore

namespace kvstore::kv {

Bytes encode_inquiry(const Inquiry& inquiry) {
    Bytes bytes;
    put_fields(bytes, inquiry.kind, inquiry.revision);
    txn::put_id(bytes, inquiry.transaction);
    put_fields(bytes, inquiry.lease, inquiry.from, inquiry.keys, inquiry.ranges, inquiry.ending);
    if (inquiry.kind == Inquiry::Kind::kMoment) {
        put_fields(bytes, inquiry.time_ms, inquiry.span_ms);
    }
    return bytes;
}

Result<Inquiry> decode_inquiry(ByteView bytes) {
    Decoder from(bytes);
    Inquiry inquiry;
    inquiry.kind = from.fixed<Inquiry::Kind>();
    take_field(from, inquiry.revision);
    inquiry.transaction = txn::take_id(from);
    take_fields(from, inquiry.lease, inquiry.from, inquiry.keys, inquiry.ranges, inquiry.ending);
    if (inquiry.kind == Inquiry::Kind::kMoment) {
        take_fields(from, inquiry.time_ms, inquiry.span_ms);
    }
    if (!from.at_end() || inquiry.kind < Inquiry::Kind::kUnchanged ||
        inquiry.kind > Inquiry::Kind::kStatus) {
        return Status(Code::kCorruption, "a request from another node is unreadable");
    }
    return inquiry;
}

Bytes encode_finding(const Finding& finding) {
    Bytes bytes = encode_fields(finding);
    if (!std::ranges::all_of(finding.changes, &Bytes::empty, &mvcc::Change::previous)) {
        for (const mvcc::Change& change : finding.changes) {
            put_field(bytes, change.previous);
        }
    }
    return bytes;
}

Result<Finding> decode_finding(ByteView bytes) {
    Decoder from(bytes);
    Finding finding;
    take_field(from, finding);
    if (!from.at_end()) {
        for (mvcc::Change& change : finding.changes) {
            take_field(from, change.previous);
        }
    }
    if (!from.at_end()) {
        return Status(Code::kCorruption, "a response from another node is unreadable");
    }
    return finding;
}

}  // namespace kvstore::kv
