#include "rdb/internal/value_reader.h"

#include <cmath>
#include <limits>
#include <string_view>
#include <utility>

#include "base/text/ascii.h"

namespace kvstore::rdb {
namespace {

// The kinds of a part in Encoding::kQuicklist2.
constexpr std::uint64_t kPlainPart = 1;
constexpr std::uint64_t kPackedPart = 2;

constexpr std::int64_t kValkeyNoExpiry = -1;

std::optional<double> read_text_score(Input& input) {
    constexpr double kInfinity = std::numeric_limits<double>::infinity();
    switch (const auto size = input.fixed<std::uint8_t>()) {
        case 253: return std::nullopt;  // NaN
        case 254: return kInfinity;
        case 255: return -kInfinity;
        default: return parse_whole<double>(input.bytes(size));
    }
}

}  // namespace

void ValueReader::start(Input& input, const Layout& layout) {
    input_ = &input;
    layout_ = layout;
    if (layout.type == Type::kStream) {
        stream_.start(input, layout.encoding);
        return;
    }
    packed_ = Packed();
    if (layout.encoding == Encoding::kExpiringHash ||
        layout.encoding == Encoding::kExpiringListpack) {
        earliest_expiry_ms_ = input.fixed<std::uint64_t>();
    }
    parts_left_ = layout.has_part_count ? input.length() : 1;
}

const Item* ValueReader::next() {
    if (layout_.type == Type::kStream) {
        return stream_.next(item_) ? &item_ : nullptr;
    }
    bool has_item = false;
    while (input_->ok() && !has_item) {
        if (packed_.remaining() > 0) {
            item_ = read_packed();
            has_item = true;
        } else if (parts_left_ > 0) {
            --parts_left_;
            has_item = read_part();
        } else {
            return nullptr;
        }
    }
    return input_->ok() ? &item_ : nullptr;
}

void ValueReader::skip(Input& input, const Layout& layout) {
    input.set_skipping(/*is_skipping=*/true);
    start(input, layout);
    while (next() != nullptr) {
    }
    input.set_skipping(/*is_skipping=*/false);
}

// Returns: whether the part was a single element, which is now in `item_`.
bool ValueReader::read_part() {
    part_offset_ = input_->offset();
    if (layout_.type == Type::kUnsupported) {
        read_unsupported();
        return false;
    }
    bool is_plain = layout_.packing == Packing::kNone;
    if (layout_.encoding == Encoding::kQuicklist2) {
        const std::uint64_t kind = input_->length();
        is_plain = kind == kPlainPart;
        if (!is_plain && kind != kPackedPart) {
            fail_in_part("invalid kind of list block");
        }
    }
    if (is_plain) {
        item_ = read_plain();
        return true;
    }
    input_->string(packed_bytes_);
    if (input_->ok() && !input_->is_skipping()) {
        const std::optional<Packed> packed = Packed::open(layout_.packing, packed_bytes_);
        if (packed && packed->remaining() % packed_elements_per_item() == 0) {
            packed_ = *packed;
        } else {
            fail_in_part("invalid " + std::string(packing_name(layout_.packing)));
        }
    }
    return false;
}

Element ValueReader::read_plain() {
    Element element;
    const Encoding encoding = layout_.encoding;
    if (encoding == Encoding::kExpiringHash || encoding == Encoding::kPrereleaseExpiringHash) {
        element.expires_at_ms = checked_expiry(input_->length());
    }
    if (layout_.type != Type::kString && layout_.type != Type::kList) {
        element.name = input_->string(name_);
    }
    if (layout_.type == Type::kSortedSet) {
        element.score = checked_score(encoding == Encoding::kSortedSet ? input_->fixed<double>()
                                                                       : read_text_score(*input_));
    } else if (layout_.type != Type::kSet) {
        element.value = input_->string(value_);
    }
    if (encoding == Encoding::kValkeyExpiringHash) {
        const auto at_ms = input_->fixed<std::int64_t>();
        if (at_ms >= 0) {
            element.expires_at_ms = at_ms;
        } else if (at_ms != kValkeyNoExpiry) {
            fail_in_part("invalid expiry time of a field");
        }
    }
    return element;
}

Element ValueReader::read_packed() {
    Element element;
    if (layout_.type != Type::kList) {
        element.name = packed_.next_text(name_);
    }
    if (layout_.type == Type::kSortedSet) {
        element.score = checked_score(parse_whole<double>(packed_.next_text(value_)));
    } else if (layout_.type != Type::kSet) {
        element.value = packed_.next_text(value_);
    }
    if (packed_elements_per_item() == 3) {
        const std::int64_t stored = packed_.next_integer().value_or(-1);
        element.expires_at_ms = checked_expiry(static_cast<std::uint64_t>(stored));
    }
    return element;
}

std::size_t ValueReader::packed_elements_per_item() const {
    if (layout_.encoding == Encoding::kExpiringListpack ||
        layout_.encoding == Encoding::kPrereleaseExpiringListpack) {
        return 3;
    }
    return layout_.type == Type::kHash || layout_.type == Type::kSortedSet ? 2 : 1;
}

double ValueReader::checked_score(std::optional<double> score) {
    if (!score || std::isnan(*score)) {
        fail_in_part("a score is not a number");
        return 0;
    }
    return *score;
}

// 0 means no expiry. Encoding::kExpiringHash counts from the earliest time, which it stores as 1.
std::optional<std::int64_t> ValueReader::checked_expiry(std::uint64_t stored) {
    if (stored == 0) {
        return std::nullopt;
    }
    const std::uint64_t base =
        layout_.encoding == Encoding::kExpiringHash ? earliest_expiry_ms_ : 1;
    if (base > kFieldExpiryMax || stored - 1 > kFieldExpiryMax - base) {
        fail_in_part("invalid expiry time of a field");
        return std::nullopt;
    }
    return static_cast<std::int64_t>(base + stored - 1);
}

void ValueReader::read_unsupported() {
    std::string what = "arrays of Redis 8.8 are not supported";
    if (layout_.encoding == Encoding::kArray) {
        if (input_->is_skipping()) {
            skip_array();
            return;
        }
    } else {
        what = "the module type '" + read_module_name(*input_) + "' is not supported";
        // Only its module can find the end of a value in the prerelease format.
        if (input_->is_skipping() && layout_.encoding == Encoding::kModule) {
            skip_module_data(*input_);
            return;
        }
    }
    what += "; delete the key in the source, or convert it to a core type";
    input_->fail(Status(Code::kUnimplemented, std::move(what)), part_offset_);
}

void ValueReader::skip_array() {
    std::uint64_t count = input_->length();
    if (input_->length() != 0) {
        input_->length();  // the position of the next insert
    }
    for (; count > 0 && input_->ok(); --count) {
        input_->length();  // the index
        switch (input_->length()) {
            case 0:
            case 3: input_->skip_string(); break;
            case 1:
            case 2: input_->skip(sizeof(std::uint64_t)); break;
            default: input_->fail_as_corrupt("invalid element of an array");
        }
    }
}

void ValueReader::fail_in_part(std::string what) {
    input_->fail(Status(Code::kCorruption, std::move(what)), part_offset_);
}

// The id has nine characters of 6 bits, and then a version of 10 bits.
std::string read_module_name(Input& input) {
    constexpr std::string_view kAlphabet =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    const std::uint64_t id = input.length();
    std::string name;
    for (unsigned shift = 58; shift >= 10; shift -= 6) {
        name += kAlphabet[(id >> shift) & 0x3fU];
    }
    return name;
}

void skip_module_data(Input& input) {
    while (const std::uint64_t tag = input.length()) {
        switch (tag) {
            case 1:
            case 2: input.length(); break;
            case 3: input.skip(sizeof(float)); break;
            case 4: input.skip(sizeof(double)); break;
            case 5: input.skip_string(); break;
            default: input.fail_as_corrupt("invalid data of a module");
        }
    }
}

}  // namespace kvstore::rdb
