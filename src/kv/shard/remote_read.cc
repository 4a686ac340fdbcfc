#include "kv/shard/remote_read.h"

#include "base/coding.h"
#include "kv/types/internal/codec.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {
namespace {

constexpr std::uint64_t kFormat = 1;
constexpr std::uint64_t kGet = 1;
constexpr std::uint64_t kScan = 2;
constexpr std::uint64_t kHolders = 3;
constexpr std::uint64_t kInquiry = 4;
constexpr std::uint64_t kNotedReads = 5;

constexpr std::uint64_t kReverse = 1;
constexpr std::uint64_t kKeysOnly = 2;
constexpr std::uint64_t kCountOnly = 4;
constexpr std::uint64_t kShowsPages = 8;  // of level 3

Status unreadable(std::string_view what) {
    return {Code::kCorruption, "an unreadable " + std::string(what) + " from another node"};
}

void put_record(Bytes& to, const mvcc::Record& record, ByteView value) {
    put_field(to, record.kind);
    put_fixed(to, record.version.raw());
    put_fields(to,
               record.create_revision,
               record.mod_revision,
               record.version_count,
               record.lease,
               record.expires_at_ms);
    put_length_prefixed(to, value);
}

template <typename Message>
std::uint64_t kind_of(const Message& message, bool is_of_range) {
    return message.holders.has_value() ? kHolders : is_of_range ? kScan : kGet;
}

// The value's view is empty: it is in `*value`.
mvcc::Record read_record(Decoder& from, Bytes* value) {
    mvcc::Record record;
    record.kind = static_cast<mvcc::ValueKind>(from.varint());
    record.version = Version(from.fixed<std::uint64_t>());
    take_fields(from,
                record.create_revision,
                record.mod_revision,
                record.version_count,
                record.lease,
                record.expires_at_ms,
                *value);
    return record;
}

}  // namespace

Bytes encode_remote_read(const RemoteRead& read) {
    Bytes bytes;
    const std::uint64_t kind = !read.cache_reads.empty() ? kNotedReads
                               : !read.inquiry.empty()   ? kInquiry
                                                         : kind_of(read, read.scan.has_value());
    put_fields(bytes, kFormat, kind, read.consistency, read.max_staleness_ms, read.session);
    if (kind == kNotedReads) {
        put_field(bytes, read.cache_reads);
        return bytes;
    }
    if (!read.inquiry.empty()) {
        return bytes + read.inquiry;
    }
    if (read.holders.has_value()) {
        put_fields(
            bytes, read.holders->index, read.holders->wanted, milliseconds(read.holders->wait));
        return bytes;
    }
    if (!read.scan.has_value()) {
        put_fields(bytes, read.as_of, read.values_bytes_max, read.keys);
        return bytes;
    }
    const mvcc::ScanRequest& scan = *read.scan;
    const std::uint64_t flags = (scan.reverse ? kReverse : 0) | (scan.keys_only ? kKeysOnly : 0) |
                                (scan.count_only ? kCountOnly : 0) |
                                (scan.shows_pages ? kShowsPages : 0);
    put_fields(bytes, scan.from, scan.to, flags, scan.limit, scan.bytes_max, scan.as_of);
    return bytes;
}

Result<RemoteRead> decode_remote_read(ByteView bytes) {
    Decoder from(bytes);
    RemoteRead read;
    const std::uint64_t format = from.varint();
    const std::uint64_t kind = from.varint();
    const std::uint64_t consistency = from.varint();
    take_fields(from, read.max_staleness_ms, read.session);
    if (!from.ok() || format != kFormat || kind < kGet || kind > kNotedReads ||
        consistency > static_cast<std::uint64_t>(Consistency::kEventual)) {
        return unreadable("read");
    }
    read.consistency = static_cast<Consistency>(consistency);
    if (kind == kInquiry && !from.at_end()) {
        read.inquiry = from.bytes(from.rest().size());
    } else if (kind == kHolders) {
        HoldersQuestion& question = read.holders.emplace();
        take_fields(from, question.index, question.wanted);
        const std::uint64_t wait_ms = from.varint();
        if (wait_ms > milliseconds(kHoldersWaitMax)) {
            return unreadable("read");
        }
        question.wait = std::chrono::milliseconds(wait_ms);
    } else if (kind == kNotedReads) {
        take_field(from, read.cache_reads);
    } else if (kind == kGet) {
        take_fields(from, read.as_of, read.values_bytes_max, read.keys);
    } else {
        mvcc::ScanRequest& scan = read.scan.emplace();
        std::uint64_t flags = 0;
        take_fields(from, scan.from, scan.to, flags, scan.limit, scan.bytes_max, scan.as_of);
        scan.reverse = (flags & kReverse) != 0;
        scan.keys_only = (flags & kKeysOnly) != 0;
        scan.count_only = (flags & kCountOnly) != 0;
        scan.shows_pages = (flags & kShowsPages) != 0;
    }
    if (!from.ok() || !from.at_end()) {
        return unreadable("read");
    }
    return read;
}

Bytes encode_remote_answer(const RemoteAnswer& answer) {
    Bytes bytes;
    put_varint(bytes, kFormat);
    put_varint(bytes, answer.finding.empty() ? kind_of(answer, answer.page.has_value()) : kInquiry);
    put_length_prefixed(bytes, answer.session);
    if (!answer.finding.empty()) {
        return bytes + answer.finding;
    }
    if (answer.holders.has_value()) {
        put_fields(bytes, answer.holders->index, answer.holders->count);
        return bytes;
    }
    if (!answer.page.has_value()) {
        put_varint(bytes, answer.records.size());
        for (const std::optional<OwnedRecord>& record : answer.records) {
            put_varint(bytes, record.has_value() ? 1 : 0);
            if (record.has_value()) {
                put_record(bytes, record->record, record->value);
            }
        }
        return bytes;
    }
    const mvcc::ScanPage& page = *answer.page;
    put_fields(bytes, page.count, page.has_more, page.next, page.revision, page.rows.size());
    for (const mvcc::ScanRow& row : page.rows) {
        put_length_prefixed(bytes, row.key);
        put_record(bytes, row.record, row.value);
    }
    return bytes;
}

Result<RemoteAnswer> decode_remote_answer(ByteView bytes) {
    Decoder from(bytes);
    RemoteAnswer answer;
    const std::uint64_t format = from.varint();
    const std::uint64_t kind = from.varint();
    answer.session = from.length_prefixed();
    if (!from.ok() || format != kFormat || kind < kGet || kind > kInquiry) {
        return unreadable("response");
    }
    if (kind == kInquiry && !from.at_end()) {
        answer.finding = from.bytes(from.rest().size());
    } else if (kind == kHolders) {
        Holders& holders = answer.holders.emplace();
        take_fields(from, holders.index, holders.count);
    } else if (kind == kGet) {
        const std::uint64_t count = from.varint();
        while (from.ok() && answer.records.size() < count) {
            std::optional<OwnedRecord>& record = answer.records.emplace_back();
            if (from.varint() != 0) {
                record.emplace();
                record->record = read_record(from, &record->value);
            }
        }
    } else {
        mvcc::ScanPage& page = answer.page.emplace();
        take_fields(from, page.count, page.has_more, page.next, page.revision);
        const std::uint64_t count = from.varint();
        while (from.ok() && page.rows.size() < count) {
            mvcc::ScanRow& row = page.rows.emplace_back();
            row.key = from.length_prefixed();
            row.record = read_record(from, &row.value);
        }
    }
    if (!from.ok() || !from.at_end()) {
        return unreadable("response");
    }
    return answer;
}

}  // namespace kvstore::kv
