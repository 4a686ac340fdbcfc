// The texts of the scripts that one core knows, by their SHA-1.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace kvstore::redis {

// Above its limit it drops the scripts that were not used for the longest time.
class ScriptCache {
public:
    using Text = std::shared_ptr<const Bytes>;

    static constexpr std::size_t kBytesMax = 64U << 20U;

    // Null: it is not known.
    [[nodiscard]] Text find(std::string_view sha) {
        const auto found = scripts_.find(sha);
        if (found == scripts_.end()) {
            return nullptr;
        }
        found->second.last_use = ++use_count_;
        return found->second.text;
    }

    void add(std::string_view sha, ByteView text) {
        if (find(sha) != nullptr) {
            return;
        }
        scripts_.emplace(sha, Script{std::make_shared<const Bytes>(text), ++use_count_});
        bytes_ += kScriptOverheadBytes + text.size();
        if (bytes_ > kBytesMax) {
            drop_oldest();
        }
    }

    void clear() {
        scripts_.clear();
        bytes_ = 0;
    }
    [[nodiscard]] std::size_t size() const { return scripts_.size(); }

private:
    static constexpr std::size_t kScriptOverheadBytes = 256;

    struct Script {
        Text text;
        std::uint64_t last_use = 0;
    };
    using ByName = std::map<std::string, Script, std::less<>>;

    // Frees an eighth, so that sorting is rare.
    void drop_oldest() {
        std::vector<ByName::iterator> by_use;
        for (auto script = scripts_.begin(); script != scripts_.end(); ++script) {
            by_use.push_back(script);
        }
        std::ranges::sort(by_use, std::greater(), [](auto at) { return at->second.last_use; });
        for (; bytes_ > kBytesMax - (kBytesMax / 8); by_use.pop_back()) {
            bytes_ -= kScriptOverheadBytes + by_use.back()->second.text->size();
            scripts_.erase(by_use.back());
        }
    }

    ByName scripts_;
    std::uint64_t use_count_ = 0;
    std::size_t bytes_ = 0;
};

}  // namespace kvstore::redis
