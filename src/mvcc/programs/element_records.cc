#include "mvcc/programs/element_records.h"

#include "base/coding.h"

namespace kvstore::mvcc {

void ElementRecords::add(std::size_t write, ValueKind kind, std::optional<ByteView> log) {
    if (log && bytes_.size() + log->size() <= kBytesMax) {
        put_varint(bytes_, log->size() + 1);
        put_fixed(bytes_, kind);
        bytes_.append(*log);
    } else {
        bytes_.append(kUnknownElements);
    }
    places_.push_back({.write = write, .end = bytes_.size()});
}

void ElementRecords::roll_back() {
    places_.resize(saved_count_);
    bytes_.resize(places_.empty() ? 0 : places_.back().end);
}

std::vector<Bytes> ElementRecords::by_write(std::size_t count) const {
    std::vector<Bytes> values(places_.empty() ? 0 : count);
    std::size_t begin = 0;
    for (const Place& place : places_) {
        values[place.write].append(bytes_, begin, place.end - begin);
        begin = place.end;
    }
    return values;
}

}  // namespace kvstore::mvcc
