#include "cli/redis/replay_planner.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "cli/redis/expiry_shift.h"
#include "cli/redis/key_writer.h"
#include "rdb/file_reader.h"
#include "rdb/payload_reader.h"

namespace kvstore::cli::redis {
namespace {

// Enough for the name of any command or option.
std::string keyword_of(ByteView word) {
    constexpr std::size_t kKeywordBytesMax = 32;
    return upper_case(word.substr(0, kKeywordBytesMax));
}

bool is_one_of(std::string_view keyword, std::initializer_list<std::string_view> keywords) {
    return std::ranges::find(keywords, keyword) != keywords.end();
}

Status malformed_command() {
    return {Code::kCorruption, "the command has unexpected arguments"};
}

// What the target has to run for one command of the stream.
struct Translation {
    Requests write;  // at most one command
    std::vector<Requests> steps;
    bool flushes_all = false;
    Footprint footprint;

    [[nodiscard]] bool is_standalone() const { return flushes_all || !steps.empty(); }
};

// A source replicates only commands that had an effect, so their conditions are removed. The target
// does not know all of them, and does not allow all of them in a transaction.
class Translator {
public:
    Translator(Words words, std::int64_t now_ms) : words_(words), now_ms_(now_ms) {}

    // `database` is the selected one, before and after the command.
    Result<Translation> run(std::uint64_t& database) && {
        const std::string name = keyword_of(words_.front());
        if (name == "SELECT") {
            KVSTORE_TRY(database, count_at(1));
        } else if (name == "FUNCTION") {
            KVSTORE_TRY_OK(function());
        } else if (name == "FLUSHALL") {
            result_.flushes_all = true;
        } else if (!is_one_of(name, {"PING", "REPLCONF", "MULTI", "EXEC", "PUBLISH", "SPUBLISH"}) &&
                   !is_one_of(name, {"SCRIPT", "PFCOUNT", "XCFGSET", "XIDMPRECORD"})) {
            result_.footprint.databases.insert(database);
            KVSTORE_TRY_OK(write(name));
        }
        return std::move(result_);
    }

private:
    Status write(const std::string& name) {
        if (name == "FLUSHDB") {
            result_.steps.push_back(make_request({"FLUSHDB"}));
            return {};
        }
        if (is_one_of(name, {"SWAPDB", "EVAL", "EVALSHA"})) {
            return {Code::kUnimplemented,
                    name == "SWAPDB" ? "kvstore does not have this command"
                                     : "the source replicates scripts instead of their effects; "
                                       "set lua-replicate-commands to yes"};
        }
        if (name == "SET" || name == "MSETEX" || name == "HSETEX") {
            return set(name);
        }
        if (is_one_of(name, {"SETEX", "PSETEX", "EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT"})) {
            return expire(name);
        }
        if (name == "HPEXPIREAT") {
            return expire_fields();
        }
        if (name == "XADD" || name == "XTRIM") {
            add_to_stream();
            return {};
        }
        if (name == "RESTORE" || name == "RESTORE-ASKING") {
            return restore();
        }
        if (name == "MOVE" || name == "COPY") {
            return copy(name);
        }
        if (name == "MSETNX") {
            std::vector<ByteView> command = first_words(words_.size());
            command.front() = "MSET";
            result_.write.add(command);
            return {};
        }
        result_.write.add(words_);
        return {};
    }

    [[nodiscard]] std::vector<ByteView> first_words(std::size_t count) const {
        const Words first = words_.first(std::min(count, words_.size()));
        return {first.begin(), first.end()};
    }

    [[nodiscard]] Result<std::uint64_t> count_at(std::size_t at) const {
        const auto count = at < words_.size() ? parse_uint64(words_[at]) : std::nullopt;
        return count ? Result<std::uint64_t>(*count) : malformed_command();
    }

    // `form` is EX, PX, EXAT or PXAT.
    [[nodiscard]] Result<std::int64_t> time_at(std::size_t at, std::string_view form) const {
        const auto number = at < words_.size() ? parse_int64(words_[at]) : std::nullopt;
        std::int64_t time_ms = 0;
        if (!number ||
            __builtin_mul_overflow(*number, form.starts_with('E') ? 1000 : 1, &time_ms) ||
            __builtin_add_overflow(time_ms, form.ends_with("AT") ? 0 : now_ms_, &time_ms)) {
            return malformed_command();
        }
        return time_ms;
    }

    [[nodiscard]] std::string shifted(std::int64_t time_ms, bool is_of_field) {
        result_.footprint.has_field_expiry = result_.footprint.has_field_expiry || is_of_field;
        return std::to_string(is_of_field ? target_field_time(time_ms, Times::kShifted)
                                          : target_key_time(time_ms, Times::kShifted));
    }

