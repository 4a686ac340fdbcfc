#include "replication/strong/forward_codec.h"

#include "base/coding.h"
#include "replication/replica/forwarded/outcome_list.h"

namespace kvstore::replication {
namespace {

constexpr std::uint8_t kFormat = 1;
constexpr std::uint8_t kTracedFormat = 129;
constexpr std::uint64_t kResponseHasGap = 1;
constexpr std::uint64_t kResponseIsComplete = 2;

Status unreadable_shard_request() {
    return {Code::kCorruption, "unreadable request about a shard"};
}

void put_batch_head(Term term, const BatchHead& head, Bytes& to) {
    put_varint(to, term.value());
    put_fixed(to, head.sender);
    for (const std::uint64_t field :
         {head.first, head.count, head.acknowledged, head.committed.value()}) {
        put_varint(to, field);
    }
}

bool take_batch_head(Decoder& from, ForwardRequest& request) {
    request.term = Term(from.varint());
    BatchHead& head = request.batch;
    head = {.sender = from.fixed<std::uint64_t>(),
            .first = from.varint(),
            .count = from.varint(),
            .acknowledged = from.varint(),
            .committed = Index(from.varint())};
    return head.count <= kBatchWritesMax && head.first + head.count > head.first &&
           head.acknowledged <= head.first;
}

}  // namespace

void encode_forward_request(const ForwardRequest& request, Bytes& to) {
    if (const trace::Ids& ids = request.trace.ids; ids.is_valid()) {
        put_fixed(to, kTracedFormat);
        put_fixed(to, ids.trace_high);
        put_fixed(to, ids.trace_low);
        put_fixed(to, ids.span);
    } else {
        put_fixed(to, kFormat);
    }
    put_fixed(to, request.kind);
    put_varint(to, request.shard.value());
    switch (request.kind) {
        case ForwardKind::kPropose: put_varint(to, request.term.value()); break;
        case ForwardKind::kWhoLeads:
        case ForwardKind::kDigests: return;
        case ForwardKind::kDiverged:
        case ForwardKind::kReads: break;
        case ForwardKind::kAsk: put_fixed(to, request.whom); break;
        case ForwardKind::kWrites:
        case ForwardKind::kMoreOutcomes:
        case ForwardKind::kLostOutcomes: put_batch_head(request.term, request.batch, to); break;
    }
    to.append(request.body);
}

Result<ForwardRequest> decode_forward_request(ByteView bytes) {
    Decoder decoder(bytes);
    ForwardRequest request;
    const auto format = decoder.fixed<std::uint8_t>();
    if (format == kTracedFormat) {
        request.trace.ids.trace_high = decoder.fixed<std::uint64_t>();
        request.trace.ids.trace_low = decoder.fixed<std::uint64_t>();
        request.trace.ids.span = decoder.fixed<std::uint64_t>();
    }
    request.kind = decoder.fixed<ForwardKind>();
    request.shard = ShardId(decoder.varint());
    if (!decoder.ok()) {
        return unreadable_shard_request();
    }
    if ((format != kFormat && format != kTracedFormat) || request.kind < ForwardKind::kPropose ||
        request.kind > ForwardKind::kLostOutcomes) {
        return Status(Code::kUnimplemented, "a shard request comes from a newer version");
    }
    if (request.kind == ForwardKind::kPropose) {
        request.term = Term(decoder.varint());
    } else if (request.kind >= ForwardKind::kWrites) {
        if (!take_batch_head(decoder, request)) {
            return unreadable_shard_request();
        }
    } else if (request.kind == ForwardKind::kAsk) {
        request.whom = decoder.fixed<AskWhom>();
        if (request.whom != AskWhom::kLeader && request.whom != AskWhom::kAnyReplica) {
            return unreadable_shard_request();
        }
    } else if (request.kind != ForwardKind::kDiverged && request.kind != ForwardKind::kReads &&
               !decoder.at_end()) {
        return unreadable_shard_request();
    }
    request.body = decoder.rest();
    if (!decoder.ok()) {
        return unreadable_shard_request();
    }
    return request;
}

void pack_lane(std::uint16_t lane, Bytes& command) {
    constexpr std::size_t kStampOffset = 1;
    store_fixed(&command.at(kStampOffset), lane);
}

void encode_batch_response(const BatchResponse& response, Bytes& to) {
    put_varint(to,
               (response.has_gap ? kResponseHasGap : 0) |
                   (response.is_complete ? kResponseIsComplete : 0));
    put_varint(to, response.committed.value());
    to.append(response.outcomes);
}

Result<BatchResponse> decode_batch_response(ByteView bytes) {
    Decoder from(bytes);
    const std::uint64_t flags = from.varint();
    const BatchResponse response{.has_gap = (flags & kResponseHasGap) != 0,
                                 .is_complete = (flags & kResponseIsComplete) != 0,
                                 .committed = Index(from.varint()),
                                 .outcomes = from.rest()};
    bool is_readable = flags <= (kResponseHasGap | kResponseIsComplete);
    while (is_readable && !from.at_end()) {
        is_readable = take_outcome(from).has_value();
    }
    if (!is_readable) {
        return Status(Code::kCorruption, "unreadable outcomes of forwarded commands");
    }
    return response;
}

void encode_leader_answer(const LeaderAnswer& answer, Bytes& to) {
    put_fixed(to, kFormat);
    put_varint(to, answer.leader.value());
    put_varint(to, answer.term.value());
}

Result<LeaderAnswer> decode_leader_answer(ByteView bytes) {
    Decoder decoder(bytes);
    const auto format = decoder.fixed<std::uint8_t>();
    const NodeId leader(decoder.varint());
    const Term term(decoder.varint());
    if (format != kFormat || !decoder.at_end()) {
        return Status(Code::kCorruption, "unreadable response to a leader lookup");
    }
    return LeaderAnswer{.leader = leader, .term = term};
}

}  // namespace kvstore::replication
