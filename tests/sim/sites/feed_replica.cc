#include "sim/sites/feed_replica.h"

#include <algorithm>

#include <boost/json/serialize.hpp>

#include "base/parse.h"

namespace kvstore::storm {
namespace {

std::string member_text(const boost::json::object& object, std::string_view name) {
    const boost::json::value* const member = object.if_contains(name);
    return member != nullptr && member->is_string() ? std::string(member->get_string()) : "";
}

std::size_t member_number(const boost::json::object& object, std::string_view name) {
    const boost::json::value* const member = object.if_contains(name);
    return member != nullptr ? member->to_number<std::size_t>() : 0;
}

std::string element_name(const boost::json::object& item) {
    const std::string id = member_text(item, "id");
    if (id.empty()) {
        return member_text(item, "name");
    }
    const std::size_t dash = id.find('-');
    return std::string(20 - dash, '0') + id.substr(0, dash) +
           std::string(21 - (id.size() - dash), '0') + id.substr(dash);
}

// A field's deadline is left out, since only feeds give it as a date.
std::string element_content(const boost::json::object& item) {
    const boost::json::value* const fields = item.if_contains("fields");
    return member_text(item, "value") + member_text(item, "score") +
           (item.contains("ttl_seconds") ? " with a TTL" : "") +
           (fields != nullptr ? boost::json::serialize(*fields) : "");
}

}  // namespace

bool FeedReplica::Collection::apply(const boost::json::object& change) {
    const std::string op = member_text(change, "op");
    std::size_t index = member_number(change, "index");
    const std::size_t count = member_number(change, "count");
    if (index + count > list.size()) {
        return false;
    }
    const auto at = [this](std::size_t position) {
        return list.begin() + static_cast<std::ptrdiff_t>(position);
    };
    if (op == "remove_range") {
        list.erase(at(index), at(index + count));
    } else if (op == "trim") {
        named.erase(named.begin(), named.upper_bound(element_name(change)));
    }
    const boost::json::value* const items = change.if_contains("items");
    for (const boost::json::value& each :
         items != nullptr ? items->as_array() : boost::json::array()) {
        const boost::json::object& item = each.as_object();
        if (op == "remove") {
            named.erase(element_name(item));
        } else if (op == "insert") {
            list.insert(at(index++), element_content(item));
        } else if (type == "list" && index < list.size()) {
            list[index++] = element_content(item);
        } else if (type == "list") {
            return false;
        } else if (type != "stream" || item.contains("fields")) {
            named[element_name(item)] = element_content(item);
        }
    }
    return true;
}

std::string FeedReplica::apply(const boost::json::object& event) {
    const std::string key = member_text(event, "key");
    const std::pair<std::uint64_t, std::uint64_t> order(
        parse_uint64(member_text(event, "version")).value_or(0), member_number(event, "part"));
    if (key.empty() || order <= newest_[key]) {
        return {};
    }
    newest_[key] = order;
    const std::string type = member_text(event, "type");
    if (type != "put" && type != "copy") {
        collections_.erase(key);
        return {};
    }
    Collection& collection = collections_[key];
    if (!event.contains("changes")) {
        collection = {};
        return {};
    }
    for (const boost::json::value& change : event.at("changes").as_array()) {
        if (member_text(change.as_object(), "op") == "reset") {
            collection = {.type = member_text(event, "value_type"), .list = {}, .named = {}};
        } else if (collection.type.empty() || !collection.apply(change.as_object())) {
            return "a change does not fit " + key + ": " + boost::json::serialize(event);
        }
    }
    return {};
}

std::vector<std::string> FeedReplica::keys() const {
    std::vector<std::string> keys;
    keys.reserve(collections_.size());
    for (const auto& [key, collection] : collections_) {
        keys.push_back(key);
    }
    return keys;
}

bool FeedReplica::has_elements(const std::string& key,
                               const std::string& type,
                               const boost::json::array& items) const {
    Collection stored{.type = type, .list = {}, .named = {}};
    const auto found = collections_.find(key);
    return stored.apply({{"op", type == "list" ? "insert" : "put"}, {"items", items}}) &&
           found != collections_.end() && found->second == stored;
}

}  // namespace kvstore::storm
