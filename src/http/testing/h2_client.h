// An HTTP/2 client that sends frames as it is told, right or wrong, and a scripted gRPC service.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/env.h"
#include "http/call.h"
#include "http/message.h"

struct nghttp2_hd_inflater;

namespace kvstore::http::testing {

class RawClient;

enum class Frame : std::uint8_t {
    kData,
    kHeaders,
    kPriority,
    kReset,
    kSettings,
    kPush,
    kPing,
    kGoaway,
    kWindow,
    kContinuation,
};
inline constexpr std::uint8_t kEndStream = 1;
inline constexpr std::uint8_t kEndHeaders = 4;
inline constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

[[nodiscard]] Bytes frame(Frame type, std::uint8_t flags, std::uint32_t stream, ByteView payload);
// Without compression.
[[nodiscard]] Bytes header_block(const Headers& headers);
[[nodiscard]] Headers call_headers(std::string path, const Headers& more = {});
// With its prefix.
[[nodiscard]] Bytes message(ByteView content, char form = 0);

// What the server has sent on a stream.
struct Heard {
    Headers headers;  // and trailers
    Bytes data;
    bool has_ended = false;
    std::size_t ended_at = 0;  // after so many bytes of all streams
    std::optional<std::uint32_t> reset;

    [[nodiscard]] std::string header(std::string_view name) const;
    [[nodiscard]] std::optional<CallCode> code() const;
    [[nodiscard]] std::vector<Bytes> messages() const;
};

// It keeps to the server's windows. Its own for the connection has no end; those of its streams
// have 65,535 bytes until open_window().
class H2Client {
public:
    explicit H2Client(std::unique_ptr<RawClient> raw);
    H2Client(const H2Client&) = delete;
    H2Client& operator=(const H2Client&) = delete;
    ~H2Client();

    // These queue; talk() sends.
    std::uint32_t begin(const Headers& headers);
    void write(std::uint32_t stream, ByteView data) { streams_[stream].unsent += data; }
    void end(std::uint32_t stream) { streams_[stream].is_ending = true; }
    void reset(std::uint32_t stream);
    void open_window(std::uint32_t stream, std::uint32_t bytes);
    void send_raw(ByteView bytes) { queued_ += bytes; }
    // begin(), write() and end().
    std::uint32_t ask(const Headers& headers, ByteView data);

    // Sends and listens until nothing more happens.
    void talk();
    const Heard& call(const Headers& headers, ByteView data);

    [[nodiscard]] const Heard& heard(std::uint32_t stream) { return streams_[stream].heard; }
    [[nodiscard]] std::size_t unsent(std::uint32_t stream) {
        return streams_[stream].unsent.size();
    }
    [[nodiscard]] RawClient& raw() { return *raw_; }

    struct Goodbye {
        std::uint32_t last_stream = 0;
        std::uint32_t code = 0;
        std::string why;
    };
    [[nodiscard]] const std::optional<Goodbye>& goodbye() const { return goodbye_; }

private:
    static constexpr std::size_t kFirstWindow = 65'535;
    struct Stream {
        Heard heard;
        Bytes unsent;
        std::size_t window = kFirstWindow;
        bool is_ending = false;
    };

    void queue_data();
    void hear(Frame type, std::uint8_t flags, std::uint32_t id, ByteView payload);
    void hear_headers(ByteView block, Headers& to);

    std::unique_ptr<RawClient> raw_;
    nghttp2_hd_inflater* inflater_ = nullptr;
    std::map<std::uint32_t, Stream> streams_;
    std::uint32_t next_stream_ = 1;
    std::size_t window_ = kFirstWindow;
    Bytes queued_;
    Bytes unheard_;
    std::size_t heard_bytes_ = 0;
    std::optional<Goodbye> goodbye_;
};

//     /now      its message, at once
//     /held     whatever the test gives to `held`; as /echo if it declines
//     /echo     each message
//     /hasty    as /echo, and waits at most a second for a message
//     /sum      how many bytes came
//     /flood    pieces of 10,000 bytes without an end
//     /large    one reply of 1 MiB
//     /pieces   one reply of 1 MiB in pieces, and "after", which is written a second into it
//     /deaf     reads nothing, until the call is cut short
//     /stuck    takes a second, whatever happens
//     others    NOT_FOUND, with the header x-say as text and details
class ScriptedCalls final : public CallService {
public:
    explicit ScriptedCalls(env::Env& env) : env_(env) {}
    virtual ~ScriptedCalls() = default;

    bool try_begin(const Request& head,
                   ByteView message,
                   async::Deadline deadline,
                   UnaryAnswer& answer) override;
    async::Task<CallEnd> call(Exchange* exchange) override;

    std::vector<UnaryAnswer*> held;
    int begun_count = 0;
    int running_count = 0;
    std::size_t written_bytes = 0;
    std::size_t flood_bytes_max = SIZE_MAX;  // a flood ends once its service has written so much

private:
    static async::Task<Status> read_all(Exchange* exchange);
    async::Task<Status> act(Exchange* exchange);

    env::Env& env_;
};

}  // namespace kvstore::http::testing
