#include "rdb/file_reader.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/text/ascii.h"
#include "rdb/internal/checksum.h"
#include "rdb/internal/file_header.h"
#include "rdb/internal/format.h"
#include "rdb/internal/input.h"
#include "rdb/internal/value_reader.h"

namespace kvstore::rdb {
namespace {

bool has_key_attributes(const Record& record) {
    return record.expires_at_ms || record.idle_seconds || record.frequency ||
           record.has_module_metadata;
}

}  // namespace

std::string quoted_key(ByteView key) {
    constexpr std::size_t kShownKeyBytesMax = 200;
    std::string text = "\"";
    for (const char letter : key.substr(0, kShownKeyBytesMax)) {
        const auto byte = static_cast<unsigned char>(letter);
        if (byte < ' ' || byte > '~') {
            text += "\\x" + hex_text({&letter, 1});
        } else if (letter == '"' || letter == '\\') {
            text += {'\\', letter};
        } else {
            text += letter;
        }
    }
    return text + (key.size() > kShownKeyBytesMax ? "\"..." : "\"");
}

class FileReader::State {
public:
    State(File& file, const FileOptions& options)
        : file_(file), input_(file_, options.string_bytes_max, options.read_ahead_bytes) {}

    Status start(Position position);
    Result<Record> next_record();
    Result<const Item*> next_item();

private:
    // The progress within the current key's value.
    enum class Stage : std::uint8_t { kNoKey, kUnread, kStarted, kRead };

    void leave_value();
    bool read_opcode(Record& record);
    void read_key(std::uint8_t code, Record& record);
    void read_auxiliary(Record& record);
    void read_key_metadata(Record& record);
    void read_end();
    void skip_lengths(std::size_t count);
    void refuse(Code code, std::string why) {
        input_.fail(Status(code, std::move(why)), opcode_offset_);
    }
    [[nodiscard]] Status error() const;

    ChecksummedFile file_;
    Input input_;
    std::uint16_t version_ = 0;
    std::uint64_t database_ = 0;
    std::uint64_t opcode_offset_ = 0;
    std::optional<Record> end_;
    Bytes name_;
    Bytes text_;

