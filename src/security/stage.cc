#include "security/stage.h"

#include "base/coding.h"

namespace kvstore::security {

std::string_view stage_name(Stage stage) {
    switch (stage) {
        case Stage::kOpen: return "open";
        case Stage::kEnabled: return "enabled";
        case Stage::kRequired: break;
    }
    return "required";
}

Bytes encode_stage(const StageRecord& record) {
    Bytes stored;
    put_varint(stored, 1);
    put_varint(stored, static_cast<std::uint64_t>(record.stage));
    put_varint(stored, record.try_expires_at_ms);
    return stored;
}

Result<StageRecord> decode_stage(ByteView stored) {
    Decoder decoder(stored);
    const std::uint64_t layout = decoder.varint();
    const std::uint64_t stage = decoder.varint();
    const std::uint64_t try_expires_at_ms = decoder.varint();
    if (!decoder.at_end() || layout != 1 || stage == 0 ||
        stage > static_cast<std::uint64_t>(Stage::kRequired)) {
        return Status(Code::kCorruption, "the row of the security stage cannot be read");
    }
    return StageRecord{.stage = static_cast<Stage>(stage), .try_expires_at_ms = try_expires_at_ms};
}

}  // namespace kvstore::security