    // SET key value [options], MSETEX count pairs [options], HSETEX key [options] FIELDS count pairs
    // [options]
    Status set(const std::string& name) {
        const bool is_hash = name == "HSETEX";
        std::size_t at = is_hash ? 2 : 3;
        if (name == "MSETEX") {
            KVSTORE_TRY(const std::uint64_t count, count_at(1));
            at = 2 + (2 * std::min(count, words_.size()));
        }
        std::vector<ByteView> command = first_words(at);
        Words fields;
        std::string time;
        for (; at < words_.size(); ++at) {
            const std::string option = keyword_of(words_[at]);
            if (is_one_of(option, {"EX", "PX", "EXAT", "PXAT"})) {
                KVSTORE_TRY(const std::int64_t time_ms, time_at(++at, option));
                time = shifted(time_ms, is_hash);
            } else if (option == "FIELDS") {
                KVSTORE_TRY(const std::uint64_t count, count_at(at + 1));
                if (count > (words_.size() - at - 2) / 2) {
                    return malformed_command();
                }
                fields = words_.subspan(at, 2 + (2 * count));
                at += fields.size() - 1;
            } else if (is_one_of(option, {"IFEQ", "IFNE", "IFDEQ", "IFDNE"})) {
                ++at;
            } else if (!is_one_of(option, {"NX", "XX", "FNX", "FXX", "GET"})) {
                command.push_back(words_[at]);
            }
        }
        if (!time.empty()) {
            command.insert(command.end(), {"PXAT", time});
        }
        command.insert(command.end(), fields.begin(), fields.end());
        result_.write.add(command);
        return {};
    }

    Status expire(const std::string& name) {
        const std::string form =
            std::string(name.starts_with('P') ? "PX" : "EX") + (name.ends_with("AT") ? "AT" : "");
        KVSTORE_TRY(const std::int64_t time_ms, time_at(2, form));
        const std::string time = shifted(time_ms, /*is_of_field=*/false);
        if (!name.ends_with("SETEX")) {
            result_.write.add({"PEXPIREAT", words_[1], time});
        } else if (words_.size() == 4) {
            result_.write.add({"SET", words_[1], words_[3], "PXAT", time});
        } else {
            return malformed_command();
        }
        return {};
    }

    // Its condition stays, because it may have held for some of the fields only.
    Status expire_fields() {
        KVSTORE_TRY(const std::int64_t time_ms, time_at(2, "PXAT"));
        const std::string time = shifted(time_ms, /*is_of_field=*/true);
        std::vector<ByteView> command = first_words(words_.size());
        command[2] = time;
        result_.write.add(command);
        return {};
    }

    // The source has made the threshold exact, so LIMIT has no meaning any more.
    void add_to_stream() {
        std::vector<ByteView> command = first_words(2);
        Words rest = words_.subspan(command.size());
        while (!rest.empty()) {
            const std::string option = keyword_of(rest.front());
            std::size_t size = 1;
            bool is_kept = true;
            if (option == "MAXLEN" || option == "MINID") {
                size = rest.size() > 1 && rest[1] == "=" ? 3 : 2;
            } else if (is_one_of(option, {"KEEPREF", "LIMIT", "IDMPAUTO", "IDMP"})) {
                size += (option != "KEEPREF" ? 1U : 0U) + (option == "IDMP" ? 1U : 0U);
                is_kept = false;
            } else if (option == "*") {
                return;  // XADD IDMP has found a duplicate, and so has chosen no id
            } else if (option != "NOMKSTREAM") {
                size = rest.size();
            }
            const Words words = rest.first(std::min(size, rest.size()));
            if (is_kept) {
                command.insert(command.end(), words.begin(), words.end());
            }
            rest = rest.subspan(words.size());
        }
        result_.write.add(command);
    }

