#include "http/internal/h2_session.h"

#include <algorithm>
#include <array>
#include <vector>

#include <nghttp2/nghttp2.h>

#include "base/assert.h"
#include "base/coding.h"
#include "http/internal/h2_fields.h"

// Both came as security patches, so an installed library may lack them whatever its version.
// NOLINTBEGIN(readability-redundant-declaration): these make them weak
extern "C" [[gnu::weak]] void nghttp2_option_set_stream_reset_rate_limit(nghttp2_option* option,
                                                                         std::uint64_t burst,
                                                                         std::uint64_t rate);
extern "C" [[gnu::weak]] void nghttp2_option_set_max_continuations(nghttp2_option* option,
                                                                   std::size_t val);
// NOLINTEND(readability-redundant-declaration)

namespace kvstore::http::internal {
namespace {

// The library's own limits disconnect honest clients that cancel many calls.
constexpr std::uint64_t kResetsAtOnce = 20'000;
constexpr std::uint64_t kResetsPerSecond = 2'000;

constexpr std::size_t kHeadSize = 9;  // of a frame
constexpr std::size_t kFrameBytes = 16'384;
constexpr std::size_t kSpareContinuations = 8;

bool begins_request(const nghttp2_frame& frame) {
    return frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST;
}

bool ends_stream(const nghttp2_frame& frame) {
    return (frame.hd.type == NGHTTP2_HEADERS || frame.hd.type == NGHTTP2_DATA) &&
           (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

bool is_malformed(const nghttp2_frame& frame, const H2RequestCheck& check) {
    // Trailers must end their stream.
    if (frame.hd.type == NGHTTP2_HEADERS &&
        !(begins_request(frame) ? check.check_head() : ends_stream(frame))) {
        return true;
    }
    return ends_stream(frame) && !check.check_end(frame.hd.stream_id);
}

// Requires: the names and values are literals, and the names are in lower case.
std::vector<nghttp2_nv> constant_pairs_of(std::span<const Field> fields) {
    std::vector<nghttp2_nv> pairs = pairs_of(fields);
    for (nghttp2_nv& pair : pairs) {
        pair.flags = NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE;
    }
    return pairs;
}

}  // namespace

// NOLINTBEGIN(readability-function-size): the library sets their parameters
struct H2Session::Callbacks {
    static H2Session& self(void* user) { return *static_cast<H2Session*>(user); }

    static int begin_frame(nghttp2_session* /*session*/, const nghttp2_frame_hd* head, void* user) {
        std::size_t& count = self(user).continuation_count_;
        count = head->type == NGHTTP2_CONTINUATION ? count + 1 : 0;
        return count > self(user).continuations_max_ ? NGHTTP2_ERR_CALLBACK_FAILURE : 0;
    }

    // The library ignores the stream's later frames.
    static void reset_malformed(nghttp2_session* session, StreamId id) {
        nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_PROTOCOL_ERROR);
    }

    static int begin_headers(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
        using enum H2RequestCheck::Block;
        self(user).check_.begin_block(frame->hd.stream_id,
                                      begins_request(*frame) ? kHead : kTrailers);
        if (begins_request(*frame)) {
            // Otherwise the library sends all of one stream before any of the next.
            const nghttp2_extpri in_turn{.urgency = NGHTTP2_EXTPRI_DEFAULT_URGENCY, .inc = 1};
            nghttp2_session_change_extpri_stream_priority(
                session, frame->hd.stream_id, &in_turn, /*ignore_client_signal=*/1);
            self(user).events_->on_stream_begun(frame->hd.stream_id);
        }
        return 0;
    }

    static int header(nghttp2_session* session,
                      const nghttp2_frame* frame,
                      const std::uint8_t* name,
                      std::size_t name_size,
                      const std::uint8_t* value,
                      std::size_t value_size,
                      std::uint8_t /*flags*/,
                      void* user) {
        const Field field(view_of(name, name_size), view_of(value, value_size));
        const H2RequestCheck::Verdict verdict = self(user).check_.check_field(field);
        if (verdict == H2RequestCheck::Verdict::kUse) {
            self(user).events_->on_header(frame->hd.stream_id, field);
        } else if (verdict == H2RequestCheck::Verdict::kMalformed) {
            reset_malformed(session, frame->hd.stream_id);
            return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
        }
        return 0;
    }

    // The connection's window opens at once, or streams that wait would starve the others.
    static int data(nghttp2_session* session,
                    std::uint8_t /*flags*/,
                    StreamId id,
                    const std::uint8_t* bytes,
                    std::size_t size,
                    void* user) {
        nghttp2_session_consume_connection(session, size);
        if (self(user).check_.check_data(id, size)) {
            self(user).events_->on_data(id, view_of(bytes, size));
        } else {
            reset_malformed(session, id);
        }
        return 0;
    }

    static int received(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
        if (is_malformed(*frame, self(user).check_)) {
            reset_malformed(session, frame->hd.stream_id);
            return 0;
        }
        H2Events& events = *self(user).events_;
        if (begins_request(*frame)) {
            events.on_headers_end(frame->hd.stream_id);
        }
        if (ends_stream(*frame)) {
            events.on_request_end(frame->hd.stream_id);
        }
        if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) == 0) {
            events.on_ping();
        }
        return 0;
    }

