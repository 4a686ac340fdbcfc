// The texts of the scripts that one core knows, by their SHA-1.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/bytes.h"

namespace kvstore::resp {

// Above its limit it drops the scripts that were not used for the longest time.
class ScriptCache {
public:
    using Text = std::shared_ptr<const Bytes>;

    static constexpr std::size_t kBytesMax = 64U << 20U;

    // Null: it is not known.
    [[nodiscard]] Text find(std::string_view sha) {
        const auto found = index_.find(sha);
        if (found == index_.end()) {
            return nullptr;
        }
        by_use_.splice(by_use_.begin(), by_use_, found->second);
        return found->second->text;
    }

    void add(std::string_view sha, ByteView text) {
        if (find(sha) != nullptr) {
            return;
        }
        by_use_.push_front({.sha = std::string(sha), .text = std::make_shared<const Bytes>(text)});
        index_.emplace(by_use_.front().sha, by_use_.begin());
        bytes_ += kScriptOverheadBytes + text.size();
        for (; bytes_ > kBytesMax; by_use_.pop_back()) {
            bytes_ -= kScriptOverheadBytes + by_use_.back().text->size();
            index_.erase(by_use_.back().sha);
        }
    }

    void clear() {
        index_.clear();
        by_use_.clear();
        bytes_ = 0;
    }

private:
    static constexpr std::size_t kScriptOverheadBytes = 256;

    struct Script {
        std::string sha;
        Text text;
    };

    std::list<Script> by_use_;  // the last used first
    std::unordered_map<std::string_view, std::list<Script>::iterator> index_;
    std::size_t bytes_ = 0;
};

}  // namespace kvstore::resp
