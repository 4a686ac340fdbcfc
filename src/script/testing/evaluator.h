// An interpreter with a fake server, for tests and fuzz targets.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "base/assert.h"
#include "script/interpreter.h"

namespace kvstore::script::testing {

// Knows GET, SET, DEL and ECHO in lower case. "reply" returns its argument as the whole reply,
// "protocol" returns the RESP version, and "stop" stops the script.
struct FakeHost final : Host {
    bool call(std::span<const ByteView> arguments, int protocol, Bytes& reply) override {
        KVSTORE_ASSERT(!has_stopped && !arguments.empty());
        ++calls;
        const ByteView name = arguments[0];
        const Bytes first(arguments.size() > 1 ? arguments[1] : "");
        if (name == "get" && !values.contains(first)) {
            reply += protocol == 3 ? "_\r\n" : "$-1\r\n";
        } else if (name == "get" || name == "echo") {
            reply += bulk(name == "get" ? values[first] : first);
        } else if (name == "set") {
            values[first] = arguments.back();
            reply += "+OK\r\n";
        } else if (name == "del") {
            reply += values.erase(first) == 1 ? ":1\r\n" : ":0\r\n";
        } else if (name == "reply") {
            reply += first;
        } else if (name == "protocol") {
            reply += ":" + std::to_string(protocol) + "\r\n";
        } else {
            reply += "-ERR Unknown Redis command called from script\r\n";
        }
        has_stopped = name == "stop";
        return !has_stopped;
    }

    bool keep_running(std::uint64_t more_steps) override {
        KVSTORE_ASSERT(!has_stopped);
        lowest_frame =
            std::min(lowest_frame, reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0)));
        steps += more_steps;
        ++reports;
        has_stopped = steps > steps_max;
        return !has_stopped;
    }

    Result<bool> may_call(std::span<const ByteView> arguments) override {
        if (arguments[0] != "get" && arguments[0] != "set") {
            return Status(Code::kNotFound, "unknown command");
        }
        return arguments[0] == "get";
    }

    double read_seconds() override { return 0.25; }

    void log(int level, ByteView text) override {
        logged += std::to_string(level) + ":" + Bytes(text) + ";";
    }

    static Bytes bulk(ByteView bytes) {
        return "$" + std::to_string(bytes.size()) + "\r\n" + Bytes(bytes) + "\r\n";
    }

    std::uint64_t steps_max = 100'000'000;
    std::map<Bytes, Bytes> values;
    std::string logged;

    // Of the last run.
    std::uint64_t steps = 0;
    std::uint64_t reports = 0;
    std::uint64_t calls = 0;
    std::uintptr_t lowest_frame = UINTPTR_MAX;
    bool has_stopped = false;
};

inline constexpr ByteView kStoppedText = "stopped";
inline constexpr ByteView kOutOfMemoryText = "out of memory";
inline constexpr ByteView kTooLargeText = "reply too large";
inline constexpr ByteView kCollidingText = "colliding keys";

struct Evaluator {
    explicit Evaluator(std::size_t memory_bytes_max = 16U << 20U) : interpreter(memory_bytes_max) {}

    // Returns: the reply that a client would get, or one of the texts above.
    Bytes eval(ByteView text, const std::vector<ByteView>& arguments = {}) {
        const std::string sha = sha1_hex(text);
        const Result<Flags> flags = interpreter.load(sha, text);
        if (!flags.ok()) {
            return "-ERR " + Bytes(flags.status().message()) + "\r\n";
        }
        return run(sha, {}, arguments);
    }

    Result<Library> describe(ByteView text) {
        reset_host();
        return interpreter.describe_library(text, host);
    }

    // As eval(), for a function of a library.
    Bytes fcall(ByteView text,
                std::string_view function,
                const std::vector<ByteView>& arguments = {}) {
        const std::string id = "library " + sha1_hex(text);
        const Status loaded = interpreter.load_library(id, text, /*watchdog=*/nullptr);
        return loaded.ok() ? run(id, function, arguments)
                           : "-ERR " + Bytes(loaded.message()) + "\r\n";
    }

    void reset_host() {
        host.steps = host.reports = host.calls = 0;
        host.lowest_frame = UINTPTR_MAX;
        host.has_stopped = false;
    }

    Bytes run(std::string_view sha,
              std::string_view function,
              const std::vector<ByteView>& arguments) {
        reset_host();
        Invocation complete = invocation;
        complete.sha = sha;
        complete.function = function;
        complete.arguments = arguments;
        constexpr ByteView kEarlierReply = "+earlier\r\n";
        Bytes reply(kEarlierReply);
        const End end = interpreter.run(complete, host, reply);
        KVSTORE_ASSERT(reply.starts_with(kEarlierReply));
        KVSTORE_ASSERT((end == End::kReplied) == (reply.size() > kEarlierReply.size()));
        KVSTORE_ASSERT((end == End::kStopped) == host.has_stopped);
        if (end == End::kReplied) {
            return reply.substr(kEarlierReply.size());
        }
        if (end == End::kStopped || end == End::kCollidingKeys) {
            return Bytes(end == End::kStopped ? kStoppedText : kCollidingText);
        }
        return Bytes(end == End::kOutOfMemory ? kOutOfMemoryText : kTooLargeText);
    }

    Interpreter interpreter;
    FakeHost host;
    Invocation invocation;  // without its name and arguments
};

// Removes one RESP2 or RESP3 value from `rest`. Returns: false if it is not well formed.
inline bool take_value(ByteView& rest) {
    for (std::int64_t missing = 1; missing > 0; --missing) {
        const std::size_t end = rest.find_first_of("\r\n");
        if (end == 0 || end == ByteView::npos || rest.substr(end, 2) != "\r\n") {
            return false;
        }
        const char type = rest[0];
        const bool has_size = ByteView("$=*~%").contains(type);
        const std::int64_t size = has_size ? std::stoll(Bytes(rest.substr(1, end - 1))) : -1;
        rest.remove_prefix(end + 2);
        if ((type == '$' || type == '=') && size >= 0) {
            const auto bytes = static_cast<std::size_t>(size);
            if (bytes > rest.size() || rest.substr(bytes, 2) != "\r\n") {
                return false;
            }
            rest.remove_prefix(bytes + 2);
        } else if (size > 0) {
            missing += type == '%' ? 2 * size : size;
        }
    }
    return true;
}

// Whether Evaluator::eval() returned exactly one value, or none for a reason.
inline bool is_well_formed(ByteView result) {
    return result == kStoppedText || result == kOutOfMemoryText || result == kTooLargeText ||
           result == kCollidingText || (take_value(result) && result.empty());
}

inline ByteView fuzz_input(const std::uint8_t* data, std::size_t size) {
    return {reinterpret_cast<const char*>(data), size};
}

}  // namespace kvstore::script::testing
