// Collections that are rebuilt from the events of a feed of element changes.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

namespace kvstore::storm {

// Keys and elements must be text.
class FeedReplica {
public:
    // Skips a repeat. Returns: what is wrong with the event, or "".
    [[nodiscard]] std::string apply(const boost::json::object& event);

    // Strings have no elements.
    [[nodiscard]] std::vector<std::string> keys() const;
    // Whether the key has the elements of this response of GET /v1/elements.
    [[nodiscard]] bool has_elements(const std::string& key,
                                    const std::string& type,
                                    const boost::json::array& items) const;

private:
    struct Collection {
        std::string type;
        std::vector<std::string> list;
        std::map<std::string, std::string> named;  // by name, or by an id that sorts as text

        // Returns: false if the change does not fit.
        [[nodiscard]] bool apply(const boost::json::object& change);
        friend bool operator==(const Collection&, const Collection&) = default;
    };

    std::map<std::string, Collection> collections_;
    std::map<std::string, std::pair<std::uint64_t, std::uint64_t>> newest_;  // version and part
};

}  // namespace kvstore::storm
