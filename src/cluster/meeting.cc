#include "cluster/meeting.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/parse.h"

namespace kvstore::cluster {
namespace {

constexpr std::uint64_t kFormat = 1;
constexpr std::uint64_t kTakesPart = 1;
constexpr Duration kAnswerPatience = std::chrono::seconds(1);
constexpr Duration kPause = std::chrono::milliseconds(200);
constexpr int kRoundsBetweenWords = 25;

struct Answer {
    NodeId number;
    std::uint64_t store = 0;
    bool takes_part = false;
    std::string name;
    Level level = kFirstLevel;
    std::vector<Founder> met;  // by the node that answers; empty: not all yet
};

// Of a program newer than this one what counts is that it understands this one's.
Level read_level(Decoder& decoder) {
    const std::uint64_t level = std::min<std::uint64_t>(decoder.varint(), kNewestLevel.value());
    return std::max(kFirstLevel, Level(static_cast<std::uint32_t>(level)));
}

Result<Answer> decode_answer(ByteView bytes) {
    Decoder decoder(bytes);
    const std::uint64_t format = decoder.varint();
    Answer answer;
    answer.number = NodeId(decoder.varint());
    answer.store = decoder.fixed<std::uint64_t>();
    answer.takes_part = (decoder.varint() & kTakesPart) != 0;
    answer.name = decoder.length_prefixed();
    if (decoder.ok() && !decoder.at_end()) {
        answer.level = read_level(decoder);
    }
    if (decoder.ok() && !decoder.at_end()) {
        KVSTORE_TRY(answer.met, decode_founding(decoder.length_prefixed()));
        const Level level = read_level(decoder);
        for (Founder& founder : answer.met) {
            founder.level = level;
        }
    }
    if (!decoder.ok() || format != kFormat) {
        return Status(Code::kCorruption, "an unreadable response");
    }
    return answer;
}

// Takes one founder's answer in. Errors: kInvalidArgument: it is somebody else's.
Status take_answer(const Answer& answer, Founder& founder) {
    if (answer.name != founder.name || answer.number != founder.number) {
        return {Code::kInvalidArgument,
                "initial_cluster: the address " + founder.address.to_string() +
                    " belongs to node '" + answer.name + "', not '" + founder.name +
                    "'; the list must be the same on every node"};
    }
    founder.store = answer.store;
    founder.level = answer.level;
    return {};
}

// Takes the others from what a node says that has met all, this one too. It counts on those stores:
// a founder that answers with another has lost its disk since.
void take_met(const std::vector<Founder>& met, NodeId self, std::vector<Founder>& founders) {
    const auto find = [&met](const Founder& founder) {
        return std::ranges::find_if(met, [&founder](const Founder& other) {
            return other.number == founder.number && other.name == founder.name;
        });
    };
    const auto own = std::ranges::find(founders, self, &Founder::number);
    if (const auto known = find(*own); known == met.end() || known->store != own->store) {
        return;
    }
    for (Founder& founder : founders) {
        if (const auto known = find(founder); founder.number != self && known != met.end()) {
            founder.store = known->store;
            founder.level = known->level;
        }
    }
}

}  // namespace

void number_founders(std::vector<Founder>& founders) {
    std::ranges::sort(founders, {}, &Founder::name);
    for (std::size_t i = 0; i < founders.size(); ++i) {
        founders[i].number = NodeId(i + 1);
    }
}

std::uint64_t cluster_id_for(const std::vector<Founder>& founders) {
    std::string text;
    for (const Founder& founder : founders) {
        text += founder.name + "=" + founder.address.to_string() + ",";
    }
    // Never 0, which means "of none".
    const std::uint64_t low = crc32c(text);
    const std::uint64_t high = crc32c(text + "kvstore");
    return (high << 32U) | low | 1U;
}

std::string encode_founding(const std::vector<Founder>& founders) {
    std::string text;
    for (const Founder& founder : founders) {
        text += (text.empty() ? "" : ",") + std::to_string(founder.number.value()) + ":" +
                std::to_string(founder.store) + ":" + founder.name + "=" +
                founder.address.to_string();
    }
    return text;
}

Result<std::vector<Founder>> decode_founding(std::string_view text) {
    std::vector<Founder> founders;
    // Takes what stands before `mark`, and both out of `from`.
    const auto take = [](std::string_view& from, char mark) {
        const std::size_t at = std::min(from.find(mark), from.size());
        const std::string_view part = from.substr(0, at);
        from.remove_prefix(std::min(at + 1, from.size()));
        return part;
    };
    while (!text.empty()) {
        std::string_view part = take(text, ',');
        const auto number = parse_uint64(take(part, ':'));
        const auto store = parse_uint64(take(part, ':'));
        const std::string_view name = take(part, '=');
        const Result<env::Address> address = env::Address::parse(part);
        if (!number || !store || !address.ok()) {
            return Status(Code::kCorruption,
                          "the data directory's list of initial members is unreadable");
        }
        founders.push_back({.number = NodeId(*number),
                            .name = std::string(name),
                            .address = *address,
                            .store = *store});
    }
    return founders;
}

// ---- answering ----

void MeetingService::set_met(const std::vector<Founder>& founders, Level level) {
    met_ = encode_founding(founders);
    level_ = level;
}

void MeetingService::on_call(NodeId /*from*/, rpc::Received /*request*/, rpc::Responder responder) {
    Bytes answer;
    put_varint(answer, kFormat);
    put_varint(answer, self_.number.value());
    put_fixed(answer, self_.store);
    put_varint(answer, is_taking_part_ ? kTakesPart : 0);
    put_length_prefixed(answer, self_.name);
    put_varint(answer, kNewestLevel.value());
    if (!met_.empty()) {
        put_length_prefixed(answer, met_);
        put_varint(answer, level_.value());
    }
    responder.answer(answer);
}

// ---- asking ----

async::Task<Result<std::uint64_t>> ask_for_store(rpc::Transport* stranger,
                                                 env::Address address,
                                                 async::Deadline deadline) {
    KVSTORE_CO_TRY(const rpc::Received answer,
                   co_await stranger->call_address(address, kMeetingTopic, Bytes(), deadline));
    Decoder from(answer.bytes);
    static_cast<void>(from.varint());  // the format
    static_cast<void>(from.varint());  // the node's number
    co_return from.fixed<std::uint64_t>();
}

namespace {

// A node that refuses this founder may do so because its cluster runs already, begun with another
// list: a list that has grown since, or names other addresses.
// Errors: kConflict: so it is. kInvalidArgument: so it is, and the node has another name.
async::Task<Status> check_not_running(rpc::Transport* stranger,
                                      Founder founder,
                                      async::Deadline deadline) {
    const auto called =
        co_await stranger->call_address(founder.address, kMeetingTopic, Bytes(), deadline);
    const Result<Answer> answer =
        called.ok() ? decode_answer(called->bytes) : Result<Answer>(called.status());
    if (!answer.ok() || !answer->takes_part) {
        co_return Status();
    }
    const std::string where = founder.address.to_string();
    if (answer->name != founder.name) {
        co_return Status(
            Code::kInvalidArgument,
            "initial_cluster: the address " + where + " belongs to node '" + answer->name +
                "', not '" + founder.name +
                "', and its cluster is already running; to join it, start this node with --join " +
                where + " instead of the list");
    }
    co_return Status(Code::kConflict,
                     "the cluster of " + founder.name + " (" + where +
                         ") is already running, and was started with a different list");
}

}  // namespace

async::Task<Result<std::vector<Founder>>> meet(env::Env* env,
                                               rpc::Transport* transport,
                                               rpc::Transport* stranger,
                                               std::vector<Founder> founders,
                                               NodeId self) {
    for (int round = 0;; ++round) {
        std::string missing;
        for (Founder& founder : founders) {
            if (founder.number == self || founder.store != 0) {
                continue;
            }
            const async::Deadline deadline{.at = env->clock.now() + kAnswerPatience};
            auto called =
                co_await transport->call_address(founder.address, kMeetingTopic, Bytes(), deadline);
            // Known with another data directory, or as one that was replaced since.
            if (called.status().code() == Code::kConflict ||
                called.status().code() == Code::kPermissionDenied) {
                co_return Status(Code::kConflict, std::string(called.status().message()));
            }
            if (called.status().code() == Code::kInvalidArgument) {
                KVSTORE_CO_TRY_OK(co_await check_not_running(stranger, founder, deadline));
            }
            Result<Answer> answer =
                called.ok() ? decode_answer(called->bytes) : Result<Answer>(called.status());
            if (!answer.ok()) {
                missing += (missing.empty() ? "" : "; ") + founder.name + " (" +
                           founder.address.to_string() +
                           "): " + std::string(answer.status().message());
                continue;
            }
            KVSTORE_CO_TRY_OK(take_answer(*answer, founder));
            take_met(answer->met, self, founders);
        }
        if (missing.empty()) {
            co_return founders;
        }
        if (round % kRoundsBetweenWords == 0) {
            log_info("waiting for the other nodes of initial_cluster", {{"missing", missing}});
        }
        co_await env->clock.sleep(kPause);
    }
}

}  // namespace kvstore::cluster
