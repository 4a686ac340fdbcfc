#include "replication/quorum/codec.h"

#include <array>
#include <cstddef>

#include "base/fields.h"

namespace kvstore::replication::slices {
namespace {

constexpr std::size_t kReportHead = 11;

}  // namespace

void put_entry(Bytes& to, const Entry& entry) {
    put_fixed(to, entry.kind);
    put_varint(to, entry.epoch.value());
    put_fixed(to, entry.number);
    put_length_prefixed(to, entry.nodes);
    put_length_prefixed(to, entry.place);
    to.append(entry.row);
}

Bytes encode_entry(const Entry& entry) {
    Bytes bytes;
    put_entry(bytes, entry);
    return bytes;
}

std::optional<Entry> decode_entry(ByteView bytes) {
    using enum Entry::Kind;
    Decoder from(bytes);
    const Entry entry{.kind = from.fixed<Entry::Kind>(),
                      .epoch = Epoch(from.varint()),
                      .number = from.fixed<std::uint64_t>(),
                      .nodes = from.length_prefixed(),
                      .place = from.length_prefixed(),
                      .row = from.rest()};
    const bool has_place = entry.kind <= kForget || entry.kind == kHolding;
    if (!from.ok() || entry.kind > kHintsGone ||
        (has_place ? entry.place.size() < quorum::kTokenSize : !entry.place.empty())) {
        return std::nullopt;
    }
    return entry;
}

void put_look(Bytes& to, const Look& look) {
    put_varint(to, (look.epoch.value() * 2) + (look.wants_value ? 1 : 0));
    put_fixed(to, look.unless);
    to.append(look.place);
}

std::optional<Look> decode_look(ByteView bytes) {
    Decoder from(bytes);
    const std::uint64_t first = from.varint();
    const Look look{.epoch = Epoch(first / 2),
                    .unless = from.fixed<std::uint64_t>(),
                    .wants_value = first % 2 == 1,
                    .place = from.rest()};
    return from.ok() && look.place.size() >= quorum::kTokenSize ? std::optional(look)
                                                                : std::nullopt;
}

void put_message(Bytes& to, const Message& message) {
    if (message.verdict == Verdict::kMemoryFull) [[unlikely]] {
        const Bytes absent = quorum::encode_row(Row());
        Message compatible = message;
        compatible.verdict = Verdict::kDiskFull;
        compatible.body = absent;
        put_message(to, compatible);
        return;
    }
    std::array<char, 2 + sizeof(message.request) + (2 * kVarintBytesMax)> head{};
    char* at = store_varint(head.data(), message.slice.value());
    store_fixed(at++, message.kind);
    store_fixed(at++, message.verdict);
    store_fixed(at, message.request);
    at = store_varint(at + sizeof(message.request), message.body.size());
    to.append(head.data(), static_cast<std::size_t>(at - head.data()));
    to.append(message.body);
}

std::optional<Message> take_message(Decoder& from) {
    Message message{.slice = ShardId(from.varint()),
                    .kind = from.fixed<Message::Kind>(),
                    .verdict = from.fixed<Verdict>(),
                    .request = from.fixed<std::uint64_t>(),
                    .body = from.length_prefixed()};
    if (!from.ok() || message.kind > Message::Kind::kRing || message.verdict > Verdict::kUnknown) {
        return std::nullopt;
    }
    if (message.verdict == Verdict::kDiskFull && !message.body.empty()) {
        message.verdict = Verdict::kMemoryFull;
        message.body = {};
    }
    return message;
}

Bytes encode_parcel(const Parcel& parcel) {
    Bytes to;
    put_varint(to, parcel.slice.value());
    put_fixed(to, parcel.kind);
    put_fixed(to, parcel.verdict);
    put_fixed(to, parcel.holding);
    put_fields(to, parcel.newest, parcel.epoch, parcel.from, parcel.to);
    put_varint(to, parcel.ranges.size());
    for (const TokenRange range : parcel.ranges) {
        put_fixed(to, range);
    }
    put_field(to, parcel.numbers);
    for (const Item& item : parcel.items) {
        put_fields(to, item.place, item.row);
    }
    return to;
}

Result<Parcel> decode_parcel(ByteView bytes) {
    Decoder from(bytes);
    Parcel parcel{.slice = ShardId(from.varint()),
                  .kind = from.fixed<Parcel::Kind>(),
                  .verdict = from.fixed<Verdict>(),
                  .holding = from.fixed<Holding>()};
    take_fields(from, parcel.newest, parcel.epoch, parcel.from, parcel.to);
    for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
        parcel.ranges.push_back(from.fixed<TokenRange>());
    }
    take_field(from, parcel.numbers);
    bool is_sound = parcel.kind <= Parcel::Kind::kReport && parcel.verdict <= Verdict::kUnknown &&
                    parcel.holding <= Holding::kFull;
    while (is_sound && !from.at_end()) {
        Item& item = parcel.items.emplace_back();
        take_fields(from, item.place, item.row);
        is_sound = from.ok() && item.place.size() >= quorum::kTokenSize;
    }
    if (!is_sound) {
        return Status(Code::kInvalidArgument, "a request between quorum replicas cannot be read");
    }
    return parcel;
}

std::vector<std::uint64_t> encode_report(const quorum::Report& report) {
    std::vector<std::uint64_t> numbers{report.epoch.value(),
                                       report.confirmed.value(),
                                       report.now_ms,
                                       report.highest.raw(),
                                       report.rows,
                                       report.mortal_rows,
                                       report.stand_in_rows,
                                       report.repaired_rows,
                                       report.open_repairs,
                                       report.lacks_memory ? 1U : 0U,
                                       report.hints.size()};
    for (const auto& [node, count] : report.hints) {
        numbers.insert(numbers.end(), {node.value(), count});
    }
    for (const quorum::PartitionReport& partition : report.partitions) {
        const auto holding = static_cast<std::uint64_t>(partition.holding);
        numbers.insert(numbers.end(),
                       {(holding * 2) + (partition.has_copied ? 1 : 0), partition.sum});
    }
    return numbers;
}

std::optional<quorum::Report> decode_report(std::span<const std::uint64_t> numbers) {
    if (numbers.size() < kReportHead || (numbers.size() - kReportHead) % 2 != 0) {
        return std::nullopt;
    }
    quorum::Report report{.epoch = Epoch(numbers[0]),
                          .confirmed = Epoch(numbers[1]),
                          .now_ms = numbers[2],
                          .highest = Version(numbers[3]),
                          .rows = numbers[4],
                          .mortal_rows = numbers[5],
                          .stand_in_rows = numbers[6],
                          .repaired_rows = numbers[7],
                          .open_repairs = numbers[8]};
    for (std::size_t at = kReportHead; at < numbers.size(); at += 2) {
        if ((at - kReportHead) / 2 < numbers[kReportHead - 1]) {
            report.hints[NodeId(numbers[at])] = numbers[at + 1];
        } else if (numbers[at] / 2 > static_cast<std::uint64_t>(Holding::kFull)) {
            return std::nullopt;
        } else {
            report.partitions.push_back({.holding = static_cast<Holding>(numbers[at] / 2),
                                         .has_copied = numbers[at] % 2 == 1,
                                         .sum = numbers[at + 1]});
        }
    }
    report.lacks_memory = numbers[9] != 0;
    return report;
}

}  // namespace kvstore::replication::slices
