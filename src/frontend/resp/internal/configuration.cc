#include "frontend/resp/internal/configuration.h"

#include <algorithm>
#include <array>
#include <optional>

#include "base/assert.h"
#include "base/log.h"
#include "base/parse.h"
#include "frontend/resp/command.h"
#include "redis/text/glob.h"

namespace kvstore::resp {
namespace {

enum class Kind : std::uint8_t {
    kText,
    kNumber,
    kFlag,         // yes or no
    kMemory,       // with a unit
    kOutputLimit,  // client-output-buffer-limit
    kEvents,       // notify-keyspace-events
    kFixed,        // cannot be set in Redis either
};

// Why a parameter keeps the value that is in force.
constexpr std::string_view kDurability = "durability is set at server startup, with --durability";
constexpr std::string_view kSnapshots =
    "snapshots are made as the log needs them; --durability determines what survives a crash";
constexpr std::string_view kDiskErrors = "a server whose disk fails refuses writes";
constexpr std::string_view kListening = "addresses are set at server startup, with --resp-addr";
constexpr std::string_view kDumps = "no dump files are written here; `kvstore export` makes a copy";
constexpr std::string_view kFixedHere = "it cannot be changed here";
constexpr std::string_view kValueLimit =
    "the limit is set at server startup, with --limits-value-bytes-max";
constexpr std::string_view kLatencies =
    "latency events are not recorded here; use SLOWLOG or the latency metrics of the server";
constexpr std::string_view kEviction =
    "only a cache evicts keys; make this database one with `kvstore keyspace change KEYSPACE "
    "--max-memory SIZE --eviction POLICY`";
constexpr std::string_view kReplicas =
    "each write waits for a majority of replicas, and READONLY chooses how fresh reads are";

struct Parameter {
    std::string_view name;
    std::string_view value;
    Kind kind;
    // Not empty: only the value that is in force can be set, and this is why.
    std::string_view kept = {};
};

constexpr auto kParameters = std::to_array<Parameter>({
    {"active-expire-effort", "1", Kind::kNumber},
    {"activedefrag", "no", Kind::kFlag, kFixedHere},
    {"activerehashing", "yes", Kind::kFlag},
    {"appendfilename", "appendonly.aof", Kind::kFixed},
    {"appendfsync", "always", Kind::kText, kDurability},
    {"appendonly", "yes", Kind::kFlag, kDurability},
    {"auto-aof-rewrite-percentage", "100", Kind::kNumber},
    {"bind", "", Kind::kText, kListening},
    {"busy-reply-threshold", "5000", Kind::kNumber},
    {"client-output-buffer-limit", "", Kind::kOutputLimit},
    {"client-query-buffer-limit", "1073741824", Kind::kMemory, kFixedHere},
    {"cluster-enabled", "no", Kind::kFixed},
    {"databases", "16", Kind::kFixed},
    {"dbfilename", "dump.rdb", Kind::kText, kDumps},
    {"dir", ".", Kind::kText, kDumps},
    {"dynamic-hz", "yes", Kind::kFlag},
    {"hash-max-listpack-entries", "512", Kind::kNumber},
    {"hash-max-listpack-value", "64", Kind::kMemory},
    {"hash-max-ziplist-entries", "512", Kind::kNumber},
    {"hash-max-ziplist-value", "64", Kind::kMemory},
    {"hll-sparse-max-bytes", "3000", Kind::kMemory},
    {"hz", "10", Kind::kNumber},
    {"io-threads", "1", Kind::kFixed},
    {"latency-monitor-threshold", "0", Kind::kNumber, kLatencies},
    {"latency-tracking", "no", Kind::kFlag, kLatencies},
    {"lazyfree-lazy-eviction", "no", Kind::kFlag},
    {"lazyfree-lazy-expire", "no", Kind::kFlag},
    {"lazyfree-lazy-server-del", "no", Kind::kFlag},
    {"lazyfree-lazy-user-del", "no", Kind::kFlag},
    {"lazyfree-lazy-user-flush", "no", Kind::kFlag},
    {"list-compress-depth", "0", Kind::kNumber},
    {"list-max-listpack-size", "-2", Kind::kNumber},
    {"list-max-ziplist-size", "-2", Kind::kNumber},
    {"logfile", "", Kind::kFixed},
    {"loglevel", "notice", Kind::kText},
    {"lua-time-limit", "5000", Kind::kNumber},
    {"maxclients", "10000", Kind::kNumber},
    {"maxmemory", "0", Kind::kMemory},
    {"maxmemory-policy", "noeviction", Kind::kText, kEviction},
    {"maxmemory-samples", "5", Kind::kNumber},
    {"min-replicas-max-lag", "10", Kind::kNumber, kReplicas},
    {"min-replicas-to-write", "0", Kind::kNumber, kReplicas},
    {"min-slaves-to-write", "0", Kind::kNumber, kReplicas},
    {kKeyspaceEventsParameter, "", Kind::kEvents},
    {"port", "0", Kind::kFixed},
    {"proto-max-bulk-len", "536870912", Kind::kMemory, kValueLimit},
    {"rdb-key-save-delay", "0", Kind::kNumber, kDumps},
    {"rdbchecksum", "yes", Kind::kFixed},
    {"rdbcompression", "yes", Kind::kFlag},
    {"repl-diskless-sync", "yes", Kind::kFlag},
    {"repl-timeout", "60", Kind::kNumber},
    {"replica-read-only", "yes", Kind::kFlag, kReplicas},
    {"replica-serve-stale-data", "yes", Kind::kFlag, kReplicas},
    {"sanitize-dump-payload", "no", Kind::kText},
    {"save", "", Kind::kText, kSnapshots},
    {"set-max-intset-entries", "512", Kind::kNumber},
    {"set-max-listpack-entries", "128", Kind::kNumber},
    {"set-max-listpack-value", "64", Kind::kMemory},
    {"slave-read-only", "yes", Kind::kFlag, kReplicas},
    {"slave-serve-stale-data", "yes", Kind::kFlag, kReplicas},
    {kSlowLogThresholdParameter, "50000", Kind::kNumber},
    {kSlowLogLengthParameter, "128", Kind::kNumber},
    {"stop-writes-on-bgsave-error", "yes", Kind::kFlag, kDiskErrors},
    {kStreamBlockBytesParameter, "4096", Kind::kMemory},
    {kStreamBlockEntriesParameter, "100", Kind::kNumber},
    {"tcp-keepalive", "120", Kind::kNumber, kFixedHere},
    {"timeout", "0", Kind::kNumber},
    {kTrackingKeysParameter, "1000000", Kind::kNumber},
    {"unixsocket", "", Kind::kFixed},
    {"zset-max-listpack-entries", "128", Kind::kNumber},
    {"zset-max-listpack-value", "64", Kind::kMemory},
    {"zset-max-ziplist-entries", "128", Kind::kNumber},
    {"zset-max-ziplist-value", "64", Kind::kMemory},
});

const Parameter* find(std::string_view name) {
    const auto* const at = std::ranges::find(kParameters, name, &Parameter::name);
    return at == kParameters.end() ? nullptr : at;
}

// The log levels of Redis, and what each is here.
struct LogName {
    std::string_view name;
    LogLevel level;
};
constexpr auto kLogNames = std::to_array<LogName>({
    {"debug", LogLevel::kDebug},
    {"verbose", LogLevel::kDebug},
    {"notice", LogLevel::kInfo},
    {"warning", LogLevel::kWarning},
});

// "normal 0 0 0 replica 1mb 1mb 60": whether it asks for no limit of ordinary clients.
bool leaves_clients_alone(std::string_view text) {
    const std::string words = redis::lower_case(text);
    return !words.contains("normal") || redis::glob_matches("*normal 0 0 0*", words);
}

// Takes the three words behind "pubsub", if that is there. Nullopt: they are not limits.
std::optional<SubscriberLimits> with_subscriber_limits(SubscriberLimits limits,
                                                       std::string_view text) {
    const auto take_word = [&text] {
        text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
        const std::string_view word = text.substr(0, text.find(' '));
        text.remove_prefix(word.size());
        return word;
    };
    while (!text.empty()) {
        if (!redis::equals_ignoring_case(take_word(), "pubsub")) {
            continue;
        }
        const auto hard = parse_memory(take_word());
        const auto soft = parse_memory(take_word());
        const auto seconds = parse_uint64(take_word());
        if (!hard || !soft || !seconds) {
            return std::nullopt;
        }
        limits = {.hard_bytes = *hard, .soft_bytes = *soft, .soft_seconds = *seconds};
    }
    return limits;
}

std::string output_limits_text(const SubscriberLimits& limits) {
    return "normal 0 0 0 slave 268435456 67108864 60 pubsub " + std::to_string(limits.hard_bytes) +
           " " + std::to_string(limits.soft_bytes) + " " + std::to_string(limits.soft_seconds);
}

// The value as it is shown.
std::string plain(const Parameter& parameter, std::string_view value) {
    switch (parameter.kind) {
        case Kind::kMemory: return std::to_string(parse_memory(value).value_or(0));
        case Kind::kFlag: return redis::lower_case(value);
        case Kind::kEvents: return EventClasses::parse(value).value_or(EventClasses()).text();
        default: return std::string(value);
    }
}

std::string wrong_form(Kind kind, std::string_view value) {
    switch (kind) {
        case Kind::kNumber:
            return parse_int64(value) ? "" : "argument couldn't be parsed into an integer";
        case Kind::kFlag:
            return redis::equals_ignoring_case(value, "yes") ||
                           redis::equals_ignoring_case(value, "no")
                       ? ""
                       : "argument must be 'yes' or 'no'";
        case Kind::kMemory: return parse_memory(value) ? "" : "argument must be a memory value";
        case Kind::kEvents:
            return EventClasses::parse(value) ? ""
                                              : "Invalid event class character. Use '" +
                                                    std::string(EventClasses::kLetters) + "'.";
        case Kind::kOutputLimit:
            if (!with_subscriber_limits({}, value)) {
                return "Error in hard, soft or soft_seconds setting in buffer limit configuration.";
            }
            return leaves_clients_alone(value) ? "" : "replies to clients have no such limit here";
        case Kind::kFixed: return "can't set immutable config";
        case Kind::kText: break;
    }
    return {};
}

// What the parameters with an effect take.
std::string out_of_range(std::string_view name, std::string_view value) {
    constexpr std::int64_t kClientsMax = 1'000'000;
    const std::int64_t number = parse_int64(value).value_or(0);
    if (name == "maxclients" && (number < 1 || number > kClientsMax)) {
        return "argument must be between 1 and 1000000 inclusive";
    }
    if (name == "timeout" && (number < 0 || number > INT32_MAX)) {
        return "argument must be between 0 and 2147483647 inclusive";
    }
    if ((name == kTrackingKeysParameter || name == kSlowLogLengthParameter) && number < 0) {
        return "argument must be between 0 and 9223372036854775807 inclusive";
    }
    if (name == "loglevel" &&
        std::ranges::find(kLogNames, redis::lower_case(value), &LogName::name) == kLogNames.end()) {
        return "argument(s) must be one of the following: debug, verbose, notice, warning";
    }
    return {};
}

}  // namespace

std::optional<std::uint64_t> parse_memory(std::string_view text) {
    const std::size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
    const auto number = parse_uint64(text.substr(0, digits));
    if (!number) {
        return std::nullopt;
    }
    struct MemoryUnit {
        std::string_view name;
        std::uint64_t bytes;
    };
    static constexpr auto kUnits = std::to_array<MemoryUnit>({
        {"", 1},
        {"b", 1},
        {"k", 1000},
        {"kb", 1ULL << 10U},
        {"m", 1'000'000},
        {"mb", 1ULL << 20U},
        {"g", 1'000'000'000},
        {"gb", 1ULL << 30U},
    });
    const std::string unit = redis::lower_case(text.substr(digits));
    const auto* const found = std::ranges::find(kUnits, unit, &MemoryUnit::name);
    std::uint64_t bytes = 0;
    if (found == kUnits.end() || __builtin_mul_overflow(*number, found->bytes, &bytes)) {
        return std::nullopt;
    }
    return bytes;
}

Configuration::Configuration(const Options& options, const kv::Limits& limits) {
    for (const Parameter& parameter : kParameters) {
        values_.emplace(parameter.name, parameter.value);
    }
    const bool is_logged = options.durability != "memory";
    values_["appendonly"] = is_logged ? "yes" : "no";
    values_["appendfsync"] = options.durability == "interval" ? "everysec"
                             : is_logged                      ? "always"
                                                              : "no";
    values_["client-output-buffer-limit"] = output_limits_text(subscriber_limits_);
    values_[std::string(kKeyspaceEventsParameter)] = options.keyspace_events.text();
    values_["client-query-buffer-limit"] = std::to_string(options.request_bytes_max);
    values_["databases"] = std::to_string(options.databases);
    values_["maxclients"] = std::to_string(options.connections_max);
    values_["port"] = std::to_string(options.port);
    values_["proto-max-bulk-len"] = std::to_string(limits.value_bytes_max);
    const auto* const level = std::ranges::find(kLogNames, log_level(), &LogName::level);
    values_["loglevel"] = level == kLogNames.end() ? "warning" : level->name;
}

std::string_view Configuration::value(std::string_view name) const {
    const auto place = values_.find(name);
    KVSTORE_ASSERT(place != values_.end());
    return place->second;
}

std::uint64_t Configuration::number(std::string_view name) const {
    return parse_uint64(value(name)).value_or(0);
}

bool Configuration::is_known(std::string_view name) {
    return find(name) != nullptr;
}

std::string Configuration::refusal(std::string_view name, std::string_view value) const {
    const Parameter* const parameter = find(name);
    KVSTORE_ASSERT(parameter != nullptr);
    std::string why = wrong_form(parameter->kind, value);
    if (why.empty()) {
        why = out_of_range(name, value);
    }
    if (why.empty() && !parameter->kept.empty() &&
        redis::lower_case(plain(*parameter, value)) != this->value(name)) {
        why = "it stays '" + std::string(this->value(name)) + "': " + std::string(parameter->kept);
    }
    return why;
}

void Configuration::set(std::string_view name, std::string_view value) {
    const auto place = values_.find(name);
    const Parameter* const parameter = find(name);
    KVSTORE_ASSERT(place != values_.end() && parameter != nullptr);
    if (parameter->kind == Kind::kOutputLimit) {
        subscriber_limits_ =
            with_subscriber_limits(subscriber_limits_, value).value_or(subscriber_limits_);
        place->second = output_limits_text(subscriber_limits_);
        return;
    }
    place->second = plain(*parameter, value);
    if (name == "loglevel") {
        place->second = redis::lower_case(value);
        set_log_level(std::ranges::find(kLogNames, place->second, &LogName::name)->level);
    }
}

}  // namespace kvstore::resp
