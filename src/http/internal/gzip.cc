#include "http/internal/gzip.h"

#define ZLIB_CONST  // NOLINT(readability-identifier-naming): zlib's name
#include <zlib.h>

#include "base/assert.h"

namespace kvstore::http::internal {
namespace {

// Added to the size of the window, they choose the header.
constexpr int kGzipHeader = 16;
constexpr int kAnyHeader = 32;
constexpr int kMemoryLevel = 8;

void set_input(z_stream& stream, ByteView input) {
    stream.next_in = reinterpret_cast<const Bytef*>(input.data());
    stream.avail_in = static_cast<uInt>(input.size());
}

void add_room(z_stream& stream, Bytes& to, std::size_t size) {
    to.resize(to.size() + size);
    stream.next_out = reinterpret_cast<Bytef*>(&to[to.size() - size]);
    stream.avail_out = static_cast<uInt>(size);
}

}  // namespace

Bytes gzip(ByteView plain) {
    z_stream stream{};
    const int begun = deflateInit2(&stream,
                                   Z_BEST_SPEED,
                                   Z_DEFLATED,
                                   MAX_WBITS + kGzipHeader,
                                   kMemoryLevel,
                                   Z_DEFAULT_STRATEGY);
    KVSTORE_ASSERT(begun == Z_OK);
    Bytes compressed;
    set_input(stream, plain);
    add_room(stream, compressed, deflateBound(&stream, plain.size()));
    const int ended = deflate(&stream, Z_FINISH);
    KVSTORE_ASSERT(ended == Z_STREAM_END);
    compressed.resize(stream.total_out);
    deflateEnd(&stream);
    return compressed;
}

Inflater::Inflater(ByteView compressed) : stream_(std::make_unique<z_stream>()) {
    const int begun = inflateInit2(stream_.get(), MAX_WBITS + kAnyHeader);
    KVSTORE_ASSERT(begun == Z_OK);
    set_input(*stream_, compressed);
}

Inflater::~Inflater() {
    inflateEnd(stream_.get());
}

Result<bool> Inflater::step(Bytes& to, std::size_t bytes_max) {
    add_room(*stream_, to, bytes_max);
    const int outcome = inflate(stream_.get(), Z_NO_FLUSH);
    to.resize(to.size() - stream_->avail_out);
    if (outcome == Z_OK || (outcome == Z_STREAM_END && stream_->avail_in == 0)) {
        return outcome == Z_STREAM_END;
    }
    return Status(Code::kInvalidArgument, "a compressed message is damaged");
}

}  // namespace kvstore::http::internal