    // A reset that is queued any earlier overtakes the answer.
    static int sent(nghttp2_session* session, const nghttp2_frame* frame, void* /*user*/) {
        const StreamId id = frame->hd.stream_id;
        if (ends_stream(*frame) && nghttp2_session_get_stream_remote_close(session, id) == 0) {
            nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
        }
        return 0;
    }

    // Otherwise the stream would stay open without an answer.
    static int not_sent(nghttp2_session* session,
                        const nghttp2_frame* frame,
                        int why,
                        void* /*user*/) {
        if (frame->hd.type == NGHTTP2_HEADERS && why == NGHTTP2_ERR_FRAME_SIZE_ERROR) {
            nghttp2_submit_rst_stream(
                session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_INTERNAL_ERROR);
        }
        return 0;
    }

    static int closed(nghttp2_session* /*session*/,
                      StreamId id,
                      std::uint32_t /*why*/,
                      void* user) {
        self(user).check_.forget(id);
        self(user).events_->on_stream_closed(id);
        return 0;
    }

    static ssize_t next_piece(nghttp2_session* /*session*/,
                              StreamId id,
                              std::uint8_t* /*room*/,
                              std::size_t size,
                              std::uint32_t* flags,
                              nghttp2_data_source* /*source*/,
                              void* user) {
        using enum H2Events::Next;
        const auto piece = self(user).events_->next_piece(id, size);
        if (piece.size == 0 && piece.next == kMore) {
            return NGHTTP2_ERR_DEFERRED;
        }
        if (piece.ready_bytes > piece.size) {
            self(user).reserve_output(id, piece.ready_bytes);
        }
        *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
        *flags |= piece.next != kMore ? NGHTTP2_DATA_FLAG_EOF : NGHTTP2_DATA_FLAG_NONE;
        *flags |=
            piece.next == kTrailers ? NGHTTP2_DATA_FLAG_NO_END_STREAM : NGHTTP2_DATA_FLAG_NONE;
        return static_cast<ssize_t>(piece.size);
    }

    // Writes a DATA frame past the library's buffer. No frame is padded.
    static int send_piece(nghttp2_session* /*session*/,
                          nghttp2_frame* frame,
                          const std::uint8_t* head,
                          std::size_t size,
                          nghttp2_data_source* /*source*/,
                          void* user) {
        Bytes& to = *self(user).output_;
        to.append(view_of(head, kHeadSize));
        self(user).events_->give(frame->hd.stream_id, size, to);
        return to.size() < self(user).output_end_ ? 0 : NGHTTP2_ERR_PAUSE;
    }
};
// NOLINTEND(readability-function-size)

H2Session::H2Session(Limits limits)
    : streams_max_(limits.streams_max),
      continuations_max_(kSpareContinuations + (limits.header_bytes_max / kFrameBytes)),
      frame_left_(NGHTTP2_CLIENT_MAGIC_LEN) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_option* options = nullptr;
    const bool is_made =
        nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0;
    KVSTORE_ASSERT(is_made);
    nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, Callbacks::begin_frame);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, Callbacks::begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::received);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, Callbacks::sent);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, Callbacks::not_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::closed);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, Callbacks::send_piece);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    nghttp2_option_set_no_http_messaging(options, 1);  // check_ takes its place
    if (&nghttp2_option_set_stream_reset_rate_limit != nullptr) {
        nghttp2_option_set_stream_reset_rate_limit(options, kResetsAtOnce, kResetsPerSecond);
    }
    if (&nghttp2_option_set_max_continuations != nullptr) {
        nghttp2_option_set_max_continuations(options, continuations_max_);
    }
    const int begun = nghttp2_session_server_new2(&session_, callbacks, this, options);
    KVSTORE_ASSERT(begun == 0);
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);

    const std::array<nghttp2_settings_entry, 3> settings{
        {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, static_cast<std::uint32_t>(limits.streams_max)},
         {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE,
          static_cast<std::uint32_t>(limits.header_bytes_max)},
         // Or a client could make it keep a tree of priorities.
         {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1}}};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
    widen(0);
}

H2Session::~H2Session() {
    nghttp2_session_del(session_);
}

// grpcio resets streams whose headers it never sent, when their deadlines pass first. The library
// would end the connection for that, so it does not get those frames.
std::size_t H2Session::receive(ByteView input) {
    constexpr std::size_t kResetSize = 4;
    constexpr std::uint32_t kStreamBits = 0x7fff'ffff;
    std::size_t fed = 0;
    std::size_t at = 0;
    for (;;) {
        const std::size_t passed = std::min(frame_left_, input.size() - at);
        frame_left_ -= passed;
        at += passed;
        if (input.size() - at < kHeadSize) {
            break;
        }
        const std::size_t size = load_big_endian32(&input[at]) >> 8U;
        const auto type = static_cast<std::uint8_t>(input[at + 3]);
        const std::uint32_t id = load_big_endian32(&input[at + 5]) & kStreamBits;
        newest_stream_ = type == NGHTTP2_HEADERS ? std::max(newest_stream_, id) : newest_stream_;
        if (type != NGHTTP2_RST_STREAM || size != kResetSize || id <= newest_stream_) {
            frame_left_ = kHeadSize + size;
        } else if (input.size() - at >= kHeadSize + size) {
            feed(input.substr(fed, at - fed));
            fed = at += kHeadSize + size;
        } else {
            break;
        }
    }
    feed(input.substr(fed, at - fed));
    return at;
}

