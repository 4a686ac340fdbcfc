#include "frontend/rest/internal/body_outline.h"

#include <cstdint>
#include <utility>

#include <boost/json/basic_parser_impl.hpp>

#include "base/text_encoding.h"
#include "frontend/rest/internal/answer.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

// The handler that json::basic_parser calls. A result of false stops the parser.
class OutlineEvents {
public:
    using Error = boost::system::error_code;
    using Text = json::string_view;

    // NOLINTBEGIN(readability-identifier-naming): Boost.JSON requires these names
    static constexpr std::size_t max_object_size = SIZE_MAX;
    static constexpr std::size_t max_array_size = SIZE_MAX;
    static constexpr std::size_t max_key_size = SIZE_MAX;
    static constexpr std::size_t max_string_size = SIZE_MAX;
    // NOLINTEND(readability-identifier-naming)

    OutlineEvents(OutlineReader& reader, std::size_t items_max)
        : reader_(reader), items_max_(items_max), values_left_(json_values_max(items_max)) {}

    [[nodiscard]] const Status& status() const { return status_; }

    bool on_object_begin(Error& error) {
        ++depth_;
        return count_value(error);
    }
    bool on_object_end(std::size_t /*size*/, Error& error) {
        const GivenNames* const names = open_object();
        --depth_;
        if (names == &item_) {
            status_ = reader_.on_item(body_.back().name, item_);
            item_.clear();
        } else if (names == &body_) {
            status_ = reader_.on_body(body_);
        }
        return may_continue(error);
    }
    bool on_array_begin(Error& error) {
        is_in_list_ = is_in_list_ || (depth_ == 1 && !body_.empty());
        ++depth_;
        return count_value(error);
    }
    bool on_array_end(std::size_t /*size*/, Error& /*error*/) {
        is_in_list_ = --depth_ > 1 && is_in_list_;
        return true;
    }
    bool on_key_part(Text part, std::size_t /*size*/, Error& /*error*/) {
        if (GivenNames* const names = open_object()) {
            if (!std::exchange(has_key_begun_, true)) {
                names->emplace_back();
            }
            names->back().name.append(part.data(), part.size());
        }
        return true;
    }
    bool on_key(Text part, std::size_t size, Error& error) {
        on_key_part(part, size, error);
        has_key_begun_ = false;
        return true;
    }
    bool on_string_part(Text part, std::size_t /*size*/, Error& /*error*/) {
        if (GivenName* const member = open_member();
            member != nullptr && member->name == "keyspace") {
            member->keyspace.append(part.data(), part.size());
        }
        return true;
    }
    bool on_string(Text part, std::size_t size, Error& error) {
        return size == 0 ? on_null(error) : on_string_part(part, size, error) && count_value(error);
    }
    bool on_null(Error& error) {
        if (GivenName* const member = open_member()) {
            member->is_blank = true;
        }
        return count_value(error);
    }
    bool on_int64(std::int64_t /*value*/, Text /*text*/, Error& error) {
        return count_value(error);
    }
    bool on_uint64(std::uint64_t /*value*/, Text /*text*/, Error& error) {
        return count_value(error);
    }
    bool on_double(double /*value*/, Text /*text*/, Error& error) { return count_value(error); }
    bool on_bool(bool /*value*/, Error& error) { return count_value(error); }
    static bool on_number_part(Text /*part*/, Error& /*error*/) { return true; }
    static bool on_comment_part(Text /*part*/, Error& /*error*/) { return true; }
    static bool on_comment(Text /*part*/, Error& /*error*/) { return true; }
    static bool on_document_begin(Error& /*error*/) { return true; }
    static bool on_document_end(Error& /*error*/) { return true; }

private:
    // Returns: null at a depth whose names are not listed.
    GivenNames* open_object() {
        constexpr std::size_t kItemDepth = 3;
        if (depth_ == 1) {
            return &body_;
        }
        return depth_ == kItemDepth && is_in_list_ ? &item_ : nullptr;
    }
    GivenName* open_member() {
        GivenNames* const names = open_object();
        return names != nullptr && !names->empty() ? &names->back() : nullptr;
    }
    bool count_value(Error& error) {
        if (values_left_-- == 0) {
            status_ = too_many_json_values(items_max_);
        }
        return may_continue(error);
    }
    bool may_continue(Error& error) const {
        if (!status_.ok()) {
            error = json::error::syntax;
        }
        return status_.ok();
    }

    OutlineReader& reader_;
    const std::size_t items_max_;
    std::size_t values_left_;
    std::size_t depth_ = 0;    // of objects and arrays
    bool is_in_list_ = false;  // an array that is a member of the body is open
    bool has_key_begun_ = false;
    GivenNames body_;
    GivenNames item_;
    Status status_;
};

}  // namespace

Result<bool> read_outline(ByteView body, std::size_t items_max, OutlineReader& reader) {
    body.remove_prefix(look_at_start(body).mark_size);
    json::parse_options options;
    options.max_depth = kJsonDepthMax;
    json::basic_parser<OutlineEvents> parser(options, reader, items_max);
    boost::system::error_code error;
    const std::size_t used = parser.write_some(/*more=*/false, body.data(), body.size(), error);
    KVSTORE_TRY_OK(parser.handler().status());
    return !error && used == body.size();
}

}  // namespace kvstore::rest
