#include "requests.h"

#include <algorithm>
#include <utility>

#include <protozero/pbf_writer.hpp>

#include "fault.h"
#include "frames.h"

namespace kvstore::detail {
namespace {

// number() and bytes() leave a default value out. The set_ forms are for fields whose presence counts.
class Message {
public:
    Message& set_number(std::uint32_t field, std::uint64_t value) {
        protozero::pbf_writer(bytes_).add_uint64(field, value);
        return *this;
    }
    Message& set_bytes(std::uint32_t field, std::string_view value) {
        protozero::pbf_writer(bytes_).add_bytes(field, value.data(), value.size());
        return *this;
    }
    template <class Number>
    Message& number(std::uint32_t field, Number value) {
        return value == Number() ? *this : set_number(field, static_cast<std::uint64_t>(value));
    }
    Message& bytes(std::uint32_t field, std::string_view value) {
        return value.empty() ? *this : set_bytes(field, value);
    }
    Bytes take() { return std::move(bytes_); }

private:
    Bytes bytes_;
};

Bytes wrap(std::uint32_t field, std::string_view content) {
    return Message().set_bytes(field, content).take();
}

std::int64_t ttl_ms(const OpOptions& options) {
    return options.ttl ? options.ttl->count() : 0;
}

Bytes encode_test(const OpOptions& options) {
    if (options.if_absent) {
        return Message().set_number(1, 0).take();
    }
    return options.if_revision ? Message().set_number(2, *options.if_revision).take() : Bytes();
}

Bytes encode_condition(const Condition& condition) {
    Message test;
    switch (condition.kind) {
        case Condition::Kind::kPresent: test.set_number(1, 1); break;
        case Condition::Kind::kRevision: test.set_number(2, condition.revision); break;
        case Condition::Kind::kValue: test.set_bytes(3, condition.value); break;
    }
    return Message().bytes(1, condition.key).bytes(2, test.take()).take();
}

Bytes encode_op(const Op& op) {
    Message message;
    message.bytes(1, op.key);
    switch (op.kind) {
        case Op::Kind::kGet: message.set_bytes(2, ""); break;
        case Op::Kind::kPut:
            message.set_bytes(3,
                              Message()
                                  .bytes(1, op.value)
                                  .number(2, ttl_ms(op.options))
                                  .number(3, op.options.lease)
                                  .take());
            break;
        case Op::Kind::kRemove: message.set_bytes(4, ""); break;
        case Op::Kind::kIncrement: message.set_number(5, protozero::encode_zigzag64(op.by)); break;
    }
    return message.bytes(7, encode_test(op.options)).number(8, op.options.previous).take();
}

Bytes encode_ops(std::uint32_t field, std::span<const Op> ops) {
    Message message;
    for (const Op& op : ops) {
        message.set_bytes(field, encode_op(op));
    }
    return message.take();
}

Bytes encode_header(const Header& header) {
    Message message;
    message.bytes(1, header.keyspace);
    for (const std::string& session : header.sessions) {
        message.bytes(2, session);
    }
    return message.number(3, header.consistency)
        .number(4, std::min<std::int64_t>(header.max_staleness.count(), UINT32_MAX))
        .bytes(5, header.request_id)
        .take();
}

}  // namespace

std::string_view path_of(Method method) {
    switch (method) {
        case Method::kGet: return "/kvstore.v1.KvService/Get";
        case Method::kPut: return "/kvstore.v1.KvService/Put";
        case Method::kDelete: return "/kvstore.v1.KvService/Delete";
        case Method::kDeleteRange: return "/kvstore.v1.KvService/DeleteRange";
        case Method::kScan: return "/kvstore.v1.KvService/Scan";
        case Method::kBatch: return "/kvstore.v1.KvService/Batch";
        case Method::kExecute: return "/kvstore.v1.TransactionService/Execute";
        case Method::kExecuteAtomic: return "/kvstore.v1.TransactionService/ExecuteAtomic";
        case Method::kInteract: return "/kvstore.v1.TransactionService/Interact";
        case Method::kSnapshot: return "/kvstore.v1.TransactionService/Snapshot";
        case Method::kWatch: return "/kvstore.v1.WatchService/Watch";
        case Method::kGrantLease: return "/kvstore.v1.LeaseService/GrantLease";
        case Method::kKeepLease: return "/kvstore.v1.LeaseService/KeepLease";
        case Method::kRevokeLease: return "/kvstore.v1.LeaseService/RevokeLease";
        case Method::kListNodes: return "/kvstore.v1.ClusterService/ListNodes";
        case Method::kReadFeed: return "/kvstore.v1.FeedService/Read";
        case Method::kAcknowledgeFeed: return "/kvstore.v1.FeedService/Acknowledge";
        case Method::kInvoke: return "/kvstore.v1.AdminService/Invoke";
        case Method::kQuery: return "/kvstore.v1.QueryService/Query";
    }
    return {};
}

Bytes envelop(Method method, const Header& header, std::string_view body) {
    Bytes call = wrap(1, encode_header(header));
    switch (method) {
        case Method::kReadFeed:
        case Method::kAcknowledgeFeed:
        case Method::kInvoke:
        case Method::kListNodes: return frame(body);
        case Method::kInteract: return frame(call).append(body);
        case Method::kWatch:
            return frame(Message().number(1, 1).bytes(2, call.append(body)).take());
        default: return frame(call, body);
    }
}

Status check_op(Op::Kind kind, std::string_view key, const OpOptions& options) {
    if (key.empty()) {
        return invalid("the key is empty; a key has at least one byte");
    }
    if (options.ttl && options.ttl->count() <= 0) {
        return invalid("ttl must be positive; leave it out for a key that does not expire");
    }
    if ((options.ttl || options.lease != 0) && kind != Op::Kind::kPut) {
        return invalid("only a put accepts ttl or lease");
    }
    if (options.ttl && options.lease != 0) {
        return invalid("give ttl or lease, not both");
    }
    if (options.if_absent && options.if_revision) {
        return invalid("give if_absent or if_revision, not both");
    }
    return {};
}

Bytes encode_range(const Range& range) {
    return Message().bytes(1, range.prefix).bytes(2, range.start).bytes(3, range.end).take();
}

Bytes get_body(std::string_view key) {
    return wrap(2, key);
}

Bytes put_body(std::string_view key, std::string_view value, const OpOptions& options) {
    return Message()
        .bytes(2, key)
        .bytes(3, value)
        .number(4, ttl_ms(options))
        .bytes(5, encode_test(options))
        .number(6, options.previous)
        .number(7, options.lease)
        .take();
}

Bytes delete_body(std::string_view key, const OpOptions& options) {
    return Message()
        .bytes(2, key)
        .bytes(3, encode_test(options))
        .number(4, options.previous)
        .take();
}

Bytes batch_body(std::span<const Op> ops) {
    return encode_ops(2, ops);
}

Bytes execute_body(const Conditions& conditions, const Ops& then, const Ops& otherwise) {
    Message message;
    for (const Condition& condition : conditions) {
        message.bytes(2, encode_condition(condition));
    }
    return message.take() + encode_ops(3, then) + encode_ops(4, otherwise);
}

Bytes snapshot_body(std::string_view range) {
    return wrap(2, range);
}

Bytes scan_body(std::string_view range, const ScanOptions& options, std::string_view position) {
    return Message()
        .bytes(2, range)
        .number(3, options.limit)
        .number(4, options.keys_only)
        .number(5, options.reverse)
        .bytes(8, position)
        .take();
}

Bytes count_body(std::string_view range) {
    return Message().bytes(2, range).set_number(6, 1).take();
}

Bytes delete_range_body(std::string_view range) {
    return Message().bytes(2, range).set_number(4, 1).take();
}

Bytes watch_body(std::string_view range, std::string_view position) {
    return Message().bytes(3, range).bytes(4, position).take();
}

Bytes grant_body(Milliseconds ttl) {
    return Message().number(2, ttl.count()).take();
}

Bytes keep_body(std::span<const std::uint64_t> leases) {
    Bytes body;
    protozero::pbf_writer(body).add_packed_uint64(2, leases.begin(), leases.end());
    return body;
}

Bytes revoke_body(std::uint64_t lease) {
    return Message().number(2, lease).take();
}

Bytes read_feed_body(std::string_view name,
                     std::string_view position,
                     bool expands_clear,
                     std::uint64_t epoch) {
    return Message()
        .bytes(1, name)
        .bytes(2, position)
        .number(3, expands_clear)
        .number(4, epoch)
        .take();
}

Bytes acknowledge_body(std::string_view name, std::uint64_t epoch, std::string_view position) {
    return Message().bytes(1, name).number(2, epoch).bytes(3, position).take();
}

Bytes invoke_body(std::string_view operation, std::string_view fields_json) {
    return Message().bytes(1, operation).bytes(2, fields_json).take();
}

Bytes query_body(std::string_view query_json) {
    return wrap(2, query_json);
}

Bytes read_step(std::string_view key) {
    return frame(wrap(2, wrap(1, key)));
}

Bytes read_many_step(const std::vector<std::string_view>& keys) {
    Bytes fields;
    for (const std::string_view key : keys) {
        fields += wrap(1, key);
    }
    return frame(wrap(2, fields));
}

Bytes scan_step(std::string_view range, std::uint32_t limit) {
    return frame(wrap(3, Message().bytes(1, range).number(2, limit).take()));
}

Bytes write_step(const Op& op) {
    return frame(wrap(4, wrap(1, encode_op(op))));
}

Bytes commit_step() {
    return frame(wrap(5, ""));
}

}  // namespace kvstore::detail
