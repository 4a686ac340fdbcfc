// Any bytes from a peer or a log are refused, or read the same when they are encoded again.
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/assert.h"
#include "replication/quorum/codec.h"

namespace kvstore::replication::slices {
namespace {

void check_codec(const auto& input, auto decode, auto encode) {
    if (const auto read = decode(input)) {
        const auto encoded = encode(*read);
        const auto again = decode(encoded);
        KVSTORE_ASSERT(again.has_value());
        KVSTORE_ASSERT(encode(*again) == encoded);
    }
}

auto encoder_of(auto put) {
    return [put](const auto& value) {
        Bytes bytes;
        put(bytes, value);
        return bytes;
    };
}

std::optional<Message> first_message(ByteView bytes) {
    Decoder from(bytes);
    return take_message(from);
}

std::optional<Parcel> try_parcel(ByteView bytes) {
    const Result<Parcel> parcel = decode_parcel(bytes);
    return parcel.ok() ? std::optional(*parcel) : std::nullopt;
}

void check_input(ByteView input) {
    check_codec(input, decode_entry, encode_entry);
    check_codec(input, decode_look, encoder_of(put_look));
    check_codec(input, first_message, encoder_of(put_message));
    check_codec(input, try_parcel, encode_parcel);
    check_codec(try_parcel(input).value_or(Parcel()).numbers, decode_report, encode_report);
}

}  // namespace
}  // namespace kvstore::replication::slices

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    kvstore::replication::slices::check_input({reinterpret_cast<const char*>(data), size});
    return 0;
}