    // The current key, or the previous one at Stage::kNoKey.
    Bytes key_;
    std::optional<std::uint64_t> key_database_;  // nullopt before the first key
    Stage stage_ = Stage::kNoKey;
    const Layout* layout_ = nullptr;
    std::uint64_t value_offset_ = 0;
    ValueReader value_;
};

Status FileReader::State::start(Position position) {
    const ByteView header = input_.peek(kFileHeaderSize);
    if (!input_.ok()) {
        return error();
    }
    KVSTORE_TRY(version_, parse_file_header(header));
    if (position.offset != 0 &&
        (position.offset < kFileHeaderSize || position.offset >= file_.size())) {
        return {Code::kInvalidArgument,
                "cannot resume at offset " + std::to_string(position.offset) + " of a file of " +
                    std::to_string(file_.size()) + " bytes; use the same file as before"};
    }
    input_.seek(std::max(position.offset, kFileHeaderSize));
    database_ = position.database;
    return {};
}

Result<Record> FileReader::State::next_record() {
    if (end_) {
        return *end_;
    }
    leave_value();
    Record record{.position = {.offset = input_.offset(), .database = database_}};
    while (input_.ok() && !read_opcode(record)) {
    }
    if (input_.ok() && record.kind != Record::Kind::kKey && has_key_attributes(record)) {
        refuse(Code::kCorruption, "an expiry time or other attribute is not followed by a key");
    }
    if (!input_.ok()) {
        return error();
    }
    if (record.kind == Record::Kind::kEnd) {
        end_ = record;
    }
    return record;
}

void FileReader::State::leave_value() {
    if (stage_ == Stage::kStarted && (input_.status().code() == Code::kUnimplemented ||
                                      input_.status().code() == Code::kTooLarge)) {
        input_.clear_error();
    }
    if (input_.ok() && (stage_ == Stage::kUnread || stage_ == Stage::kStarted)) {
        stage_ = Stage::kRead;  // a failure of the skip is final
        input_.seek(value_offset_);
        value_.skip(input_, *layout_);
    }
    if (input_.ok()) {
        stage_ = Stage::kNoKey;
    }
}

// Returns: whether `record` is complete.
bool FileReader::State::read_opcode(Record& record) {
    opcode_offset_ = input_.offset();
    const auto code = input_.fixed<std::uint8_t>();
    switch (static_cast<Opcode>(code)) {
        case Opcode::kDatabase: database_ = input_.length(); return false;
        case Opcode::kTableSizes: skip_lengths(2); return false;
        case Opcode::kSlotInfo: skip_lengths(3); return false;
        case Opcode::kExpiryMs: record.expires_at_ms = input_.fixed<std::int64_t>(); return false;
        case Opcode::kExpirySeconds:
            record.expires_at_ms = std::int64_t{input_.fixed<std::int32_t>()} * 1000;
            return false;
        case Opcode::kIdle: record.idle_seconds = input_.length(); return false;
        case Opcode::kFrequency: record.frequency = input_.fixed<std::uint8_t>(); return false;
        case Opcode::kKeyMetadata: read_key_metadata(record); return false;
        case Opcode::kAuxiliary: read_auxiliary(record); return true;
        case Opcode::kLibrary:
            record.kind = Record::Kind::kLibrary;
            record.text = input_.string(text_);
            return true;
        case Opcode::kPrereleaseFunction:
            refuse(Code::kUnimplemented,
                   "functions of a release candidate of Redis 7.0 are not supported; load the "
                   "file into Redis 7.0 and save it again");
            return true;
        case Opcode::kModuleData:
            record.kind = Record::Kind::kModuleData;
            name_ = read_module_name(input_);
            record.name = name_;
            skip_module_data(input_);
            return true;
        case Opcode::kEnd: read_end(); return true;
    }
    read_key(code, record);
    return true;
}

void FileReader::State::read_key(std::uint8_t code, Record& record) {
    layout_ = find_layout(code, version_);
    // The previous key is kept for the message until this one is whole.
    input_.string(name_);
    if (!input_.ok()) {
        return;
    }
    key_.swap(name_);
    key_database_ = database_;
    stage_ = Stage::kUnread;
    if (layout_ == nullptr) {
        refuse(Code::kCorruption, "unknown encoding " + std::to_string(code));
        return;
    }
    value_offset_ = input_.offset();
    record.kind = Record::Kind::kKey;
    record.name = key_;
    record.database = database_;
    record.type = layout_->type;
}

void FileReader::State::read_auxiliary(Record& record) {
    record.kind = Record::Kind::kAuxiliary;
    record.name = input_.string(name_);
    record.text = input_.string(text_);
    if ((record.name == "aof-base" || record.name == "aof-preamble") && record.text == "1") {
        refuse(Code::kInvalidArgument,
               "the file belongs to an append-only log (AOF), and its snapshot lacks the later "
               "writes; " +
                   std::string(kAppendOnlyAdvice));
    }
}

void FileReader::State::read_key_metadata(Record& record) {
    if (version_ >= kVersionValkey9) {
        refuse(Code::kUnimplemented,
               "Valkey saved the file during a slot migration, so some slots are incomplete; "
               "finish or cancel the migration, and save again");
        return;
    }
    record.has_module_metadata = true;
    for (std::uint64_t left = input_.length(); left > 0 && input_.ok(); --left) {
        input_.skip(sizeof(std::uint32_t));  // the name of its class
        skip_module_data(input_);
    }
}

void FileReader::State::read_end() {
    // Redis writes 0 with `rdbchecksum no`.
    const std::uint64_t stored =
        version_ >= kVersionWithChecksum ? input_.fixed<std::uint64_t>() : 0;
    if (!input_.ok()) {
        return;
    }
    if (input_.remaining() > 0) {
        input_.fail_as_corrupt(std::to_string(input_.remaining()) + " bytes follow the end marker");
    } else if (stored != 0 && stored != file_.checksum()) {
        refuse(Code::kCorruption, "the checksum of the whole file is wrong");
    }
}

void FileReader::State::skip_lengths(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
        input_.length();
    }
}

Result<const Item*> FileReader::State::next_item() {
    KVSTORE_ASSERT(stage_ != Stage::kNoKey);
    const Item* item = nullptr;
    if (input_.ok() && stage_ != Stage::kRead) {
        if (stage_ == Stage::kUnread) {
            stage_ = Stage::kStarted;
            value_.start(input_, *layout_);
        }
        item = value_.next();
    }
    if (!input_.ok()) {
        return error();
    }
    if (item == nullptr) {
        stage_ = Stage::kRead;
    }
    return item;
}

Status FileReader::State::error() const {
    std::string text = "offset " + std::to_string(input_.error_offset());
    if (key_database_) {
        text += (stage_ == Stage::kNoKey ? ", after key " : ", key ") + quoted_key(key_) +
                " in database " + std::to_string(*key_database_);
    }
    text += ": ";
    text += input_.status().message();
    if (input_.status().code() == Code::kCorruption) {
        text += "; the file is truncated or damaged, so copy or save it again";
    }
    return input_.status().with_message(std::move(text));
}

FileReader::FileReader(std::unique_ptr<State> state) : state_(std::move(state)) {}
FileReader::FileReader(FileReader&& other) noexcept = default;
FileReader& FileReader::operator=(FileReader&& other) noexcept = default;
FileReader::~FileReader() = default;

Result<FileReader> FileReader::open(File& file, const FileOptions& options) {
    auto state = std::make_unique<State>(file, options);
    KVSTORE_TRY_OK(state->start(options.start));
    return FileReader(std::move(state));
}

Result<Record> FileReader::next_record() {
    return state_->next_record();
}

Result<const Item*> FileReader::next_item() {
    return state_->next_item();
}

}  // namespace kvstore::rdb