    // The payload is written again, since it may be too large or contain expiry times.
    Status restore() {
        constexpr std::size_t kPayloadAt = 3;
        if (words_.size() <= kPayloadAt) {
            return malformed_command();
        }
        const bool is_absolute =
            std::ranges::any_of(words_.subspan(kPayloadAt + 1),
                                [](ByteView word) { return keyword_of(word) == "ABSTTL"; });
        KVSTORE_TRY(const std::int64_t time_ms, time_at(2, is_absolute ? "PXAT" : "PX"));
        KVSTORE_TRY(rdb::PayloadReader reader, rdb::PayloadReader::open(words_[kPayloadAt]));
        KVSTORE_TRY(const rdb::Item* item, reader.next_item());
        KeyWriter writer(words_[1],
                         {.type = reader.type(),
                          .expires_at_ms = words_[2] == "0" ? std::nullopt : std::optional(time_ms),
                          .times = Times::kShifted});
        Requests requests;
        while (item != nullptr) {
            const auto* const element = std::get_if<rdb::Element>(item);
            result_.footprint.has_field_expiry = result_.footprint.has_field_expiry ||
                                                 (element != nullptr && element->expires_at_ms);
            writer.add(*item, requests);
            KVSTORE_TRY(item, reader.next_item());
        }
        writer.finish(requests);
        if (requests.count == 1 && requests.bytes.size() <= ReplayPlanner::kRoundBytesMax) {
            result_.write = std::move(requests);
        } else {
            result_.steps.push_back(std::move(requests));
        }
        return {};
    }

    // MOVE key database, COPY key key [DB database] [REPLACE]. A MOVE that is interrupted may leave
    // the key in both databases, and would then do nothing when it is repeated.
    Status copy(const std::string& name) {
        const bool moves = name == "MOVE";
        std::size_t at = moves ? 2 : 4;
        while (!moves && at < words_.size() && keyword_of(words_[at - 1]) != "DB") {
            ++at;
        }
        if (!moves && at >= words_.size()) {
            result_.write.add(words_);
            return {};
        }
        KVSTORE_TRY(const std::uint64_t database, count_at(at));
        result_.footprint.databases.insert(database);
        result_.steps.push_back(
            make_request({"COPY", words_[1], words_[moves ? 1 : 2], "DB", words_[at], "REPLACE"}));
        if (moves) {
            result_.steps.push_back(make_request({"DEL", words_[1]}));
        }
        return {};
    }

    Status function() {
        if (words_.size() < 2) {
            return malformed_command();
        }
        const std::string action = keyword_of(words_[1]);
        Requests& step = result_.steps.emplace_back();
        if (action == "LOAD") {
            step.add({"FUNCTION", "LOAD", "REPLACE", words_.back()});
        } else if (action == "RESTORE" && words_.size() > 2 &&
                   keyword_of(words_.back()) != "FLUSH") {
            step.add({"FUNCTION", "RESTORE", words_[2], "REPLACE"});
        } else {
            step.add(words_);
        }
        result_.footprint.has_libraries = true;
        return {};
    }

    const Words words_;
    const std::int64_t now_ms_;
    Translation result_;
};

}  // namespace

void ReplayPlanner::add(ByteView bytes) {
    input_.erase(0, std::exchange(planned_, 0));
    input_.append(bytes);
}

Result<Round> ReplayPlanner::next_round(std::int64_t now_ms) {
    Round round;
    std::vector<ByteView> words;
    std::size_t bytes = 0;
    while (round.command_count < kRoundCommandsMax && !round.is_standalone()) {
        const ByteView input = ByteView(input_).substr(planned_);
        const Result<std::size_t> size = redis_protocol::parse_command(input, words);
        if (size.ok() && *size == 0) {
            break;
        }
        std::uint64_t database = position_.database;
        Result<Translation> next =
            size.ok() ? Translator(words, now_ms).run(database) : size.status();
        if (!next.ok() && bytes == 0) {
            return next.status().with_context("replication offset " +
                                              std::to_string(position_.offset) +
                                              (size.ok() ? ", " + command_text(input) : ""));
        }
        if (!next.ok() || (bytes > 0 && (next->is_standalone() ||
                                         bytes + next->write.bytes.size() > kRoundBytesMax))) {
            break;
        }
        bytes += std::max(*size, next->write.bytes.size());
        planned_ += *size;
        position_ = {.offset = position_.offset + *size, .database = database};
        round.command_count += next->is_standalone() ? 1 : next->write.count;
        round.footprint.add(next->footprint);
        round.steps = std::move(next->steps);
        round.flushes_all = next->flushes_all;
        if (next->write.count > 0) {
            round.writes[database].push_back(
                {.command = std::move(next->write.bytes), .end_offset = position_.offset});
        }
    }
    round.end = position_;
    return round;
}

std::string command_text(ByteView encoded) {
    std::vector<ByteView> words;
    if (const Result<std::size_t> size = redis_protocol::parse_command(encoded, words);
        !size.ok() || *size == 0) {
        return {};
    }
    const std::string name = keyword_of(words.front());
    const std::size_t key_at = name == "XGROUP" ? 2 : 1;
    return name + (words.size() > key_at ? " " + rdb::quoted_key(words[key_at]) : "");
}

}  // namespace kvstore::cli::redis
