#include "cli/redis/paged_reader.h"

#include <array>
#include <charconv>
#include <optional>
#include <string_view>
#include <tuple>
#include <vector>

#include "collection/stream_items.h"

namespace kvstore::cli::redis {
namespace {

// What cannot be parsed becomes 0, so the comparison reports a difference.

rdb::StreamId id_in(const Reply& reply) {
    const auto id = collection::parse_stream_id(reply.text).value_or(collection::StreamId());
    return {.ms = id.ms, .sequence = id.sequence};
}

double score_in(const Reply& reply) {
    double score = 0;
    std::from_chars(reply.text.data(), reply.text.data() + reply.text.size(), score);
    return score;
}

}  // namespace

Requests PagedReader::request(std::size_t count) const {
    const std::string most = std::to_string(count);
    const std::string first = std::to_string(rank_);
    const std::string last = std::to_string(rank_ + count - 1);
    switch (stage_) {
        case Stage::kString: return make_request({"GET", key_});
        case Stage::kList: return make_request({"LRANGE", key_, first, last});
        case Stage::kSet: return make_request({"SSCAN", key_, cursor_, "COUNT", most});
        case Stage::kSortedSet: return make_request({"ZRANGE", key_, first, last, "WITHSCORES"});
        case Stage::kHash: return make_request({"HSCAN", key_, cursor_, "COUNT", most});
        case Stage::kEntries: return make_request({"XRANGE", key_, cursor_, "+", "COUNT", most});
        case Stage::kStreamInfo: return make_request({"XINFO", "STREAM", key_});
        case Stage::kGroups: return make_request({"XINFO", "GROUPS", key_});
        case Stage::kPending:
            return make_request(
                {"XPENDING", key_, kept_[rank_].field("name").text, cursor_, "+", most});
        case Stage::kFieldTimes: break;
        default: return make_request({"TYPE", key_});
    }
    const std::string field_count = std::to_string(kept_.size() / 2);
    std::vector<ByteView> words{"HPEXPIRETIME", key_, "FIELDS", field_count};
    for (std::size_t i = 0; i + 1 < kept_.size(); i += 2) {
        words.emplace_back(kept_[i].text);
    }
    Requests requests;
    requests.add(words);
    return requests;
}

void PagedReader::take(Reply reply) {
    switch (stage_) {
        case Stage::kType: take_type(reply.text); break;
        case Stage::kString:
            summary_.add(rdb::Element{.value = reply.text});
            stage_ = Stage::kDone;
            break;
        case Stage::kList:
        case Stage::kSortedSet: take_ranks(reply); break;
        case Stage::kSet:
        case Stage::kHash: take_scan(std::move(reply)); break;
        case Stage::kFieldTimes: take_field_times(reply); break;
        case Stage::kEntries: take_entries(reply); break;
        case Stage::kStreamInfo:
            summary_.add(rdb::StreamInfo{.last_id = id_in(reply.field("last-generated-id"))});
            stage_ = Stage::kGroups;
            break;
        case Stage::kGroups:
            kept_ = std::move(reply.items);
            start_group();
            break;
        case Stage::kPending: take_pending(reply); break;
        case Stage::kDone: break;
    }
}

void PagedReader::take_type(ByteView name) {
    constexpr auto kTypes = std::to_array<std::tuple<std::string_view, rdb::Type, Stage>>({
        {"string", rdb::Type::kString, Stage::kString},
        {"list", rdb::Type::kList, Stage::kList},
        {"set", rdb::Type::kSet, Stage::kSet},
        {"zset", rdb::Type::kSortedSet, Stage::kSortedSet},
        {"hash", rdb::Type::kHash, Stage::kHash},
        {"stream", rdb::Type::kStream, Stage::kEntries},
    });
    stage_ = Stage::kDone;
    for (const auto& [its_name, type, stage] : kTypes) {
        if (name == its_name) {
            summary_ = KeySummary(type);
            stage_ = stage;
        }
    }
    cursor_ = stage_ == Stage::kEntries ? "-" : "0";
}

void PagedReader::take_ranks(const Reply& reply) {
    const bool is_list = stage_ == Stage::kList;
    for (std::size_t i = 0; i < reply.items.size(); i += is_list ? 1 : 2) {
        summary_.add(is_list
                         ? rdb::Element{.value = reply[i].text}
                         : rdb::Element{.name = reply[i].text, .score = score_in(reply[i + 1])});
        ++rank_;
    }
    stage_ = reply.items.empty() ? Stage::kDone : stage_;
}

void PagedReader::take_scan(Reply reply) {
    cursor_ = reply.items.size() == 2 ? reply[0].text : "0";
    if (stage_ == Stage::kHash && reply[1].items.size() >= 2) {
        kept_ = std::move(reply.items[1].items);
        stage_ = Stage::kFieldTimes;
        return;
    }
    for (const Reply& member : reply[1].items) {
        summary_.add(rdb::Element{.name = member.text});
    }
    stage_ = cursor_ == "0" ? Stage::kDone : stage_;
}

void PagedReader::take_field_times(const Reply& reply) {
    constexpr std::int64_t kNoExpiry = -1;
    for (std::size_t i = 0; i + 1 < kept_.size(); i += 2) {
        // The negative number of a field that has just expired is a time in the past.
        const std::int64_t time_ms = reply[i / 2].number;
        summary_.add(rdb::Element{
            .name = kept_[i].text,
            .value = kept_[i + 1].text,
            .expires_at_ms = time_ms == kNoExpiry ? std::nullopt : std::optional(time_ms)});
    }
    stage_ = cursor_ == "0" ? Stage::kDone : Stage::kHash;
}

void PagedReader::take_entries(const Reply& reply) {
    for (const Reply& entry : reply.items) {
        summary_.add(rdb::StreamEntry{.id = id_in(entry[0])});
        for (std::size_t i = 0; i < entry[1].items.size(); i += 2) {
            summary_.add(rdb::Element{.name = entry[1][i].text, .value = entry[1][i + 1].text});
        }
        cursor_ = "(" + entry[0].text;
    }
    // No range can start after the largest id.
    const bool is_last =
        reply.items.empty() || cursor_ == "(" + to_string(collection::kStreamIdMax);
    stage_ = is_last ? Stage::kStreamInfo : stage_;
}

void PagedReader::start_group() {
    stage_ = rank_ < kept_.size() ? Stage::kPending : Stage::kDone;
    if (stage_ == Stage::kPending) {
        const Reply& group = kept_[rank_];
        summary_.add(rdb::Group{.name = group.field("name").text,
                                .last_delivered_id = id_in(group.field("last-delivered-id"))});
        cursor_ = "-";
    }
}

void PagedReader::take_pending(const Reply& reply) {
    for (const Reply& entry : reply.items) {
        summary_.add(rdb::PendingEntry{.id = id_in(entry[0]), .consumer = entry[1].text});
        cursor_ = "(" + entry[0].text;
    }
    if (reply.items.empty() || cursor_ == "(" + to_string(collection::kStreamIdMax)) {
        ++rank_;
        start_group();
    }
}

}  // namespace kvstore::cli::redis
