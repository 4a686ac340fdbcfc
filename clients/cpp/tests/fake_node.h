// A gRPC server on loopback that answers from a script.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "link.h"

namespace kvstore::test {

struct Answer {
    enum class Then : std::uint8_t { kEnd, kStayOpen, kCut, kFreeze };

    std::vector<std::string> replies{};  // in text format
    Bytes raw{};                         // is sent behind them as it is
    std::string error{};                 // a kvstore.v1.Error in text format
    int status = 0;
    Then then = Then::kEnd;
};

inline Answer reply(const std::string& text = "") {
    return {.replies = {text}};
}
inline Answer streamed(std::vector<std::string> texts) {
    return {.replies = std::move(texts), .then = Answer::Then::kStayOpen};
}
inline Answer silence() {
    return streamed({});
}
inline Answer cut_off() {
    return {.then = Answer::Then::kCut};
}
inline Answer refusal(const std::string& reason, const std::string& more = "") {
    return {.error = "effect: EFFECT_NONE reason: REASON_" + reason + ' ' + more, .status = 2};
}

struct Seen {
    std::string text;
    std::string authorization;

    [[nodiscard]] std::string request_id() const;
};

class FakeNode {
public:
    FakeNode();
    ~FakeNode();

    // Each message of the method gets the next answer. The last answer repeats.
    void on(const std::string& method, std::vector<Answer> answers);
    [[nodiscard]] std::vector<Seen> seen(const std::string& method) const;
    [[nodiscard]] const std::string& address() const { return address_; }
    [[nodiscard]] Client client(const detail::Limits& limits = {},
                                Options options = {.endpoints = {},
                                                   .timeout = Milliseconds(30000)}) const;

    std::atomic<int> connections = 0;  // ever
    std::atomic<int> open_connections = 0;
    std::atomic<int> open_streams = 0;
    std::atomic<std::size_t> sent_bytes = 0;

private:
    class Peer;
    Answer answer(const std::string& method, Seen seen);

    mutable std::mutex mutex_;
    std::map<std::string, std::vector<Answer>> scripts_;
    std::map<std::string, std::vector<Seen>> seen_;
    int listener_;
    std::string address_;
    std::thread acceptor_;
};

// Polls for up to 30 seconds.
bool eventually(const std::function<bool()>& holds);

inline bool contains(std::string_view text, std::string_view part) {
    return text.contains(part);
}

// "ok", or the name of the error.
template <class T>
std::string verdict(const Result<T>& result) {
    return result.ok() ? "ok" : std::string(name_of(result.error().code));
}

}  // namespace kvstore::test
