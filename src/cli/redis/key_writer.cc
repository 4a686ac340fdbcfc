#include "cli/redis/key_writer.h"

#include <array>
#include <charconv>
#include <utility>
#include <variant>

namespace kvstore::cli::redis {
namespace {

// The shortest text that reads back as the same number.
std::string score_text(double score) {
    std::array<char, 32> text{};
    return {text.data(), std::to_chars(text.begin(), text.end(), score).ptr};
}

ByteView command_that_adds_to(rdb::Type type) {
    switch (type) {
        case rdb::Type::kList: return "RPUSH";
        case rdb::Type::kSet: return "SADD";
        case rdb::Type::kSortedSet: return "ZADD";
        default: return "HSET";
    }
}

}  // namespace

std::string id_text(rdb::StreamId id) {
    return std::to_string(id.ms) + "-" + std::to_string(id.sequence);
}

KeyWriter::KeyWriter(ByteView key, const Options& options) : key_(key), options_(options) {
    if (options.type == rdb::Type::kStream) {
        stream_.emplace();
    } else if (options.type != rdb::Type::kString) {
        collection_.emplace(options.type);
    }
}

void KeyWriter::add(const rdb::Item& item, Requests& to) {
    has_items_ = true;
    if (options_.type == rdb::Type::kStream) {
        add_stream_item(item, to);
    } else if (options_.type != rdb::Type::kString) {
        add_element(std::get<rdb::Element>(item), to);
    } else if (const ByteView value = std::get<rdb::Element>(item).value; options_.expires_at_ms) {
        const std::int64_t time_ms = target_key_time(*options_.expires_at_ms, options_.times);
        to.add({"SET", key_, value, "PXAT", std::to_string(time_ms)});
    } else {
        to.add({"SET", key_, value});
    }
}

bool KeyWriter::finish(Requests& to) {
    if (!has_items_ || options_.type == rdb::Type::kString) {
        return has_items_;
    }
    const std::int64_t time_ms =
        options_.expires_at_ms ? target_key_time(*options_.expires_at_ms, options_.times) : 0;
    if (collection_ || stream_) {
        restore(time_ms, to);
        return true;
    }
    flush_elements(to);
    // It comes last, or the key could expire between two commands and be created again.
    if (time_ms != 0) {
        to.add({"PEXPIREAT", key_, std::to_string(time_ms)});
    }
    return true;
}

void KeyWriter::restore(std::int64_t expires_at_ms, Requests& to) {
    const Bytes payload =
        stream_ ? std::move(*stream_).finish(info_) : std::move(*collection_).finish();
    stream_.reset();
    collection_.reset();
    to.add({"RESTORE", key_, std::to_string(expires_at_ms), payload, "REPLACE", "ABSTTL"});
}

void KeyWriter::keep_word(ByteView word) {
    constexpr std::size_t kFramingBytes = 8;
    word_bytes_ += words_.emplace_back(word).size() + kFramingBytes;
}

void KeyWriter::add_kept_words(std::vector<ByteView> command, Requests& to) {
    command.insert(command.end(), words_.begin(), words_.end());
    to.add(command);
    words_.clear();
    word_bytes_ = 0;
}

// ---- lists, sets, sorted sets and hashes ----

void KeyWriter::add_element(rdb::Element element, Requests& to) {
    if (element.expires_at_ms) {
        element.expires_at_ms = target_field_time(*element.expires_at_ms, options_.times);
    }
    if (collection_) {
        collection_->add(element);
        if (collection_->size() > options_.piece_bytes) {
            restore(0, to);
        }
        return;
    }
    if (element.expires_at_ms) {
        const std::string time = std::to_string(*element.expires_at_ms);
        to.add({"HSETEX", key_, "PXAT", time, "FIELDS", "1", element.name, element.value});
        return;
    }
    if (options_.type == rdb::Type::kSortedSet) {
        keep_word(score_text(element.score));
    }
    keep_word(options_.type == rdb::Type::kList ? element.value : element.name);
    if (options_.type == rdb::Type::kHash) {
        keep_word(element.value);
    }
    if (word_bytes_ > options_.piece_bytes) {
        flush_elements(to);
    }
}

void KeyWriter::flush_elements(Requests& to) {
    if (!words_.empty()) {
        add_kept_words({command_that_adds_to(options_.type), key_}, to);
    }
}

// ---- streams ----

void KeyWriter::add_stream_item(const rdb::Item& item, Requests& to) {
    if (const auto* const entry = std::get_if<rdb::StreamEntry>(&item)) {
        entry_ = *entry;
        return;
    }
    if (const auto* const group = std::get_if<rdb::Group>(&item)) {
        group_ = group->name;
    }
    if (const auto* const field = std::get_if<rdb::Element>(&item)) {
        keep_word(field->name);
        keep_word(field->value);
        if (words_.size() == 2 * entry_.field_count) {
            add_entry(to);
        }
    } else if (!stream_) {
        add_stream_command(item, to);
    } else if (const auto* const info = std::get_if<rdb::StreamInfo>(&item)) {
        info_ = *info;
    } else if (const auto* const group = std::get_if<rdb::Group>(&item)) {
        stream_->add_group(*group);
    } else if (const auto* const consumer = std::get_if<rdb::Consumer>(&item)) {
        stream_->add_consumer(*consumer);
    } else if (const auto* const pending = std::get_if<rdb::PendingEntry>(&item)) {
        stream_->add_pending(*pending);
    }
    if (stream_ && stream_->size() > options_.piece_bytes) {
        restore(0, to);
    }
}

void KeyWriter::add_entry(Requests& to) {
    if (!stream_) {
        add_kept_words({"XADD", key_, id_text(entry_.id)}, to);
        return;
    }
    stream_->add_entry(entry_.id, std::vector<ByteView>(words_.begin(), words_.end()));
    info_.last_id = entry_.id;
    ++info_.entries_added;
    words_.clear();
    word_bytes_ = 0;
}

void KeyWriter::add_stream_command(const rdb::Item& item, Requests& to) const {
    using std::to_string;
    // clang-format off
    if (const auto* const info = std::get_if<rdb::StreamInfo>(&item)) {
        to.add({"XSETID", key_, id_text(info->last_id), "ENTRIESADDED", to_string(info->entries_added),
                "MAXDELETEDID", id_text(info->max_deleted_id)});
    } else if (const auto* const group = std::get_if<rdb::Group>(&item)) {
        to.add({"XGROUP", "CREATE", key_, group_, id_text(group->last_delivered_id),
                "ENTRIESREAD", group->entries_read ? to_string(*group->entries_read) : "-1"});
    } else if (const auto* const consumer = std::get_if<rdb::Consumer>(&item)) {
        to.add({"XGROUP", "CREATECONSUMER", key_, group_, consumer->name});
    } else if (const auto* const pending = std::get_if<rdb::PendingEntry>(&item)) {
        to.add({"XCLAIM", key_, group_, pending->consumer, "0", id_text(pending->id),
                "TIME", to_string(pending->delivered_at_ms), "RETRYCOUNT", to_string(pending->delivery_count),
                "FORCE", "JUSTID"});
    }
    // clang-format on
}

}  // namespace kvstore::cli::redis
