#include "rdb/payload_reader.h"

#include <string>
#include <utility>

#include "base/coding.h"
#include "rdb/internal/checksum.h"
#include "rdb/internal/format.h"
#include "rdb/internal/input.h"
#include "rdb/internal/value_reader.h"

namespace kvstore::rdb {
namespace {

// Returns: the payload without its footer.
Result<ByteView> checked_body(ByteView payload) {
    if (!has_valid_checksum(payload)) {
        return Status(Code::kCorruption, "the payload is truncated, or its checksum is wrong");
    }
    return payload.substr(0, payload.size() - kFooterSize);
}

Status payload_error(const Input& input) {
    return input.status().with_context("offset " + std::to_string(input.error_offset()));
}

}  // namespace

bool has_valid_checksum(ByteView payload) {
    if (payload.size() < kFooterSize) {
        return false;
    }
    const std::size_t size = payload.size() - kChecksumSize;
    return Decoder(payload.substr(size)).fixed<std::uint64_t>() == crc64(payload.substr(0, size));
}

struct PayloadReader::State {
    State(ByteView body, std::size_t string_bytes_max) : input(body, string_bytes_max) {}

    Input input;
    Type type = Type::kUnsupported;
    ValueReader value;
};

PayloadReader::PayloadReader(std::unique_ptr<State> state) : state_(std::move(state)) {}
PayloadReader::PayloadReader(PayloadReader&& other) noexcept = default;
PayloadReader& PayloadReader::operator=(PayloadReader&& other) noexcept = default;
PayloadReader::~PayloadReader() = default;

Result<PayloadReader> PayloadReader::open(ByteView payload, std::size_t string_bytes_max) {
    KVSTORE_TRY(const ByteView body, checked_body(payload));
    const auto version = Decoder(payload.substr(body.size())).fixed<std::uint16_t>();
    auto state = std::make_unique<State>(body, string_bytes_max);
    // An empty body reads as a string here, and fails in next_item().
    const auto code = state->input.fixed<std::uint8_t>();
    const Layout* const layout = find_layout(code, version);
    if (layout == nullptr) {
        return Status(Code::kUnimplemented,
                      "encoding " + std::to_string(code) + " of RDB version " +
                          std::to_string(version) + " is not supported");
    }
    state->type = layout->type;
    state->value.start(state->input, *layout);
    return PayloadReader(std::move(state));
}

Type PayloadReader::type() const {
    return state_->type;
}

Result<const Item*> PayloadReader::next_item() {
    Input& input = state_->input;
    const Item* const item = state_->value.next();
    if (item == nullptr && input.ok() && input.remaining() > 0) {
        input.fail_as_corrupt("unexpected bytes after the value");
    }
    if (!input.ok()) {
        return payload_error(input);
    }
    return item;
}

Result<std::vector<Bytes>> read_libraries(ByteView payload, std::size_t bytes_max) {
    KVSTORE_TRY(const ByteView body, checked_body(payload));
    Input input(body, bytes_max);
    std::vector<Bytes> libraries;
    std::size_t total = 0;
    while (input.ok() && input.remaining() > 0) {
        if (static_cast<Opcode>(input.fixed<std::uint8_t>()) != Opcode::kLibrary) {
            input.fail_as_corrupt("not a function library; use the output of FUNCTION DUMP");
        }
        // The overhead counts too, so that empty libraries cannot use unlimited memory.
        total += input.string(libraries.emplace_back()).size() + sizeof(Bytes);
        if (total > bytes_max) {
            input.fail(
                Status(Code::kTooLarge,
                       "the libraries exceed the limit of " + std::to_string(bytes_max) + " bytes"),
                input.offset());
        }
    }
    if (!input.ok()) {
        return payload_error(input);
    }
    return libraries;
}

}  // namespace kvstore::rdb
