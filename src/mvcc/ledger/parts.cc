#include "mvcc/ledger/parts.h"

#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "mvcc/record.h"

namespace kvstore::mvcc {
namespace {

// A part may be larger than any row can be.
constexpr std::size_t kPartRowBytes = 1U << 20U;

// A byte and two lengths, of which neither needs more than four bytes.
constexpr std::size_t kItemOverhead = 9;

constexpr unsigned kClaimsWrite = 1;
constexpr unsigned kClaimsRange = 2;

// Calls `visit` with the name, the value and the state of each row of the part.
template <typename Visit>
void visit_rows(txn::Id id, PreparedPart& part, Visit visit) {
    std::uint64_t offset = 0;
    for (DeferredRow& row : part.rows) {
        const RowName name(id.coordinator, id.number, offset);
        visit(name.view(), ByteView(part.bytes).substr(offset, kPartRowBytes), row);
        offset += kPartRowBytes;
    }
}

Bytes encode_part(PartHead head,
                  std::span<const txn::Claim> claims,
                  std::span<const KeptWrite> writes) {
    std::size_t size_max = 6 * kVarintBytesMax;
    for (const txn::Claim& claim : claims) {
        size_max += kItemOverhead + claim.key.size() + claim.end.size();
    }
    for (const KeptWrite& write : writes) {
        size_max += kItemOverhead + write.key.size() + write.stored.size();
    }
    Bytes bytes;
    bytes.reserve(size_max);
    put_varint(bytes, head.deciding.value());
    put_varint(bytes, head.seniority);
    put_varint(bytes, head.due_ms);
    put_varint(bytes, head.lapses_ms);
    put_varint(bytes, claims.size());
    for (const txn::Claim& claim : claims) {
        put_varint(bytes,
                   (claim.is_write ? kClaimsWrite : 0U) | (claim.is_range ? kClaimsRange : 0U));
        put_length_prefixed(bytes, claim.key);
        put_length_prefixed(bytes, claim.is_range ? claim.end : ByteView());
    }
    put_varint(bytes, writes.size());
    for (const KeptWrite& write : writes) {
        put_fixed(bytes, write.cause);
        put_length_prefixed(bytes, write.key);
        put_length_prefixed(bytes, write.stored);
    }
    return bytes;
}

bool decode_part(PreparedPart& part) {
    Decoder from(part.bytes);
    part.head.deciding = ShardId(from.varint());
    part.head.seniority = static_cast<std::uint32_t>(from.varint());
    part.head.due_ms = from.varint();
    part.head.lapses_ms = from.varint();
    for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
        const std::uint64_t flags = from.varint();
        txn::Claim& claim = part.claims.emplace_back();
        claim.is_write = flags == kClaimsWrite;
        claim.is_range = flags == kClaimsRange;
        claim.key = from.length_prefixed();
        claim.end = from.length_prefixed();
        if (flags > kClaimsRange) {
            return false;
        }
    }
    for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
        KeptWrite& write = part.writes.emplace_back();
        write.cause = from.fixed<Change::Cause>();
        write.key = from.length_prefixed();
        write.stored = from.length_prefixed();
        if ((write.cause != Change::Cause::kNone && !names_operation(write.cause)) ||
            (!write.stored.empty() && !decode_record(write.stored))) {
            return false;
        }
    }
    return from.at_end();
}

}  // namespace

const PreparedPart* Parts::find(txn::Id id) const {
    const auto found = parts_.find(id);
    return found != parts_.end() ? &found->second : nullptr;
}

void Parts::add(txn::Id id,
                PartHead head,
                std::span<const txn::Claim> claims,
                std::span<const KeptWrite> writes) {
    PreparedPart& part = parts_[id];
    part.bytes = encode_part(head, claims, writes);
    part.rows.resize((part.bytes.size() + kPartRowBytes - 1) / kPartRowBytes);
    visit_rows(id, part, [this](ByteView name, ByteView value, DeferredRow& row) {
        rows_.defer(RowKind::kPart, name, value, row);
    });
    has_due_rows_ = true;
    part.claims.reserve(claims.size());
    part.writes.reserve(writes.size());
    const bool is_readable = take_in(id, part);
    KVSTORE_ASSERT(is_readable);
}

bool Parts::take_in(txn::Id id, PreparedPart& part) {
    if (!decode_part(part)) {
        return false;
    }
    if (filter_ == nullptr) {
        filter_ = std::make_unique<CountedLockFilter>();
    }
    for (const txn::Claim& claim : part.claims) {
        if (claim.is_write) {
            filter_->add(claim.key);
        }
    }
    locks_.add(id, part.claims);
    bytes_ += part.bytes.size();
    return true;
}

void Parts::remove(txn::Id id) {
    const auto node = parts_.extract(id);
    KVSTORE_ASSERT(!node.empty());
    PreparedPart& part = node.mapped();
    visit_rows(id, part, [this](ByteView name, ByteView /*value*/, const DeferredRow& row) {
        rows_.erase(RowKind::kPart, name, row);
    });
    for (const txn::Claim& claim : part.claims) {
        if (claim.is_write) {
            filter_->remove(claim.key);
        }
    }
    locks_.remove(id);
    bytes_ -= part.bytes.size();
}

void Parts::store_deferred() {
    if (!std::exchange(has_due_rows_, false)) {
        return;
    }
    for (auto& [id, part] : parts_) {
        if (part.rows.front().is_due) {
            visit_rows(id, part, [this](ByteView name, ByteView value, DeferredRow& row) {
                rows_.store(RowKind::kPart, name, value, row);
            });
        }
    }
}

bool Parts::load(ByteView name, ByteView value) {
    Decoder from(name);
    PreparedPart& part = parts_[txn::take_id(from)];
    const bool follows = from.big_endian64() == part.bytes.size() &&
                         part.bytes.size() == part.rows.size() * kPartRowBytes;
    part.bytes.append(value);
    part.rows.push_back(rows_.loaded(RowKind::kPart, name, value));
    return follows && from.at_end();
}

bool Parts::end_loading() {
    for (auto& [id, part] : parts_) {
        if (!take_in(id, part)) {
            return false;
        }
    }
    return true;
}

}  // namespace kvstore::mvcc
