#pragma once

#include <algorithm>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "requests.h"
#include "text.h"

namespace kvstore::detail {

// The server's tokens that together cover all that a session has seen. Each call
// merges those that it carries, so their number is bounded by the calls under way.
//
// Runs on  Any thread.
class Session {
public:
    explicit Session(std::string_view text) {
        for (const std::string_view token : split(text, ',')) {
            replace({}, std::string(token));
        }
    }

    void fill(Header& header) const {
        constexpr std::ptrdiff_t kTokensMax = 32;
        const std::lock_guard lock(mutex_);
        header.sessions.assign(tokens_.begin(),
                               tokens_.begin() + std::min(std::ssize(tokens_), kTokensMax));
        if (std::ssize(tokens_) > kTokensMax && header.consistency != Consistency::kAll) {
            header.consistency = Consistency::kLinearizable;
            header.max_staleness = {};
        }
    }

    void replace(std::span<const std::string> carried, const std::string& token) {
        if (token.empty()) {
            return;
        }
        const std::lock_guard lock(mutex_);
        std::erase_if(tokens_, [&](const std::string& held) {
            return held == token || std::ranges::count(carried, held) > 0;
        });
        tokens_.push_back(token);
    }

    [[nodiscard]] std::string text() const {
        const std::lock_guard lock(mutex_);
        std::string text;
        for (const std::string& token : tokens_) {
            text.append(text.empty() ? "" : ",").append(token);
        }
        return text;
    }

private:
    mutable std::mutex mutex_;
    std::vector<std::string> tokens_;
};

}  // namespace kvstore::detail