void H2Session::feed(ByteView input) {
    if (!has_failed_ && nghttp2_session_mem_recv(session_, octets_of(input), input.size()) < 0) {
        has_failed_ = true;
        nghttp2_session_terminate_session(session_, NGHTTP2_PROTOCOL_ERROR);
    }
}

void H2Session::send(Bytes& to, std::size_t bytes_max) {
    output_ = &to;
    output_end_ = to.size() + bytes_max;
    while (to.size() < output_end_) {
        const std::uint8_t* bytes = nullptr;
        const ssize_t size = nghttp2_session_mem_send(session_, &bytes);
        if (size <= 0) {
            has_failed_ = has_failed_ || size < 0;
            return;
        }
        to.append(view_of(bytes, static_cast<std::size_t>(size)));
    }
}

// Growing frame by frame would copy a large body twice.
void H2Session::reserve_output(StreamId id, std::size_t ready_bytes) {
    constexpr std::size_t kFramingBytes = 1024;
    if (output_->capacity() - output_->size() >= kHeadSize + kFrameBytes) {
        return;
    }
    const auto window = static_cast<std::size_t>(
        std::min(nghttp2_session_get_remote_window_size(session_),
                 nghttp2_session_get_stream_remote_window_size(session_, id)));
    const std::size_t size = std::min(output_->size() + std::min(ready_bytes, window), output_end_);
    if (size > output_->capacity()) {
        output_->reserve(size + kFramingBytes);
    }
}

bool H2Session::is_over() const {
    return has_failed_ ||
           (nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0);
}

StreamId H2Session::last_stream() const {
    return nghttp2_session_get_last_proc_stream_id(session_);
}

void H2Session::respond(StreamId id, std::span<const Field> fields, Body body) {
    const nghttp2_data_provider source{.source = {}, .read_callback = Callbacks::next_piece};
    const std::vector<nghttp2_nv> pairs = pairs_of(fields);
    nghttp2_submit_response(
        session_, id, pairs.data(), pairs.size(), body == Body::kFollows ? &source : nullptr);
}

void H2Session::respond_to_call(StreamId id) {
    static const std::vector<nghttp2_nv> kPairs =
        constant_pairs_of(std::span(kResponseHead).first(kResponseHead.size() - 1));
    const nghttp2_data_provider source{.source = {}, .read_callback = Callbacks::next_piece};
    nghttp2_submit_response(session_, id, kPairs.data(), kPairs.size(), &source);
}

void H2Session::send_ok_trailers(StreamId id) {
    static const std::vector<nghttp2_nv> kPairs =
        constant_pairs_of(std::array{Field("grpc-status", "0")});
    nghttp2_submit_trailer(session_, id, kPairs.data(), kPairs.size());
}

void H2Session::ask_for_body(StreamId id) {
    const std::array<Field, 1> fields{{{":status", "100"}}};
    const std::vector<nghttp2_nv> pairs = pairs_of(fields);
    nghttp2_submit_headers(session_,
                           NGHTTP2_FLAG_NONE,
                           id,
                           /*pri_spec=*/nullptr,
                           pairs.data(),
                           pairs.size(),
                           /*stream_user_data=*/nullptr);
}

void H2Session::resume(StreamId id) {
    nghttp2_session_resume_data(session_, id);
}

void H2Session::send_trailers(StreamId id, std::span<const Field> fields) {
    const std::vector<nghttp2_nv> pairs = pairs_of(fields);
    nghttp2_submit_trailer(session_, id, pairs.data(), pairs.size());
}

void H2Session::credit(StreamId id, std::size_t bytes) {
    nghttp2_session_consume_stream(session_, id, bytes);
}

void H2Session::widen(StreamId id) {
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, id, kWideWindow);
}

void H2Session::raise_streams_max(std::size_t count) {
    KVSTORE_ASSERT(count > streams_max_);
    streams_max_ = count;
    const nghttp2_settings_entry setting{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS,
                                         static_cast<std::uint32_t>(count)};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &setting, 1);
}

void H2Session::ping() {
    nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr);
}

void H2Session::drain(StreamId last) {
    nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, last, NGHTTP2_NO_ERROR, nullptr, 0);
}

void H2Session::dismiss(std::string_view why) {
    has_failed_ = true;
    nghttp2_submit_goaway(session_,
                          NGHTTP2_FLAG_NONE,
                          last_stream(),
                          NGHTTP2_ENHANCE_YOUR_CALM,
                          octets_of(why),
                          why.size());
}

}  // namespace kvstore::http::internal
