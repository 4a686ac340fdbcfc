// Whatever frames a client sends: nothing crashes, and all that it held is given back.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/coding.h"
#include "http/internal/gzip.h"
#include "http/testing/h2_client.h"
#include "http/testing/http_fixture.h"

namespace kvstore::http::testing {
namespace {

class Fuzzed final : public HttpFixture {
public:
    // Each step is three bytes: what to do, on which stream, and how many bytes it takes.
    void play(ByteView input) {
        options_.streams_max = 4;
        options_.message_bytes_max = 200'000;
        // The input may open a window of gigabytes, which takes minutes to fill.
        service_.scripted_calls.flood_bytes_max = 32U << 20U;
        H2Client client(connect());
        Decoder from(input);
        for (int steps = 0; steps < 40 && from.rest().size() >= 3; ++steps) {
            const auto what = from.fixed<std::uint8_t>();
            const std::uint32_t stream = 1 + (2 * (from.fixed<std::uint8_t>() % 6U));
            const std::size_t size = from.fixed<std::uint8_t>();
            step(client, what, stream, from.bytes(std::min(size, from.rest().size())));
        }
        client.talk();
        stop();
        KVSTORE_ASSERT(service_.scripted_calls.running_count == 0);
        KVSTORE_ASSERT(budget_->measure() == 0);
    }

private:
    void TestBody() override {}

    void step(H2Client& client, std::uint8_t what, std::uint32_t stream, ByteView bytes) {
        constexpr std::array kPaths{"/now", "/echo", "/sum", "/flood", "/deaf", "/stuck", "/no"};
        constexpr std::array kNames{"x-say", "grpc-timeout", "grpc-encoding", "content-type"};
        constexpr std::array kPlainPaths{"/", "/feed?", "/flood?"};
        const std::size_t choice = what / 12U;
        const char* const path = kPaths[choice % kPaths.size()];
        switch (what % 12U) {
            case 0: client.begin(call_headers(path, {{"grpc-encoding", "gzip"}})); break;
            case 1:
                client.begin(
                    call_headers(path, {{kNames[stream / 2 % kNames.size()], Bytes(bytes)}}));
                break;
            case 2:
                client.begin({{":method", "PUT"},
                              {":scheme", "http"},
                              {":path", kPlainPaths[choice % kPlainPaths.size()] + Bytes(bytes)},
                              {"host", "n1"}});
                break;
            case 3: client.write(stream, bytes); break;
            case 4: client.write(stream, message(Bytes(bytes.size() * 1000, 'x'))); break;
            case 5: client.write(stream, message(internal::gzip(bytes), 1)); break;
            case 6: client.end(stream); break;
            case 7: client.reset(stream); break;
            case 8:
                client.open_window(stream, static_cast<std::uint32_t>(bytes.size() * 1000));
                break;
            case 9:
                client.send_raw(frame(static_cast<Frame>(choice % 10),
                                      kEndHeaders,
                                      stream - (choice / 10 % 2),
                                      bytes));
                break;
            case 10: world_.run_for(std::chrono::seconds(choice * choice)); break;
            default: client.talk(); break;
        }
    }
};

}  // namespace
}  // namespace kvstore::http::testing

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    kvstore::http::testing::Fuzzed().play({reinterpret_cast<const char*>(data), size});
    return 0;
}
