#include "rdb/payload_writer.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "rdb/internal/format.h"
#include "rdb/internal/input.h"

namespace kvstore::rdb {
namespace {

// Redis converts these plain encodings to its compact ones when it loads them.
std::optional<Encoding> collection_encoding(Type type) {
    switch (type) {
        case Type::kList: return Encoding::kList;
        case Type::kSet: return Encoding::kSet;
        case Type::kSortedSet: return Encoding::kSortedSet;
        case Type::kHash: return Encoding::kHash;
        default: return std::nullopt;
    }
}

}  // namespace

Bytes dump_string(ByteView value) {
    Bytes payload;
    payload.reserve(value.size() + (2 * kFooterSize));
    put_encoding(payload, Encoding::kString);
    put_string(payload, value);
    put_footer(payload, kVersionRedis70);
    return payload;
}

Bytes dump_libraries(std::span<const ByteView> libraries) {
    Bytes payload;
    for (const ByteView code : libraries) {
        payload.push_back(static_cast<char>(Opcode::kLibrary));
        put_string(payload, code);
    }
    put_footer(payload, kVersionRedis70);
    return payload;
}

CollectionWriter::CollectionWriter(Type type) : type_(type) {
    KVSTORE_ASSERT(collection_encoding(type).has_value());
}

void CollectionWriter::add(const Element& element) {
    put_string(body_, type_ == Type::kList ? element.value : element.name);
    if (type_ == Type::kSortedSet) {
        put_fixed(body_, element.score);
    } else if (type_ == Type::kHash) {
        put_string(body_, element.value);
    }
    if (element.expires_at_ms) {
        KVSTORE_ASSERT(type_ == Type::kHash);
        const auto at_ms = std::clamp<std::int64_t>(*element.expires_at_ms, 1, kFieldExpiryMax);
        expiries_.push_back({.index = count_, .at_ms = static_cast<std::uint64_t>(at_ms)});
    }
    ++count_;
}

Bytes CollectionWriter::finish() && {
    if (!expiries_.empty()) {
        return finish_with_expiries();
    }
    Bytes head;
    put_encoding(head, *collection_encoding(type_));
    put_length(head, count_);
    body_.insert(0, head);
    put_footer(body_, kVersionRedis70);
    return std::move(body_);
}

// Each field is preceded by its time relative to the earliest one, which is known only now.
Bytes CollectionWriter::finish_with_expiries() const {
    const std::uint64_t earliest = std::ranges::min(expiries_, {}, &Expiry::at_ms).at_ms;
    Bytes payload;
    put_encoding(payload, Encoding::kExpiringHash);
    put_fixed(payload, earliest);
    put_length(payload, count_);
    Input fields(body_, body_.size());
    auto expiry = expiries_.begin();
    for (std::uint64_t i = 0; i < count_; ++i) {
        const bool expires = expiry != expiries_.end() && expiry->index == i;
        put_length(payload, expires ? (expiry++)->at_ms - earliest + 1 : 0);
        const std::uint64_t start = fields.offset();
        fields.skip_string();
        fields.skip_string();
        payload.append(body_, start, fields.offset() - start);
    }
    put_footer(payload, kVersionRedis74);
    return payload;
}

}  // namespace kvstore::rdb
